using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Stands in for the methods that change the case of letters. Newer versions of ICU know more letters. Replicas with
/// different versions must get the same result, so a call of a replicated grain changes only Latin, Greek, Cyrillic and
/// Armenian letters that all versions know. See <see cref="Replacements"/>.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Casing
{
    /// <summary>Replaces <see cref="string.ToLower()"/>.</summary>
    public static string ToLower(string text) => ToLower(text, CultureInfo.CurrentCulture);

    /// <summary>Replaces <see cref="string.ToLowerInvariant"/>.</summary>
    public static string ToLowerInvariant(string text) => ToLower(text, CultureInfo.InvariantCulture);

    /// <summary>Replaces <see cref="string.ToLower(CultureInfo)"/>.</summary>
    public static string ToLower(string text, CultureInfo? culture) =>
        GrainMeter.IsReplicated ? Map(text, char.ToLowerInvariant) : text.ToLower(culture);

    /// <summary>Replaces <see cref="char.ToLower(char)"/>.</summary>
    public static char ToLower(char letter) => ToLower(letter, CultureInfo.CurrentCulture);

    /// <summary>Replaces <see cref="char.ToLowerInvariant"/>.</summary>
    public static char ToLowerInvariant(char letter) => ToLower(letter, CultureInfo.InvariantCulture);

    /// <summary>Replaces <see cref="char.ToLower(char, CultureInfo)"/>.</summary>
    public static char ToLower(char letter, CultureInfo culture) =>
        GrainMeter.IsReplicated ? Map(letter, char.ToLowerInvariant) : char.ToLower(letter, culture);

    /// <summary>Replaces <see cref="string.ToUpper()"/>.</summary>
    public static string ToUpper(string text) => ToUpper(text, CultureInfo.CurrentCulture);

    /// <summary>Replaces <see cref="string.ToUpperInvariant"/>.</summary>
    public static string ToUpperInvariant(string text) => ToUpper(text, CultureInfo.InvariantCulture);

    /// <summary>Replaces <see cref="string.ToUpper(CultureInfo)"/>.</summary>
    public static string ToUpper(string text, CultureInfo? culture) =>
        GrainMeter.IsReplicated ? Map(text, char.ToUpperInvariant) : text.ToUpper(culture);

    /// <summary>Replaces <see cref="char.ToUpper(char)"/>.</summary>
    public static char ToUpper(char letter) => ToUpper(letter, CultureInfo.CurrentCulture);

    /// <summary>Replaces <see cref="char.ToUpperInvariant"/>.</summary>
    public static char ToUpperInvariant(char letter) => ToUpper(letter, CultureInfo.InvariantCulture);

    /// <summary>Replaces <see cref="char.ToUpper(char, CultureInfo)"/>.</summary>
    public static char ToUpper(char letter, CultureInfo culture) =>
        GrainMeter.IsReplicated ? Map(letter, char.ToUpperInvariant) : char.ToUpper(letter, culture);

    private static string Map(string text, Func<char, char> change) =>
        string.Create(text.Length, (Text: text, Change: change), static (result, input) =>
        {
            for (var i = 0; i < result.Length; i++)
                result[i] = Map(input.Text[i], input.Change);
        });

    private static char Map(char letter, Func<char, char> change)
    {
        var changed = change(letter);
        return IsStable(letter) && IsStable(changed) ? changed : letter;
    }

    private static bool IsStable(char letter) => letter is <= '\u058F' or (>= '\u1E00' and <= '\u1FFF');
}
