namespace OrleansPbft.Security;

/// <summary>Reads a text of any length line by line, with a limit for each line.</summary>
/// <param name="text">From <see cref="InputFile.CreateReader"/>, or a terminal.</param>
/// <param name="name">What errors call the text.</param>
internal sealed class LineReader(TextReader text, string name, int maxChars)
{
    // A read of several characters could wait for a pipe although a whole line has arrived.
    private readonly char[] _block = new char[text is StreamReader { BaseStream.CanSeek: true } ? 1024 : 1];
    private Memory<char> _unread;
    private bool _followsReturn;

    /// <summary>The number of the line that was read last, from 1.</summary>
    public long Number { get; private set; }

    /// <summary>Reads a line that ends with LF, CR LF or CR; null at the end of the text.</summary>
    /// <exception cref="InvalidDataException">The line is too long, or is not text. Read no further.</exception>
    public string? ReadLine()
    {
        var line = new StringBuilder(); // it grows without a copy, so a line at the limit is in memory once
        if (_followsReturn && Peek() is ['\n', ..])
            _unread = _unread[1..];
        var end = -1;
        while (end < 0 && Peek() is [_, ..] next)
        {
            end = next.IndexOfAny('\n', '\r');
            var length = end < 0 ? next.Length : end;
            if (line.Length + length > maxChars)
                throw new InvalidDataException(
                    FormattableString.Invariant(
                        $"Line {Number + 1} of {name} is too long. The limit is {maxChars:N0} characters."
                    )
                );
            line.Append(next[..length]);
            _followsReturn = next[length..] is ['\r', ..];
            _unread = end < 0 ? default : _unread[(end + 1)..];
        }

        if (end < 0 && line.Length == 0)
            return null;
        Number++;
        return line.ToString();
    }

    private ReadOnlySpan<char> Peek()
    {
        try
        {
            if (_unread.IsEmpty)
                InputFile.RequireText((_unread = _block.AsMemory(0, text.Read(_block, 0, _block.Length))).Span, text);
            return _unread.Span;
        }
        catch (DecoderFallbackException) // the decoder reads ahead
        {
            throw new InvalidDataException(
                $"Line {Number + 1} of {name}, or one shortly after it, is not UTF-8. Save the text as UTF-8."
            );
        }
    }
}
