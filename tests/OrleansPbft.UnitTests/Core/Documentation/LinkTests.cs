using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Every relative link in a Markdown file, and every document that a source file names, leads somewhere.
/// </summary>
public sealed partial class LinkTests
{
    private static readonly string[] SkippedFolders =
    [
        ".git",
        "artifacts",
        "bin",
        "obj",
        "node_modules",
        "StrykerOutput",
    ];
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
    ];
    private static readonly string[] AllFiles = [.. FilesBelow(Repository.Root)];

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

    /// <summary>Shows that the check can fail.</summary>
    [Theory]
    [InlineData("CONTRIBUTING.md#the-first-day", true)]
    [InlineData("#your-own-grains", true)]
    [InlineData("samples/Bank", true)]
    [InlineData("CONTRIBUTING.md#no-such-heading", false)]
    [InlineData("#no-such-heading", false)]
    [InlineData("NOTHING.md", false)]
    public void A_target_is_found_only_if_it_exists(string target, bool exists) =>
        Assert.Equal(exists, Exists(Path.Combine(Repository.Root, "README.md"), target));

    private static void AssertAllExist((string File, string Target, bool Exists)[] references)
    {
        var broken = references
            .Where(static one => !one.Exists)
            .Select(static one => $"{Path.GetRelativePath(Repository.Root, one.File)}: {one.Target}")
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

    private static IEnumerable<string> FilesBelow(string folder) =>
        Directory
            .EnumerateFiles(folder)
            .Concat(
                Directory
                    .EnumerateDirectories(folder)
                    .Where(static child => !SkippedFolders.Contains(Path.GetFileName(child)))
                    .SelectMany(FilesBelow)
            );

    [GeneratedRegex(@"\]\((?<target>[^)\s]+)\)|\b(?:src|href)=""(?<target>[^""]+)""")]
    private static partial Regex Link();

    [GeneratedRegex(@"\bdocs/[\w/-]+\.md(?:#[\w-]+)?")]
    private static partial Regex DocumentPath();

    [GeneratedRegex(@"^#+ (?<text>[^\r\n]+)", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();

    [GeneratedRegex("^ *```.*?^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"`[^`\n]+`")]
    private static partial Regex CodeSpan();
}
