using System.IO.Pipelines;
using System.Text;

namespace OrleansPbft.Security.Tests;

/// <summary>The way from a user's bytes to text, whole and line by line.</summary>
public sealed class InputFileTests
{
    private const string Text = "put Müller 1\r\nput 名 😀\n\rlast";

    private static readonly TextKind Small = new("a sample", 1 << 10);

    public static TheoryData<byte[]> Invalid =>
        [
            Encoding.Latin1.GetBytes("put Müller 1"),
            (byte[])[0xEF, 0xBB, 0xBF, .. Encoding.Latin1.GetBytes("put Müller 1")],
            (byte[])[(byte)'a', 0xC3], // ends within a character
            Encoding.Unicode.GetBytes("put a 1"), // without its mark
            (byte[])[0xFF, 0xFE, (byte)'a', 0, 0x00, 0xD8, (byte)'b', 0], // half of a surrogate pair
            (byte[])[0xFF, 0xFE, (byte)'a', 0, (byte)'b'],
        ];

    [Theory]
    [InlineData("utf-8", false)]
    [InlineData("utf-8", true)]
    [InlineData("utf-16", true)]
    [InlineData("utf-16BE", true)]
    public void A_file_as_Windows_saves_it_gives_the_clean_text(string name, bool hasMark)
    {
        var encoding = Encoding.GetEncoding(name);
        byte[] bytes = [.. hasMark ? encoding.GetPreamble() : [], .. encoding.GetBytes(Text)];

        Assert.Equal(Text, InputFile.ReadText(new MemoryStream(bytes), "a.txt", Small));
        Assert.Equal(["put Müller 1", "put 名 😀", "", "last"], ReadLines(new MemoryStream(bytes)));
        Assert.Equal(
            ReadLines(new MemoryStream(bytes)),
            ReadLines(PipeReader.Create(new MemoryStream(bytes)).AsStream())
        );
    }

    [Theory]
    [MemberData(nameof(Invalid))]
    public void Bytes_that_are_not_text_are_refused_by_name(byte[] bytes)
    {
        Assert.Equal(
            "a.txt is not UTF-8. Save it as UTF-8.",
            Refusal(() => InputFile.ReadText(new MemoryStream(bytes), "a.txt", Small))
        );
        Assert.Equal(
            "Line 1 of a.txt, or one shortly after it, is not UTF-8. Save the text as UTF-8.",
            Refusal(() => ReadLines(new MemoryStream(bytes)))
        );
    }

    [Fact]
    public void A_replacement_character_that_is_valid_UTF_8_is_kept() =>
        Assert.Equal("\uFFFD", InputFile.ReadText(new MemoryStream([0xEF, 0xBF, 0xBD]), "a.txt", Small));

    [Fact]
    public void A_file_past_its_limit_is_not_read_and_a_pipe_only_up_to_the_limit()
    {
        const string Message = "a.txt is too long to be a sample. The limit is 1 KiB.";
        using var file = new Letters(1 << 20);
        using var piped = new Letters(1 << 20);

        Assert.Equal(1024, InputFile.ReadText(new Letters(1024), "a.txt", Small).Length);
        Assert.Equal(Message, Refusal(() => InputFile.ReadText(file, "a.txt", Small)));
        Assert.Equal(Message, Refusal(() => InputFile.ReadText(PipeReader.Create(piped).AsStream(), "a.txt", Small)));
        Assert.Equal(0, file.Taken);
        Assert.InRange(piped.Taken, 1025, 16 << 10);
    }

    [Fact]
    public void A_long_file_without_the_marker_of_its_kind_is_refused_after_its_beginning()
    {
        using var other = new Letters(4 << 20);

        Assert.Equal("a.txt is not a receipt.", Refusal(() => InputFile.ReadText(other, "a.txt", TextKind.Receipt)));
        Assert.InRange(other.Taken, 1 << 20, 2 << 20);
        Assert.Equal(
            2 << 20,
            InputFile.ReadText(new Letters(2 << 20), "a.txt", TextKind.Receipt with { Marker = "aa" }).Length
        );
    }

    [Fact]
    public void A_line_is_read_only_up_to_its_limit()
    {
        using var endless = new Letters(1 << 20);

        Assert.Equal(1000, Assert.Single(ReadLines(new Letters(1000))).Length);
        Assert.Equal("Line 1 of a.txt is too long. The limit is 1,000 characters.", Refusal(() => ReadLines(endless)));
        Assert.InRange(endless.Taken, 1001, 16 << 10);
    }

    [Fact]
    public void A_folder_is_named_as_one() =>
        Assert.Equal(
            $"{AppContext.BaseDirectory} is a folder. Give the path of a file.",
            Assert.Throws<IOException>(static () => InputFile.ReadText(AppContext.BaseDirectory, Small)).Message
        );

    private static string Refusal(Func<object> read) => Assert.Throws<InvalidDataException>(read).Message;

    private static List<string> ReadLines(Stream stream)
    {
        using var text = InputFile.CreateReader(stream);
        var reader = new LineReader(text, "a.txt", maxChars: 1000);
        List<string> lines = [];
        while (reader.ReadLine() is { } line)
            lines.Add(line);
        return lines;
    }

    /// <summary>One long line, which remembers how much of it was read.</summary>
    private sealed class Letters(int length) : MemoryStream(Encoding.ASCII.GetBytes(new string('a', length)))
    {
        public long Taken { get; private set; }

        protected override void Dispose(bool disposing)
        {
            if (CanSeek)
                Taken = Position;
            base.Dispose(disposing);
        }
    }
}
