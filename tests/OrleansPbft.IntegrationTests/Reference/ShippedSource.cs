using System.Text.RegularExpressions;

namespace OrleansPbft.Tests.Reference;

/// <summary>Searches the shipped C# files for what the compiled code does not show.</summary>
internal static partial class ShippedSource
{
    public static IEnumerable<string> Files(string folder, string pattern = "*.cs") =>
        Repository.FilesBelow(Path.Combine(Repository.Root, folder), pattern);

    public static IEnumerable<Match> Matches(string folder, Regex pattern) =>
        Files(folder).Select(File.ReadAllText).SelectMany(text => pattern.Matches(text));

    /// <summary>The literals in these files that can produce the code of an error or a finding.</summary>
    public static HashSet<string> CodesIn(IEnumerable<string> files) =>
        [
            .. files
                .SelectMany(File.ReadLines)
                .Where(static line => !line.TrimStart().StartsWith("//", StringComparison.Ordinal))
                .SelectMany(static line => ProducedCode().Matches(line))
                .Select(static literal => literal.Groups[1].Value),
        ];

    /// <summary>A literal in a pattern or a comparison only reads a code.</summary>
    [GeneratedRegex("""(?<!(?:\bis|\bor|\bnot|\bcase|[=!]=|Code:) )"([a-z][a-z-]*)"(?! =>| or | when )""")]
    private static partial Regex ProducedCode();
}
