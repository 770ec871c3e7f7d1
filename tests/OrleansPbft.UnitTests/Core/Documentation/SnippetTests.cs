using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Each block of C# in the README, a tutorial, a guide or a concept is part of a file that is compiled.</summary>
public sealed partial class SnippetTests
{
    private static readonly string[] Compiled =
    [
        .. Find("tests/OrleansPbft.Snippets", "*.cs")
            .Concat(Find("samples", "*.cs"))
            .Concat(Find("eng/packages", "*.cs"))
            .Concat(Find("tests", "*GuideTests.cs"))
            .Select(static file => Normalize(File.ReadAllText(file))),
    ];

    [Fact]
    public void All_code_of_the_manual_is_compiled()
    {
        string[] folders = ["docs/tutorials", "docs/guides", "docs/concepts"];
        var blocks = (
            from page in folders
                .SelectMany(static folder => Find(folder, "*.md"))
                .Append(Path.Combine(Repository.Root, "README.md"))
            from block in Block().Matches(File.ReadAllText(page))
            select (Page: Path.GetFileName(page), Code: block.Groups["code"].Value)
        ).ToList();

        var missing = blocks.Where(static block => !IsCompiled(block.Code)).ToList();

        Assert.True(
            missing is [],
            $"Copy this code into the page's file in tests/OrleansPbft.Snippets:\n{string.Join('\n', missing)}"
        );
        Assert.True(blocks.Count > 50, $"Only {blocks.Count} blocks were found.");
    }

    /// <summary>Shows that the check can fail.</summary>
    [Theory]
    [InlineData("using OrleansPbft;\n\nreturn PbftHost.Run( args );", true)]
    [InlineData("return PbftHost.Start(args);", false)]
    public void Only_white_space_and_usings_may_differ(string code, bool isCompiled) =>
        Assert.Equal(isCompiled, IsCompiled(code));

    private static bool IsCompiled(string code)
    {
        var block = Normalize(code);
        return Compiled.Any(file => file.Contains(block, StringComparison.Ordinal));
    }

    /// <summary>Removes what the formatter changes, and the lines that a file has only once for all its blocks.</summary>
    private static string Normalize(string code) => Ignored().Replace(Directive().Replace(code, ""), "");

    private static IEnumerable<string> Find(string folder, string pattern) =>
        Repository.FilesBelow(Path.Combine(Repository.Root, folder), pattern);

    [GeneratedRegex("^ *```csharp\n(?<code>.*?)^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"^ *(using|namespace) [\w.]+;.*", RegexOptions.Multiline)]
    private static partial Regex Directive();

    [GeneratedRegex(@"\s|,(?=\s*[\]}])")]
    private static partial Regex Ignored();
}
