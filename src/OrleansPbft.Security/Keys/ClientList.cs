using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft.Security;

/// <summary>
/// Parses a text file of clients. Each line has a public key in 128 hexadecimal digits, a space, and a name. Empty
/// lines and lines that start with # are ignored.
/// </summary>
internal static class ClientList
{
    /// <summary>The most clients a list may have.</summary>
    public const int MaxClients = 65_536;

    /// <summary>Reads the text of a list. If a line is not valid, returns false and a sentence that says why.</summary>
    public static bool TryParse(
        string text,
        out ImmutableArray<ListedClient> clients,
        [NotNullWhen(false)] out string? problem
    )
    {
        clients = [];
        problem = null;
        var read = ImmutableArray.CreateBuilder<ListedClient>();
        var byKey = new Dictionary<PublicKey, int>();
        var number = 0;
        foreach (var line in text.Split('\n'))
        {
            number++;
            var words = line.Split((char[])[' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries);
            if (words.Length == 0 || words[0].StartsWith('#'))
                continue;
            if (words.Length != 2 || !PublicKey.TryParse(words[0], out var key) || !IClientList.IsName(words[1]))
            {
                problem =
                    $"Line {number} is not a public key in 128 hexadecimal digits and a name. The console's 'keys client' prints such a line.";
            }
            else if (!key.IsValid())
            {
                problem = $"Line {number}: the key of {words[1]} is not a P-256 public key.";
            }
            else if (!byKey.TryAdd(key, number))
            {
                problem = $"Line {number}: the key of {words[1]} is already on line {byKey[key]}.";
            }
            else if (read.Count == MaxClients)
            {
                problem = $"There are more than {MaxClients} clients.";
            }
            else
            {
                read.Add(new(key, words[1]));
            }

            if (problem is not null)
                return false;
        }

        clients = read.DrainToImmutable();
        return true;
    }
}

/// <summary>One client on a list.</summary>
/// <param name="Name">Its name for people: 1 to 64 letters, digits, dots, dashes and underscores.</param>
internal readonly record struct ListedClient(PublicKey Key, string Name)
{
    /// <summary>The client's line in the list.</summary>
    public override string ToString() => $"{Key} {Name}";
}
