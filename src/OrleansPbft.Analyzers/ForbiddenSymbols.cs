using System.Collections.Concurrent;
using Microsoft.CodeAnalysis;

namespace OrleansPbft.Analyzers;

/// <summary>Looks symbols from outside the compilation up in Symbols.txt.</summary>
internal sealed class ForbiddenSymbols
{
    private static readonly char[] Ends = ['.', '`', '(', ','];

    private readonly ConcurrentDictionary<ISymbol, string?> _found = new(SymbolEqualityComparer.Default);

    /// <summary>The list: a rule, or "-", for each beginning of an id.</summary>
    public static Dictionary<string, string> Rules { get; } = Read();

    /// <summary>
    /// The rule that forbids <paramref name="symbol"/>, "-" if the list allows it, or null if the list does not know
    /// it.
    /// </summary>
    public string? RuleOf(ISymbol symbol) =>
        _found.GetOrAdd(symbol.OriginalDefinition, static symbol =>
            BeginningsOf(symbol)
                .Select(static id => Rules.TryGetValue(id, out var rule) ? rule : null)
                .FirstOrDefault(static rule => rule is not null)
        );

    /// <summary>
    /// The id of <paramref name="symbol"/> without its kind, then those of all that contains it, the longest first.
    /// </summary>
    public static IEnumerable<string> BeginningsOf(ISymbol symbol)
    {
        var id = symbol.GetDocumentationCommentId()?.Substring(2).TrimEnd(')') ?? "";
        for (; id.Length > 0; id = id.Substring(0, Math.Max(id.LastIndexOfAny(Ends), 0)))
            yield return id;
    }

    private static Dictionary<string, string> Read()
    {
        var rules = new Dictionary<string, string>();
        using var reader = new StreamReader(
            typeof(ForbiddenSymbols).Assembly.GetManifestResourceStream("Symbols.txt")!
        );
        while (reader.ReadLine() is { } line)
        {
            var words = line.Split([' '], StringSplitOptions.RemoveEmptyEntries);
            if (words.Length == 0 || words[0] == "#")
                continue;
            if (words.Length == 2)
                rules.Add(words[1], words[0]);
            foreach (var name in words.Skip(2))
                rules.Add($"{words[1]}.{name.TrimEnd(')')}", words[0]);
        }

        return rules;
    }
}
