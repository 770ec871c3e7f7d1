using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// Output has colours only on a terminal, and only if the user has not switched them off (https://no-color.org).
/// </summary>
public sealed class ConsoleIoTests
{
    [Theory]
    [InlineData(true, "yes", true)]
    [InlineData(true, "y", false)]
    [InlineData(true, "", false)]
    [InlineData(false, "", true)]
    public async Task A_person_at_a_terminal_must_confirm_with_yes(bool isTerminal, string typed, bool continues)
    {
        await using var errors = new StringWriter();
        using var input = new StringReader(typed);
        var io = new ConsoleIo(input, TextWriter.Null, errors) { ReadsTerminal = isTerminal };

        var refusal = await Record.ExceptionAsync(() =>
            io.ConfirmAsync("For good.", TestContext.Current.CancellationToken)
        );

        Assert.Equal(continues ? null : typeof(UsageException), refusal?.GetType());
        Assert.Equal(isTerminal, errors.ToString().Contains("For good.", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(null, "xterm-256color", true)]
    [InlineData(null, null, true)]
    [InlineData("", "xterm", true)]
    [InlineData("1", "xterm", false)]
    [InlineData("0", "xterm", false)]
    [InlineData(null, "dumb", false)]
    public void Colours_are_enabled_unless_the_environment_disables_them(
        string? noColour,
        string? terminal,
        bool areWanted
    ) => Assert.Equal(areWanted, ConsoleIo.IsColourWanted(noColour, terminal));

    [Theory]
    [InlineData(true, true, "\e[31mIt failed.\e[39m\n")]
    [InlineData(true, false, "It failed.\n")]
    [InlineData(false, true, "It failed.\n")]
    public async Task A_failure_is_red_only_on_a_terminal_with_colours_enabled(
        bool isTerminal,
        bool wantsColour,
        string written
    )
    {
        await using var errors = new StringWriter { NewLine = "\n" };
        var io = new ConsoleIo(TextReader.Null, TextWriter.Null, errors)
        {
            ReportsToTerminal = isTerminal,
            WantsColour = wantsColour,
        };

        await CommandOutput.Error(ExitCode.Failure, "failed", "It failed.").WriteAsync(io, asJson: false);

        Assert.Equal(written, errors.ToString());
    }

    [Theory]
    [InlineData(false, "\e[2J", "\e[2J", "")]
    [InlineData(
        true,
        "\e[2J",
        "\\u001b[2J",
        "\nSome bytes are escaped, because they could control the terminal. Write to a file or a pipe to get them unchanged.\n"
    )]
    [InlineData(true, "two\nlines", "two\nlines", "")]
    public async Task Raw_bytes_are_escaped_only_on_a_terminal(
        bool isTerminal,
        string value,
        string written,
        string notice
    )
    {
        await using var output = new StringWriter();
        await using var errors = new StringWriter { NewLine = "\n" };
        using var bytes = new MemoryStream();
        var io = new ConsoleIo(TextReader.Null, output, errors)
        {
            WritesTerminal = isTerminal,
            OutputBytes = () => bytes,
        };

        await (CommandOutput.Done([], []) with { Raw = System.Text.Encoding.UTF8.GetBytes(value) }).WriteAsync(
            io,
            asJson: false
        );

        Assert.Equal(
            (written, notice),
            (output + System.Text.Encoding.UTF8.GetString(bytes.ToArray()), errors.ToString())
        );
    }

    [Theory]
    [InlineData("one two three", "one two\n  three")]
    [InlineData("a  one two three", "a  one two\n   three")]
    [InlineData("0123456789abcdef0 name", "0123456789abcdef0 name")]
    [InlineData("Try: dotnet run --project silo", "Try:\n  dotnet run --project silo")]
    public void Long_lines_are_broken_at_spaces_but_commands_are_not(string line, string wrapped) =>
        Assert.Equal(wrapped, Screen.Wrap(line, 12));

    [Fact]
    public async Task Without_a_terminal_progress_is_written_every_ten_seconds()
    {
        await using var errors = new StringWriter { NewLine = "\n" };
        var time = new ManualTime();
        var io = new ConsoleIo(TextReader.Null, TextWriter.Null, errors) { Time = time };

        for (var second = 0; second <= 25; second++)
        {
            io.ShowProgress($"{second} of 25");
            time.Advance(TimeSpan.FromSeconds(1));
        }

        io.ShowProgress("");
        Assert.Equal("10 of 25\n20 of 25\n", errors.ToString());
    }

    [Fact]
    public void Drawn_text_is_escaped_but_keeps_its_colours()
    {
        var io = new ConsoleIo(TextReader.Null, TextWriter.Null, TextWriter.Null)
        {
            WritesTerminal = true,
            WantsColour = true,
        };

        Assert.Matches(
            @"^\e\[\d+m\\u202ered\e\[0m$",
            Screen.Draw(io, new Spectre.Console.Text("\u202ered", Spectre.Console.Color.Red))
        );
    }
}
