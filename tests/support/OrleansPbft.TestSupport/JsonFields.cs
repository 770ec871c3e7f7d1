using System.Text.Json;
using System.Text.RegularExpressions;

namespace OrleansPbft.Tests;

/// <summary>
/// The members of each command's JSON: those that docs/reference/console.md lists, and those that a document really has.
/// </summary>
/// <remarks>
/// A row of the documented table looks like this: | `put`, `delete` | `key`, `items[].{key,version?}`, `errors.*` |. A
/// question mark makes a member optional, and a star matches any name. A command has the members of all rows that name
/// it.
/// </remarks>
internal static partial class JsonFields
{
    /// <summary>The members that the page lists, by command.</summary>
    public static IReadOnlyDictionary<string, string[]> Documented { get; } = Read();

    /// <summary>
    /// The differences between a command's document and the page, one for each line; empty if there are none.
    /// </summary>
    public static IReadOnlyList<string> Problems(string command, JsonElement json)
    {
        var documented = Documented[command];
        var names = documented.Select(static field => field.TrimEnd('?')).ToArray();
        var actual = new SortedSet<string>(StringComparer.Ordinal);
        // The paths of nulls, empty arrays and empty objects. Documented members below these paths cannot appear.
        var empty = new HashSet<string>(StringComparer.Ordinal);
        Walk(json, "", actual, empty);
        return
        [
            .. actual.Where(path => !IsDocumented(path)).Select(path => $"{command}: {path} is not documented"),
            .. documented
                .Where(path => !path.EndsWith('?') && !IsThere(path))
                .Select(path => $"{command}: {path} is documented and not there"),
        ];

        bool IsDocumented(string path) =>
            names.Contains(path)
            || names.Any(name =>
                name.EndsWith(".*", StringComparison.Ordinal) && path.StartsWith(name[..^1], StringComparison.Ordinal)
            )
            || (
                empty.Contains(path)
                && names.Any(name =>
                    name.StartsWith(path + ".", StringComparison.Ordinal)
                    || name.StartsWith(path + "[]", StringComparison.Ordinal)
                )
            );

        bool IsThere(string path) =>
            actual.Contains(path)
            || (
                path.EndsWith(".*", StringComparison.Ordinal)
                && actual.Any(actualPath => actualPath.StartsWith(path[..^1], StringComparison.Ordinal))
            )
            || empty.Any(emptyPath =>
                path.StartsWith(emptyPath + ".", StringComparison.Ordinal)
                || path.StartsWith(emptyPath + "[]", StringComparison.Ordinal)
            );
    }

    private static void Walk(JsonElement json, string path, SortedSet<string> actual, HashSet<string> empty)
    {
        switch (json.ValueKind)
        {
            case JsonValueKind.Object when json.EnumerateObject().Any():
                foreach (var member in json.EnumerateObject())
                    Walk(member.Value, path.Length == 0 ? member.Name : $"{path}.{member.Name}", actual, empty);
                break;
            case JsonValueKind.Array when json.GetArrayLength() > 0:
                foreach (var item in json.EnumerateArray())
                    Walk(item, $"{path}[]", actual, empty);
                break;
            case JsonValueKind.Object or JsonValueKind.Array or JsonValueKind.Null:
                actual.Add(path);
                empty.Add(path);
                break;
            default:
                actual.Add(path);
                break;
        }
    }

    private static Dictionary<string, string[]> Read()
    {
        var documented = new Dictionary<string, string[]>(StringComparer.Ordinal);
        var isInTable = false;
        foreach (var line in File.ReadLines(Path.Combine(Repository.Root, "docs", "reference", "console.md")))
        {
            if (line.StartsWith("| command | members |", StringComparison.Ordinal))
                isInTable = true;
            else if (!line.StartsWith('|'))
                isInTable = false;
            if (!isInTable || line.Split('|') is not [_, var commands, var members, ..])
                continue;
            string[] paths = [.. Code().Matches(members).SelectMany(static match => Expand(match.Groups[1].Value))];
            foreach (Match command in Code().Matches(commands))
            {
                var name = command.Groups[1].Value;
                documented[name] = [.. documented.GetValueOrDefault(name, []), .. paths];
            }
        }

        return documented;
    }

    /// <summary>Expands a.{b,c} to a.b and a.c.</summary>
    private static IEnumerable<string> Expand(string path)
    {
        var open = path.IndexOf('{', StringComparison.Ordinal);
        return open < 0
            ? [path]
            : path[(open + 1)..path.IndexOf('}', StringComparison.Ordinal)]
                .Split(',')
                .Select(name => path[..open] + name.Trim());
    }

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Code();
}
