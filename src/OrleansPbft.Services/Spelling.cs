namespace OrleansPbft.Services;

/// <summary>Suggests corrections for misspelt words.</summary>
internal static class Spelling
{
    // Longer words get no suggestion, because the comparison would take too long.
    private const int MaxLength = 64;

    /// <summary>Returns " Did you mean '...'?" to append to an error message; empty if no known word is similar.</summary>
    public static string Question(string written, IEnumerable<string> known) =>
        Nearest(written, known) is { } nearest ? $" Did you mean '{nearest}'?" : "";

    /// <summary>Finds the most similar known word; null if none is similar enough. It is never the written word itself.</summary>
    public static string? Nearest(string written, IEnumerable<string> known)
    {
        if (written.Length > MaxLength)
            return null;
        string? nearest = null;
        var least = int.MaxValue;
        foreach (var word in known)
        {
            if (word.Length > MaxLength || word == written)
                continue;
            var distance = Distance(word, written);
            if (
                distance > 1 + (word.Length / 4)
                || distance >= Math.Min(written.Length, word.Length)
                || distance >= least
            )
                continue;
            (nearest, least) = (word, distance);
        }

        return nearest;
    }

    /// <summary>
    /// Counts how many letters must be added, removed, changed or swapped with their neighbour to turn one word into
    /// the other. Case does not matter.
    /// </summary>
    internal static int Distance(string left, string right)
    {
        var distances = new int[left.Length + 1, right.Length + 1];
        for (var i = 0; i <= left.Length; i++)
            distances[i, 0] = i;
        for (var j = 0; j <= right.Length; j++)
            distances[0, j] = j;
        for (var i = 1; i <= left.Length; i++)
        {
            for (var j = 1; j <= right.Length; j++)
            {
                var changed = distances[i - 1, j - 1] + (IsSame(left[i - 1], right[j - 1]) ? 0 : 1);
                var least = Math.Min(changed, Math.Min(distances[i - 1, j], distances[i, j - 1]) + 1);
                var isSwapped =
                    i > 1 && j > 1 && IsSame(left[i - 1], right[j - 2]) && IsSame(left[i - 2], right[j - 1]);
                distances[i, j] = isSwapped ? Math.Min(least, distances[i - 2, j - 2] + 1) : least;
            }
        }

        return distances[left.Length, right.Length];
    }

    private static bool IsSame(char left, char right) => char.ToLowerInvariant(left) == char.ToLowerInvariant(right);
}
