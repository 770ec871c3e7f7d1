using System.Text;

namespace OrleansPbft.Security;

/// <summary>Reads a text of any length line by line, with a limit for each line.</summary>
/// <param name="text">From <see cref="InputFile.CreateReader"/>, or a terminal.</param>
/// <param name="name">What errors call the text.</param>
internal sealed class LineReader(TextReader text, string name, int maxChars)
{
    private bool _followsReturn;

    /// <summary>The number of the line that was read last, from 1.</summary>
    public long Number { get; private set; }

    /// <summary>Reads a line that ends with LF, CR LF or CR; null at the end of the text.</summary>
    /// <exception cref="InvalidDataException">The line is too long, or is not text. Read no further.</exception>
    public string? ReadLine()
    {
        Number++;
        try
        {
            var line = new StringBuilder(capacity: 256); // it grows without a copy, so a line at the limit is in memory once
            // A read of several characters could wait for a pipe although a whole line has arrived.
            var next = text.Read();
            if (_followsReturn && next == '\n')
                next = text.Read();
            for (; next is not (-1 or '\n' or '\r'); next = text.Read())
            {
                if (line.Length == maxChars)
                    throw new InvalidDataException(
                        FormattableString.Invariant(
                            $"Line {Number} of {name} is too long. The limit is {maxChars:N0} characters."
                        )
                    );
                line.Append((char)next);
            }

            _followsReturn = next == '\r';
            if (next == -1 && line.Length == 0)
            {
                Number--;
                return null;
            }

            var whole = line.ToString();
            return InputFile.IsText(whole, text) ? whole : throw new DecoderFallbackException();
        }
        catch (DecoderFallbackException) // the decoder reads ahead
        {
            throw new InvalidDataException(
                $"Line {Number} of {name}, or one shortly after it, is not UTF-8. Save the text as UTF-8."
            );
        }
    }
}
