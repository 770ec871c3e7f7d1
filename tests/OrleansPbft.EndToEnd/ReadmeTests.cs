using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>The README's console sessions are those of samples/Quickstart.</summary>
public sealed partial class ReadmeTests
{
    private static readonly string Readme = File.ReadAllText(Path.Combine(Repository.Root, "README.md"));

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Each_command_at_the_prompt_gets_the_answer_that_the_readme_shows()
    {
        await using var silo = ProgramProcess.Start(
            "Quickstart",
            [
                "--urls",
                "http://127.0.0.1:0",
                TestHost.DefaultAccess,
                .. SiloProcess.Patient.Except([SiloProcess.NoRotation]),
            ]
        );
        var address = (await silo.LineAsync("  dashboard")).Split(' ')[^1];
        await silo.LineAsync("alice is a teller.");

        var exchanges = CommandAndAnswer().Matches(Readme);
        Assert.NotEmpty(exchanges);
        foreach (Match exchange in exchanges)
        {
            var (command, answer) = (exchange.Groups["command"].Value, exchange.Groups["answer"].Value);
            string[] arguments = [.. command.Split(' '), "--key", "alice.pem", "--endpoint", address];

            // A call returns after f + 1 replies, so its trace may still lack the other replies.
            if (command == "trace")
                await Poll.UntilNoneAsync(() => FindOtherAnswerAsync(arguments, answer));
            else
                Assert.Null(await FindOtherAnswerAsync(arguments, answer));
        }

        // The sample itself keeps its primary. A rotation would look as if the lie had caused it.
        var (_, written) = await Federation.RunAsync("put", "a", "b", "--endpoint", address);
        Assert.Contains("view 0,", written, StringComparison.Ordinal);

        // The demos use the key-value store, which is not the sample's first service.
        var (exitCode, output) = await Federation.RunAsync("demo", "four-steps", "--endpoint", address);
        Assert.True(exitCode == 0, output);
    }

    /// <summary>Runs the console. Returns null if the output has the expected line, and otherwise the output.</summary>
    private static async Task<string?> FindOtherAnswerAsync(string[] arguments, string expected)
    {
        var (_, output) = await Federation.RunAsync(arguments);
        return output.Split('\n').Contains(expected) ? null : output;
    }

    [GeneratedRegex(@"^127\.0\.0\.1:5080> (?<command>[^\r\n]+)\r?\n(?<answer>[^\r\n]+)", RegexOptions.Multiline)]
    private static partial Regex CommandAndAnswer();
}
