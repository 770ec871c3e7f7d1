namespace OrleansPbft.ReplicatedGrains;

/// <summary>A range of encoded keys, in the order of their UTF-8 bytes.</summary>
/// <param name="From">The inclusive lower bound.</param>
/// <param name="To">The exclusive upper bound; null for none.</param>
internal readonly record struct KeyBounds(string From, string? To, bool IsDescending)
{
    private const int LastRune = 0x10FFFF;
    private const string EmptyKeyCursor = "0"; // an empty cursor means none, and no Base64 has one character

    /// <summary>Makes the cursor for <see cref="After"/> from the last key that a reader has got.</summary>
    public static string CursorOf(string key) =>
        key is "" ? EmptyKeyCursor : Base64Url.EncodeToString(Encoding.UTF8.GetBytes(key));

    public KeyBounds AtLeast(string key) => Compare(key, From) > 0 ? this with { From = key } : this;

    public KeyBounds Below(string key) => To is null || Compare(key, To) < 0 ? this with { To = key } : this;

    public KeyBounds StartingWith(string prefix)
    {
        for (var head = prefix.AsSpan(); !head.IsEmpty; )
        {
            Rune.DecodeLastFromUtf16(head, out var last, out var length);
            head = head[..^length];
            if (last.Value < LastRune) // the surrogates, which follow U+D7FF, are no characters
                return AtLeast(prefix).Below($"{head}{new Rune(last.Value == 0xD7FF ? 0xE000 : last.Value + 1)}");
        }

        return AtLeast(prefix);
    }

    /// <summary>Continues after a page. That only narrows the range, so a forged cursor reaches no other key.</summary>
    /// <param name="cursor">Null or empty for the first page.</param>
    /// <exception cref="OperationRejectedException">The cursor is malformed.</exception>
    public KeyBounds After(string? cursor)
    {
        if (string.IsNullOrEmpty(cursor))
            return this;

        GrainMeter.ChargeEncoded(cursor.Length);
        var bytes = new byte[Base64Url.GetMaxDecodedLength(cursor.Length)];
        if (
            Base64Url.DecodeFromChars(cursor is EmptyKeyCursor ? "" : cursor, bytes, out _, out var length)
                != OperationStatus.Done
            || !Utf8.IsValid(bytes.AsSpan(0, length))
        )
            throw new OperationRejectedException(
                "The cursor is malformed. Pass the 'next' of the previous page as 'after'."
            );

        var key = Encoding.UTF8.GetString(bytes, 0, length);
        return IsDescending ? Below(key) : AtLeast(key + '\0');
    }

    private static int Compare(string left, string right) =>
        Encoding.UTF8.GetBytes(left).AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(right));
}
