namespace OrleansPbft.Security;

/// <summary>Reads files and streams. It is the only way from their bytes to text, which the build enforces.</summary>
/// <remarks>
/// Text is UTF-8, or what its byte order mark says. Invalid bytes are refused and never replaced, and a limit applies
/// before the text is in memory. Each refusal is an <see cref="InvalidDataException"/> that names the file.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0030", Justification = "This class replaces the banned methods.")]
internal static class InputFile
{
    // With the first argument false, a byte order mark would select an encoding that replaces invalid bytes.
    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true);

    /// <exception cref="IOException">The file is missing, or is a folder.</exception>
    public static FileStream Open(string path)
    {
        if (Directory.Exists(path)) // .NET would report a lack of rights
            throw new IOException($"{path} is a folder. Give the path of a file.");
        return FileSharing.Retry(() => File.OpenRead(path));
    }

    /// <summary>Reads a file that OrleansPbft has written for itself, and that its reader validates.</summary>
    public static byte[] ReadOwnBytes(string path) => FileSharing.Retry(() => File.ReadAllBytes(path));

    public static string ReadText(string path, TextKind kind) => ReadText(Open(path), path, kind);

    /// <summary>Reads a stream to its end, and closes it.</summary>
    /// <param name="name">What errors call the stream.</param>
    public static string ReadText(Stream stream, string name, TextKind kind)
    {
        using var reader = CreateReader(stream);
        if (stream.CanSeek && stream.Length > kind.MaxBytes)
            throw TooLong();
        var (text, block) = (new StringBuilder(), new char[4096]);
        try
        {
            while (reader.ReadBlock(block) is > 0 and var count)
            {
                RequireText(block.AsSpan(0, count), reader);
                if (text.Length + count > kind.MaxBytes) // a pipe has no length, and each character takes a byte or more
                    throw TooLong();
                if (text.Length == TextKind.HeadChars && !$"{text}".Contains(kind.Marker, StringComparison.Ordinal))
                    throw new InvalidDataException($"{name} is not {kind.Name}.");
                text.Append(block, 0, count);
            }
        }
        catch (DecoderFallbackException)
        {
            throw new InvalidDataException($"{name} is not UTF-8. Save it as UTF-8.");
        }

        return text.ToString();

        InvalidDataException TooLong() => new($"{name} is too long to be {kind.Name}. The limit is {kind.Limit}.");
    }

    /// <summary>Creates the decoder for a <see cref="LineReader"/>. It closes the stream when it is disposed.</summary>
    public static StreamReader CreateReader(Stream stream) =>
        new(stream, Strict, detectEncodingFromByteOrderMarks: true);

    /// <summary>
    /// Finds the faults that the decoder lets through. UTF-16 without a byte order mark is valid UTF-8 with NULs, and
    /// the decoder that a mark of UTF-16 selects replaces invalid bytes with U+FFFD.
    /// </summary>
    /// <exception cref="DecoderFallbackException">The text has such a fault.</exception>
    public static void RequireText(ReadOnlySpan<char> text, TextReader source)
    {
        if (
            text.Contains('\0')
            || (source is StreamReader { CurrentEncoding: not UTF8Encoding } && text.Contains('\uFFFD'))
        )
            throw new DecoderFallbackException();
    }
}
