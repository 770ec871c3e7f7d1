namespace OrleansPbft.Services;

/// <summary>The rule for the names of users for whom a server acts. Only a move gives such a name to a key.</summary>
internal static class UserName
{
    public const int MaxChars = 320;

    /// <summary>False if a name is too long, or has characters that would let it pass for another name.</summary>
    public static bool IsValid(string name)
    {
        if (
            name is [' ' or '@', ..]
            || name.Length > MaxChars
            || name.Contains(" @", StringComparison.Ordinal)
            || name.Contains("  ", StringComparison.Ordinal)
        )
            return false;
        foreach (var rune in name.EnumerateRunes())
        {
            if (IsMisleading(rune.Value))
                return false;
        }

        return true;
    }

    // The ranges are fixed, because replicas must agree whichever version of Unicode their runtime knows.
    private static bool IsMisleading(int code) =>
        code is < 0x20 or (>= 0x7F and <= 0x9F) // controls
        || code is 0xA0 or 0x1680 or 0x2800 or 0x3000 // blanks
        || code is (>= 0x2000 and <= 0x200F) or (>= 0x2028 and <= 0x202F) or (>= 0x205F and <= 0x206F) // blanks, joiners, bidi
        || code is 0xAD or 0x34F or 0x61C or 0x115F or 0x1160 or 0x17B4 or 0x17B5 or 0x3164 or 0xFEFF or 0xFFA0 // invisible
        || code is (>= 0x180B and <= 0x180F) or (>= 0xFE00 and <= 0xFE0F) or (>= 0xE0000 and <= 0xE0FFF) // selectors, tags
        || code is (>= 0x13430 and <= 0x1343F) or (>= 0x1BCA0 and <= 0x1BCA3) or (>= 0x1D173 and <= 0x1D17A) // formats
        || code is 0x70F or 0x1107F or 0x110BD or 0x13441 or 0x16FE4 or 0x1D159 // fillers and marks of single scripts
        || code is >= 0xFFF0 and <= 0xFFFF // specials, which include what half a surrogate pair decodes to
        || code is 0xFE6B or 0xFF20; // the small and the full-width @
}
