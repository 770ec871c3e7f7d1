using System.Collections.Concurrent;
using System.IO.Enumeration;

namespace OrleansPbft.Weaver;

/// <summary>
/// Reads and searches AllowList.txt, which defines which members of .NET and Orleans grains may use, and at what cost.
/// The head of that file explains its syntax.
/// </summary>
internal static class AllowList
{
    private static readonly ConcurrentDictionary<string, AllowListEntry[]> ByType = new();

    /// <summary>All entries, in the order of the file.</summary>
    public static IReadOnlyList<AllowListEntry> Entries { get; } = Read();

    /// <summary>Returns the first entry that matches a member; null if the member is not listed.</summary>
    /// <param name="type">The outermost type, with its namespace and without its generic arity.</param>
    /// <param name="member">The member, such as "Substring(Int32,Int32)" or "Enumerator.Current()".</param>
    public static AllowListEntry? Find(string type, string member) =>
        EntriesOf(type).FirstOrDefault(entry => entry.Members.Any(pattern => MatchesMember(pattern, member)));

    public static bool IsImmutable(string type) => EntriesOf(type).Any(static entry => entry.Has("immutable"));

    public static bool IsUnordered(string type) => EntriesOf(type).Any(static entry => entry.Has("unordered"));

    /// <summary>True if the list names the type without a wildcard, and allows at least one of its members.</summary>
    public static bool IsKnown(string type) =>
        EntriesOf(type).Any(entry => entry.IsAllowed && entry.Types.Contains(type));

    /// <summary>Converts a member's compiled name to the list's spelling: "new" for ".ctor", and "X" for "get_X".</summary>
    public static string NameOf(string metadataName) =>
        metadataName == ".ctor" ? "new"
        : Matches("get_*", metadataName) || Matches("set_*", metadataName) ? metadataName["get_".Length..]
        : metadataName;

    public static bool MatchesMember(string pattern, string member) =>
        Matches(pattern.Contains('(') ? pattern : pattern + "(*)", member);

    /// <summary>True if the text fits a pattern in which * stands for any characters.</summary>
    private static bool Matches(string pattern, string text) =>
        FileSystemName.MatchesSimpleExpression(pattern, text, ignoreCase: false);

    private static AllowListEntry[] EntriesOf(string type) =>
        ByType.GetOrAdd(type, static type =>
            [.. Entries.Where(entry => entry.Types.Any(pattern => Matches(pattern, type)))]
        );

    private static List<AllowListEntry> Read()
    {
        using var reader = new StreamReader(typeof(AllowList).Assembly.GetManifestResourceStream("AllowList.txt")!);
        var entries = new List<AllowListEntry>();
        var (prefix, types, previous) = ("", new List<string>(), "");
        while (reader.ReadLine()?.Trim() is { } line)
        {
            if (line.Length == 0 || line[0] == '#')
                continue;
            var words = WordsOf(line);
            var last = entries.LastOrDefault();
            switch (words[0])
            {
                case "namespace":
                    prefix = words.Length > 1 ? words[1] + "." : "";
                    break;
                case "type":
                    types = previous == "type" ? types : [];
                    types.AddRange(words.Skip(1).Select(name => prefix + name));
                    break;
                case "immutable" or "unordered":
                    entries.Add(new(types, words));
                    break;
                case ">":
                    last!.Advice = string.Join(' ', words.Skip(1));
                    break;
                default:
                    if (line.Split(':') is [var terms, var members])
                        entries.Add(new(types, WordsOf(terms)) { Members = [.. WordsOf(members)] });
                    else
                        last!.Members.AddRange(words);
                    break;
            }

            previous = words[0];
        }

        return entries;
    }

    private static string[] WordsOf(string text) => text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
}
