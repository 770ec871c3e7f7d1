using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class DocsCommandTests
{
    [Fact]
    public async Task The_list_has_each_page_under_a_name_of_its_own()
    {
        var files = Directory
            .EnumerateDirectories(Path.Combine(Repository.Root, "docs"))
            .SelectMany(static folder => Directory.EnumerateFiles(folder, "*.md"));

        var run = await ConsoleRun.OfAsync("docs", "--json");

        var names = run.Json.GetProperty("pages").EnumerateArray().Select(static page => $"{page.GetProperty("name")}");
        Assert.Equal(files.Select(Path.GetFileNameWithoutExtension).Order(), names.Order());
        Assert.Distinct(names);
        Assert.Matches("^tutorials:\n(.+\n)+\nguides:\n", (await ConsoleRun.OfAsync("docs")).Output);
    }

    [Fact]
    public async Task A_page_is_printed_as_it_is_written()
    {
        var run = await ConsoleRun.OfAsync("docs", "console", "--json");

        Assert.Equal(
            File.ReadAllText(Path.Combine(Repository.Root, "docs", "reference", "console.md")),
            run.Json.GetProperty("text").GetString()
        );
    }

    [Theory]
    [InlineData("console", "exit-codes")]
    [InlineData("console.md#exit-codes")]
    [InlineData("../reference/console.md#exit-codes")]
    public async Task A_section_ends_before_the_next_heading_of_its_level(params string[] target)
    {
        var run = await ConsoleRun.OfAsync(["docs", .. target]);

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.StartsWith("## Exit codes\n\n| code |", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("\n## ", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Did you mean 'health'?", "helth")]
    [InlineData("It has: input, exit-codes, output", "console", "nothing")]
    public async Task An_unknown_page_or_section_is_refused_with_advice(string advice, params string[] target)
    {
        var run = await ConsoleRun.OfAsync(["docs", .. target]);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(advice, run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Output_that_cannot_be_written_fails_with_the_reason()
    {
        await using var errors = new StringWriter();
        var io = new ConsoleIo(TextReader.Null, TextWriter.Null, errors)
        {
            OutputBytes = static () => throw new IOException("No space left on device"),
        };

        var exitCode = await ConsoleProgram.RunAsync(["docs", "console"], io, TestContext.Current.CancellationToken);

        Assert.Equal(ExitCode.Failure, exitCode);
        Assert.Contains("cannot be written: No space left on device", errors.ToString(), StringComparison.Ordinal);
    }
}
