using OrleansPbft.Client;

namespace OrleansPbft.Admin.Tests;

/// <summary>Text that others wrote can not control the terminal that shows it.</summary>
public sealed class TerminalWriterTests
{
    [Theory]
    [InlineData("\u001b[2Jred\a\u009b", "\\u001b[2Jred\\u0007\\u009b")]
    [InlineData("50 %\rdone\b\u007f", "50 %\\u000ddone\\u0008\\u007f")]
    [InlineData("\u202eabc\u2066\u200b\u2028\ufeff", "\\u202eabc\\u2066\\u200b\\u2028\\ufeff")]
    [InlineData("a\U000E0041\U000E0100\ufe0f\u3164", "a\\udb40\\udc41\\udb40\\udd00\\ufe0f\\u3164")]
    [InlineData("plain\ttext\nof two lines ü 中 😀", "plain\ttext\nof two lines ü 中 😀")]
    [InlineData("as on Windows\r\n", "as on Windows\r\n")]
    public void Only_control_characters_and_invisible_characters_are_escaped(string text, string shown) =>
        Assert.Equal(shown, TerminalText.Escape(text));

    [Fact]
    public void Line_breaks_in_a_single_line_are_escaped() =>
        Assert.Equal("a\\nb\\nc\\nd\\ne\\u001b", TerminalText.EscapeLine("a\nb\r\nc\rd\u2028e\u001b"));

    [Fact]
    public async Task Every_way_to_write_text_escapes_it()
    {
        await using var terminal = new StringWriter { NewLine = "\n" };
        await using var writer = new TerminalWriter(terminal);

        writer.Write('\e');
        writer.Write("\e");
        writer.Write(['\e']);
        writer.Write("\e".AsSpan());
        writer.Write("{0}", '\e');
        writer.WriteLine("\e");
#pragma warning disable xUnit1051 // the overloads without a token are under test
        await writer.WriteAsync("\e");
        await writer.WriteAsync('\e');
        await writer.WriteAsync("\e".AsMemory(), TestContext.Current.CancellationToken);
        await writer.WriteLineAsync("\e");
        await writer.WriteLineAsync();
        await writer.Unescaped.WriteAsync("\e[m");
#pragma warning restore xUnit1051

        const string Shown = "\\u001b";
        Assert.Equal(
            $"{string.Concat(Enumerable.Repeat(Shown, 6))}\n{string.Concat(Enumerable.Repeat(Shown, 4))}\n\n\e[m",
            terminal.ToString()
        );
    }
}
