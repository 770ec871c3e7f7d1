using System.Diagnostics;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Completion in shells. <see cref="LineCompleterTests"/> has the words that are offered.</summary>
public sealed class CompletionCommandTests
{
    [Theory]
    [InlineData("pbft stat", "status\n")]
    [InlineData("pbft --json ledger h", "history\n")]
    [InlineData("  /bin/pbft keys init --access ", "Listed\nOpen\n")]
    [InlineData("pbft put a b ", "")]
    [InlineData("pbft get 'open", "")]
    public async Task The_suggest_directive_prints_the_words_that_fit(string line, string words) =>
        Assert.Equal(new(ExitCode.Done, words, ""), await ConsoleRun.OfAsync("[suggest]", line));

    [Theory]
    [InlineData("Did you mean 'bash'?", "bahs")]
    [InlineData("The shells are bash, zsh, fish, powershell.", "tcsh")]
    public async Task An_unknown_shell_is_refused(string reason, string shell)
    {
        var run = await ConsoleRun.OfAsync("completion", shell);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }

    /// <summary>Bash passes the part of the word that it will replace, which begins after = or :.</summary>
    [Theory]
    [InlineData("pbft ledger ver", "ver", "verify")]
    [InlineData("pbft keys init --access=", "", "Listed Open")]
    public async Task Bash_completes_with_its_script(string line, string replaced, string words)
    {
        Requires.Unix("a shell script");
        var script = (await ConsoleRun.OfAsync("completion", "bash")).Output;
        var suggested = (await ConsoleRun.OfAsync("[suggest]", line)).Output; // a shell function replays it
        var start = new ProcessStartInfo(Requires.Program("bash"), ["--norc", "-s"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var bash = Process.Start(start)!;
        await bash.StandardInput.WriteAsync(
            $$"""
            pbft() { [ "$1|$2" = '[suggest]|{{line}}' ] && echo '{{suggested}}'; }
            {{script}}
            COMP_LINE='{{line}} --json' COMP_POINT={{line.Length}}
            _pbft pbft '{{replaced}}'
            echo "${COMPREPLY[*]}"
            """
        );
        bash.StandardInput.Close();
        var output = await bash.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken).InTime();
        var errors = await bash.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken).InTime();
        await bash.WaitForExitAsync(TestContext.Current.CancellationToken).InTime();

        Assert.Equal((words, ""), (output.Trim(), errors));
    }
}
