using System.Text.RegularExpressions;

namespace OrleansPbft.Tests.Reference;

/// <summary>
/// A page of docs/reference with blocks that come from the code. A block begins with the line
/// <c>&lt;!-- generated: NAME --&gt;</c>, and ends with <c>&lt;!-- end --&gt;</c>.
/// </summary>
internal static partial class GeneratedPage
{
    private const string Command =
        "PBFT_RECORD=1 dotnet test tests/OrleansPbft.IntegrationTests --filter ReferenceTests";

    /// <summary>Fails unless the page has exactly these blocks with these lines. PBFT_RECORD=1 writes the lines.</summary>
    public static void AssertCurrent(string name, Dictionary<string, IEnumerable<string>> blocks)
    {
        var path = Path.Combine(Repository.Root, "docs", "reference", $"{name}.md");
        var page = File.ReadAllText(path).ReplaceLineEndings("\n");
        Assert.Equal(blocks.Keys.Order(), Block().Matches(page).Select(static block => block.Groups[1].Value).Order());
        var current = Block().Replace(page, block => Fill(block.Groups[1].Value, [.. blocks[block.Groups[1].Value]]));

        if (Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
        {
            File.WriteAllText(path, current);
            return;
        }

        Assert.True(
            page == current,
            $"{name}.md differs from the code. Run: {Command}\n{string.Join('\n', current.Split('\n').Except(page.Split('\n')))}"
        );
    }

    /// <summary>A line of a list, which explains one name or several.</summary>
    public static string Item(IEnumerable<string> names, string text, string note = "") =>
        $"* {string.Join(", ", names.Select(static name => $"`{name}`"))}{(note == "" ? "" : $" ({note})")}: {text}";

    private static string Fill(string name, string[] lines)
    {
        Assert.NotEmpty(lines);
        return $"<!-- generated: {name} -->\n\n{string.Join('\n', lines)}\n\n<!-- end -->";
    }

    [GeneratedRegex(@"<!-- generated: (\S+) -->.*?<!-- end -->", RegexOptions.Singleline)]
    private static partial Regex Block();
}
