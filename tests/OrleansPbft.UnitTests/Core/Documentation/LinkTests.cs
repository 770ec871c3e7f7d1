using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Every relative link in a Markdown file, and every document that a source file names, leads somewhere.
/// </summary>
public sealed partial class LinkTests
{
    private static readonly string[] SourceExtensions =
    [
        ".cs",
        ".csproj",
        ".props",
        ".targets",
        ".json",
        ".js",
        ".ts",
        ".html",
        ".sh",
        ".txt",
        ".yml",
        ".yaml",
    ];
    private static readonly string[] AllFiles = [.. Repository.FilesBelow(Repository.Root)];

    [Fact]
    public void Every_relative_link_and_anchor_exists()
    {
        var links =
            from file in AllFiles
            where Path.GetExtension(file) == ".md"
            from match in Link().Matches(CodeSpan().Replace(ReadProse(file), ""))
            let target = match.Groups["target"].Value
            where !target.Contains(':', StringComparison.Ordinal)
            select (file, target, Exists(file, target));

        AssertAllExist([.. links]);
    }

    [Fact]
    public void Every_document_that_a_source_file_names_exists()
    {
        var scripts = Path.Combine(Repository.Root, "eng");
        var mentions =
            from file in AllFiles
            where SourceExtensions.Contains(Path.GetExtension(file)) || Path.GetDirectoryName(file) == scripts
            from match in DocumentPath().Matches(File.ReadAllText(file))
            select (file, match.Value, Exists(Path.Combine(Repository.Root, "README.md"), match.Value));

        AssertAllExist([.. mentions]);
    }

    [Fact]
    public void Every_page_and_section_that_a_message_names_exists()
    {
        var pages = Repository.FilesBelow(Path.Combine(Repository.Root, "docs"), "*.md").ToList();
        var mentions =
            from file in AllFiles
            where SourceExtensions.Contains(Path.GetExtension(file)) || Path.GetExtension(file) == ".md"
            from match in DocsCommand().Matches(File.ReadAllText(file))
            let page = pages.Find(page => Path.GetFileNameWithoutExtension(page) == match.Groups["page"].Value)
            let section = match.Groups["section"]
            select (file, match.Value, page is not null && (!section.Success || Exists(page, $"#{section}")));

        AssertAllExist([.. mentions]);
    }

    /// <summary>A package's user has no clone. The site checks the comments of the public API in the same way.</summary>
    [Fact]
    public void No_message_names_a_path_of_the_repository()
    {
        string[] shipped = ["src", "client", "deploy/grafana", "deploy/prometheus", "eng/packages", "templates"];
        var messages =
            from folder in shipped
            from file in Repository.FilesBelow(Path.Combine(Repository.Root, folder))
            where Path.GetExtension(file) is ".cs" or ".html" or ".js" or ".json" or ".md" or ".yml"
            where !file.Contains("OrleansPbft.TypeScript", StringComparison.Ordinal)
            from line in File.ReadLines(file)
            where DocumentPath().IsMatch(line) && line.TrimStart() is not (['/', '/', ..] or ['#', ' ', ..])
            select $"{Path.GetFileName(file)}: {line.Trim()}";

        Assert.Empty(messages);
    }

    /// <summary>Shows that the check can fail.</summary>
    [Theory]
    [InlineData("CONTRIBUTING.md#the-first-day", true)]
    [InlineData("#break-it", true)]
    [InlineData("samples/Bank", true)]
    [InlineData("CONTRIBUTING.md#no-such-heading", false)]
    [InlineData("#no-such-heading", false)]
    [InlineData("NOTHING.md", false)]
    public void A_target_is_found_only_if_it_exists(string target, bool exists) =>
        Assert.Equal(exists, Exists(Path.Combine(Repository.Root, "README.md"), target));

    private static void AssertAllExist((string File, string Target, bool Exists)[] references)
    {
        var broken = references
            .Where(static reference => !reference.Exists)
            .Select(static reference => $"{Path.GetRelativePath(Repository.Root, reference.File)}: {reference.Target}")
            .ToArray();

        Assert.True(broken.Length == 0, string.Join('\n', broken));
        Assert.True(references.Length > 10, $"Only {references.Length} references were found.");
    }

    private static bool Exists(string page, string target)
    {
        var parts = target.Split('#', 2);
        var path = parts[0].Length == 0 ? page : Path.Combine(Path.GetDirectoryName(page)!, parts[0]);
        return parts is [_, var anchor]
            ? File.Exists(path) && Anchors(path).Contains(anchor, StringComparer.Ordinal)
            : Path.Exists(path);
    }

    /// <summary>The anchors that GitHub makes from a page's headings.</summary>
    private static IEnumerable<string> Anchors(string page) =>
        Heading()
            .Matches(ReadProse(page))
            .Select(static match =>
                Punctuation().Replace(match.Groups["text"].Value.ToLowerInvariant(), "").Replace(' ', '-')
            );

    private static string ReadProse(string page) => CodeBlock().Replace(File.ReadAllText(page), "");

    [GeneratedRegex(@"\]\((?<target>[^)\s]+)\)|\b(?:src|href)=""(?<target>[^""]+)""")]
    private static partial Regex Link();

    [GeneratedRegex(@"\bdocs/[\w/-]+\.md(?:#[\w-]+)?")]
    private static partial Regex DocumentPath();

    [GeneratedRegex(@"\bpbft docs (?<page>[a-z][a-z-]*)(?:(?:\.md)?[ #](?<section>[a-z\d-]+))?(?=['`<"".])")]
    private static partial Regex DocsCommand();

    [GeneratedRegex(@"^#+ (?<text>[^\r\n]+)", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();

    [GeneratedRegex("^ *```.*?^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"`[^`\n]+`")]
    private static partial Regex CodeSpan();
}
