namespace OrleansPbft.Client;

/// <summary>Escapes untrusted text for terminals and logs, so that it neither controls them nor hides anything.</summary>
internal static class TerminalText
{
    /// <summary>
    /// Replaces control characters and invisible characters with escapes such as <c>\u001b</c>. Line ends and tabs are
    /// kept. JSON text keeps its meaning.
    /// </summary>
    public static string Escape(string text)
    {
        StringBuilder? escaped = null;
        var copied = 0;
        for (int next = 0, length; next < text.Length; next += length)
        {
            var rest = text.AsSpan(next);
            var isValid = Rune.DecodeFromUtf16(rest, out var rune, out length) == OperationStatus.Done;
            if (isValid && (IsVisible(rune) || rest is ['\n' or '\t', ..] or ['\r', '\n', ..]))
                continue;
            (escaped ??= new()).Append(text, copied, next - copied);
            foreach (var unit in rest[..length])
                escaped.Append(CultureInfo.InvariantCulture, $"\\u{(int)unit:x4}");
            copied = next + length;
        }

        return escaped?.Append(text, copied, text.Length - copied).ToString() ?? text;
    }

    /// <summary>
    /// Works like <see cref="Escape"/>, but also escapes line ends, so that untrusted text cannot add a line that looks
    /// like the program's own output.
    /// </summary>
    public static string EscapeLine(string text) => Escape(text.ReplaceLineEndings("\\n"));

    // The ranges are Unicode's default-ignorable code points that have other categories: fillers and variation selectors.
    private static bool IsVisible(Rune rune) =>
        Rune.GetUnicodeCategory(rune)
            is not (
                UnicodeCategory.Control
                or UnicodeCategory.Format
                or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator
            )
        && rune.Value
            is not (0x34F or 0x115F or 0x1160 or 0x17B4 or 0x17B5 or 0x2065 or 0x3164 or 0xFFA0)
                and not (>= 0x180B and <= 0x180F)
                and not (>= 0xFE00 and <= 0xFE0F)
                and not (>= 0xFFF0 and <= 0xFFF8)
                and not (>= 0xE0000 and <= 0xE0FFF);
}
