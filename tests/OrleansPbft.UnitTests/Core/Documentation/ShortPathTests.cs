using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>What a newcomer must read stays short, and describes only a new cluster.</summary>
public sealed partial class ShortPathTests
{
    private static readonly string Docs = Path.Combine(Repository.Root, "docs");

    [Fact]
    public void The_short_path_has_at_most_eight_pages_of_15000_words_together()
    {
        var pages = PagesUnder("The short path");

        var words = pages.Sum(static page => Word().Count(Read(page)));

        Assert.InRange(pages.Length, 1, 8);
        Assert.True(words <= 15_000, $"The short path has {words} words. Move rare cases to other pages.");
    }

    [Fact]
    public void No_guide_for_writing_grains_mentions_an_older_format()
    {
        var pages = PagesUnder("Grains");

        string[] mentions =
        [
            .. from page in pages from match in OlderFormat().Matches(Read(page)) select $"{page}: {match.Value}",
        ];

        Assert.NotEmpty(pages);
        Assert.True(mentions is [], $"Move these to docs/reference/compatibility.md:\n{string.Join('\n', mentions)}");
    }

    /// <summary>Shows that the check can fail.</summary>
    [Theory]
    [InlineData("From `FormatVersion` 3 on", true)]
    [InlineData("An export of 1.0.0-rc.3", true)]
    [InlineData("Release candidates stored less.", true)]
    [InlineData("A candidate reads the file src.1", false)]
    public void Only_versions_of_the_format_and_release_candidates_are_found(string text, bool isFound) =>
        Assert.Equal(isFound, OlderFormat().IsMatch(text));

    /// <summary>Lists the pages to which the contents link between a heading and the next one.</summary>
    private static string[] PagesUnder(string heading) =>
        [
            .. File.ReadLines(Path.Combine(Docs, "README.md"))
                .SkipWhile(line => line.TrimStart('#') != $" {heading}")
                .Skip(1)
                .TakeWhile(static line => !line.StartsWith('#'))
                .SelectMany(static line => Link().Matches(line))
                .Select(static link => link.Groups["page"].Value),
        ];

    private static string Read(string page) => File.ReadAllText(Path.Combine(Docs, page));

    [GeneratedRegex(@"\]\((?<page>[^)#]+)")]
    private static partial Regex Link();

    [GeneratedRegex(@"\S+")]
    private static partial Regex Word();

    [GeneratedRegex(@"FormatVersion|[Rr]elease candidate|\brc\.\d")]
    private static partial Regex OlderFormat();
}
