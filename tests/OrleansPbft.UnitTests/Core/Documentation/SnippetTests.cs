using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Each block of C# in the README, a tutorial, a guide or a concept is part of a file that is compiled.</summary>
public sealed partial class SnippetTests
{
    private static readonly string[] Sources =
    [
        .. Find("tests/support/OrleansPbft.Snippets", "*.cs")
            .Concat(Find("samples", "*.cs"))
            .Concat(Find("templates", "*.cs"))
            .Concat(Find("tests", "*GuideTests.cs"))
            .Concat(Find("tests/support", "*Guide.cs"))
            .Select(File.ReadAllText),
    ];
    private static readonly string[] Compiled = Array.ConvertAll(Sources, Normalize);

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
            $"Copy this code into the page's file in tests/support/OrleansPbft.Snippets:\n{string.Join('\n', missing)}"
        );
        Assert.True(blocks.Count > 50, $"Only {blocks.Count} blocks were found.");
    }

    /// <summary>Shows that the check can fail.</summary>
    [Theory]
    [InlineData("using OrleansPbft;\n\nreturn PbftHost.Run( args );", true)]
    [InlineData("return PbftHost.Start(args);", false)]
    [InlineData("using Orleans.Pbft;\n\nreturn PbftHost.Run(args);", false)]
    public void Only_white_space_and_the_place_of_usings_may_differ(string code, bool isCompiled) =>
        Assert.Equal(isCompiled, IsCompiled(code));

    private static bool IsCompiled(string code)
    {
        var block = Normalize(code);
        return Compiled.Any(file => file.Contains(block, StringComparison.Ordinal))
            && Using().Matches(code).All(static line => IsNamespace(line.Groups["name"].Value));
    }

    /// <summary>True if compiled code uses the namespace, or if a tutorial has the reader declare it.</summary>
    private static bool IsNamespace(string name) =>
        Sources.Any(file => file.Contains($"using {name};", StringComparison.Ordinal))
        || Find("docs/tutorials", "*.md").Any(page => File.ReadLines(page).Contains($"namespace {name};"));

    /// <summary>Removes what the formatter changes, and the lines that a file has only once for all its blocks.</summary>
    private static string Normalize(string code) => Ignored().Replace(Directive().Replace(code, ""), "");

    private static IEnumerable<string> Find(string folder, string pattern) =>
        Repository.FilesBelow(Path.Combine(Repository.Root, folder), pattern);

    [GeneratedRegex("^ *```(csharp|cs|c#)\n(?<code>.*?)^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"^ *(using|namespace) [\w.]+;.*", RegexOptions.Multiline)]
    private static partial Regex Directive();

    [GeneratedRegex(@"^ *using (?<name>[\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Using();

    [GeneratedRegex(@"\s|,(?=\s*[\]}])")]
    private static partial Regex Ignored();
}
