using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Services;

/// <summary>
/// Reads and writes the role authority: the ids of the clients that alone may give clients names and roles.
/// </summary>
internal static class RoleAuthorityList
{
    /// <summary>
    /// Reads client ids that are separated by commas. The list is hashed into the cluster's id, so the result is sorted
    /// and has no duplicates: the spelling of the list must not change that id. An empty text is an empty list.
    /// </summary>
    public static bool TryParse(
        string? text,
        out ImmutableArray<ClientId> ids,
        [NotNullWhen(false)] out string? problem
    )
    {
        (ids, problem) = ([], null);
        if (string.IsNullOrWhiteSpace(text))
            return true;
        var sorted = new SortedSet<ClientId>();
        foreach (var word in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (!ClientId.TryParse(word, out var id))
            {
                problem =
                    $"'{word}' is not a client id, which has 32 hexadecimal digits. 'pbft keys id FILE' prints the id of a key file.";
                return false;
            }

            sorted.Add(id);
        }

        ids = [.. sorted];
        return true;
    }

    /// <summary>Reads a list that has been validated.</summary>
    /// <exception cref="FormatException">The text is not a list of client ids.</exception>
    public static ImmutableArray<ClientId> Parse(string? text) =>
        TryParse(text, out var ids, out var problem) ? ids : throw new FormatException(problem);

    /// <summary>Writes the ids in ascending order, separated by commas.</summary>
    public static string Format(ReadOnlySpan<ClientId> ids) => string.Join(',', new SortedSet<ClientId>(ids.ToArray()));

    /// <summary>True if the text is a list of exactly these ids, in any order.</summary>
    public static bool Matches(string? text, ImmutableArray<ClientId> ids) =>
        TryParse(text, out var read, out _) && read.ToHashSet().SetEquals(ids);
}
