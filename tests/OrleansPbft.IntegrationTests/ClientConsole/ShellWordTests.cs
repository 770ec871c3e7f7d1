using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Prompt;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Whoever chooses a key cannot write into the command that the console suggests.</summary>
public sealed class ShellWordTests
{
    private static readonly string[] Words =
    [
        "plain/a-1",
        "",
        "0 $((6*7))",
        "`echo no`; echo no | cat & > x",
        "it's \"so\" \\",
        "'",
        "~ * ? [a] {a,b} !! #",
        "@bank",
        "ü 中 😀",
    ];

    [Fact]
    public async Task A_shell_reads_each_quoted_word_as_it_was()
    {
        var quoted = string.Join(' ', Words.Select(static word => ShellWord.TryQuote(word, forWindows: false)));

        await using var shell = ProgramProcess.StartCommand(
            Requires.Program("bash"),
            ["-c", $"printf '%s\\n' {quoted}"]
        );

        Assert.Equal(0, await shell.ExitAsync());
        Assert.Equal([.. Words, ""], shell.Output.ReplaceLineEndings("\n").Split('\n'));
    }

    [Theory]
    [InlineData(false, 9)]
    [InlineData(true, 5)]
    public void The_prompt_reads_each_quoted_word_as_it_was(bool forWindows, int quotable)
    {
        var kept = Array.FindAll(Words, word => ShellWord.TryQuote(word, forWindows) is not null);

        Assert.True(
            LineWords.TrySplit(
                string.Join(' ', kept.Select(word => ShellWord.TryQuote(word, forWindows))),
                out var read,
                out _
            )
        );

        Assert.Equal(quotable, kept.Length);
        Assert.Equal(kept, read);
    }

    [Theory]
    [InlineData("b", "--after b")]
    [InlineData("--json", "--after=--json")]
    [InlineData("a\nrm x", "from the output of --json")]
    [InlineData("a\U000E0041", "from the output of --json")]
    public void A_cursor_is_suggested_only_as_it_can_be_typed(string cursor, string end) =>
        Assert.EndsWith(end, ShellWord.OfCursor(cursor), StringComparison.Ordinal);
}
