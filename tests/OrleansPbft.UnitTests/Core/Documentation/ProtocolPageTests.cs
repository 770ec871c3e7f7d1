using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// docs/internals/protocol.md names the code and the tests of each rule. Every type, member, file and test that it
/// names exists.
/// </summary>
public sealed partial class ProtocolPageTests
{
    private static readonly string[] Sources = [.. Files("src").Concat(Files("tests"))];
    private static readonly Dictionary<string, string[]> TextsByType = Sources
        .Select(File.ReadAllText)
        .SelectMany(static text => Declaration().Matches(text).Select(match => (Type: match.Groups[1].Value, text)))
        .GroupBy(static declared => declared.Type, static declared => declared.text)
        .ToDictionary(static type => type.Key, static type => type.Distinct().ToArray());

    [Fact]
    public void Everything_a_rule_names_exists()
    {
        var wrong = new List<string>();
        var names = 0;
        foreach (var row in Rows())
        {
            foreach (var cell in new[] { row.Where, row.Tests })
            {
                string? type = null;
                foreach (var name in Name().Matches(cell).Select(static match => match.Groups[1].Value))
                {
                    names++;
                    if (!Exists(name, ref type))
                        wrong.Add($"{row.Rule}: `{name}`");
                }
            }
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
        Assert.True(names > 60, $"Only {names} names were found: the page is not read as it is written.");
    }

    [Fact]
    public void Every_rule_names_its_code_and_a_test()
    {
        var rules = Rows().ToArray();

        Assert.True(rules.Length > 40);
        Assert.Empty(
            rules
                .Where(static row => !Name().IsMatch(row.Where) || !Name().IsMatch(row.Tests))
                .Select(static row => row.Rule)
        );
    }

    /// <summary>Shows that the check can fail.</summary>
    [Theory]
    [InlineData("Agreement.OnPrePrepare", true)]
    [InlineData("Checkpointer.cs", true)]
    [InlineData("ReplicatedGrain<TState>", true)]
    [InlineData("NormalCaseTests.*", true)]
    [InlineData("ProtocolPageTests.Everything_a_rule_*", true)]
    [InlineData("ProtocolPageTests.Everything_a_rule", false)]
    [InlineData("Replica.OnNothing", false)]
    [InlineData("Replica.Nothing.cs", false)]
    [InlineData("NoSuchType", false)]
    [InlineData("NoSuchTests.*", false)]
    public void A_name_is_found_only_if_it_exists(string name, bool exists)
    {
        string? type = null;

        Assert.Equal(exists, Exists(name, ref type));
    }

    /// <summary>
    /// Whether this file, type or member exists. If a name is not a type, it is a member of the type that was named
    /// before it.
    /// </summary>
    private static bool Exists(string name, ref string? type)
    {
        if (name.EndsWith(".cs", StringComparison.Ordinal))
            return Array.Exists(Sources, file => Path.GetFileName(file) == name);

        var parts = name.Split('<')[0].Split('.');
        if (TextsByType.ContainsKey(parts[0]))
        {
            type = parts[0];
            if (parts.Length == 1)
                return true;
        }
        else if (parts.Length > 1 || type is null)
        {
            return false;
        }

        var member = parts[^1];
        if (member == "*")
            return true;
        var declared = new Regex(
            $@"[\w>?\]] {Regex.Escape(member.TrimEnd('*'))}{(member.EndsWith('*') ? @"\w*" : "")}(\(| =>|;| {{|\r?\n)"
        );
        return Array.Exists(TextsByType[type], text => declared.IsMatch(text));
    }

    /// <summary>The rows of the tables with four columns: rule, what it says, code and tests.</summary>
    private static IEnumerable<(string Rule, string Where, string Tests)> Rows() =>
        from line in File.ReadLines(Path.Combine(Repository.Root, "docs", "internals", "protocol.md"))
        where line.StartsWith("| ", StringComparison.Ordinal) && !line.StartsWith("| rule", StringComparison.Ordinal)
        let cells = line.Trim().Trim('|').Split('|').Select(static cell => cell.Trim()).ToArray()
        where cells.Length > 2
        select (cells[0], cells[2], cells[3]);

    private static IEnumerable<string> Files(string folder) =>
        Directory
            .EnumerateFiles(Path.Combine(Repository.Root, folder), "*.cs", SearchOption.AllDirectories)
            .Where(static file => !file.Split(Path.DirectorySeparatorChar).Any(static part => part is "bin" or "obj"));

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Name();

    [GeneratedRegex(@"\b(?:class|record struct|struct|record|interface|enum) (\w+)")]
    private static partial Regex Declaration();
}
