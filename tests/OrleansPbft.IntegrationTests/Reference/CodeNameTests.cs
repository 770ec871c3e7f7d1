using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text.RegularExpressions;

namespace OrleansPbft.Tests.Reference;

/// <summary>
/// A code span of the manual that looks like a name of .NET exists: in the repository's code outside its comments, or
/// in a framework or library that this project references.
/// </summary>
public sealed partial class CodeNameTests
{
    /// <summary>Types of libraries that this project does not reference, and names that are derived from examples.</summary>
    private static readonly string[] Foreign =
    [
        "JournaledGrain",
        "KiotaJsonSerializationContext",
        "AccountEventPaid",
        "AccountEventErased",
        "Page_String",
        "ArrayOfCard",
        "DictionaryOfStringAndCard",
    ];

    private static readonly Dictionary<string, string> Sources = Repository
        .FilesBelow(Repository.Root)
        .Select(static file => Path.GetRelativePath(Repository.Root, file).Replace('\\', '/'))
        .ToDictionary(
            static file => file,
            static file => NoCode().IsMatch(file) ? "" : Comment().Replace(Read(file), "")
        );

    private static readonly HashSet<string> LibraryWords = [.. ReadLibraries()];

    private static readonly HashSet<string> Words =
    [
        .. Sources.SelectMany(static source => WordsOf($"{source.Key} {source.Value}")),
        .. LibraryWords,
        .. Foreign,
    ];

    /// <summary>The files that declare each shipped type.</summary>
    private static readonly ILookup<string, string> Declarations = Sources
        .Where(static source => source.Key.StartsWith("src/", StringComparison.Ordinal))
        .SelectMany(static source =>
            Declaration().Matches(source.Value).Select(type => (Type: type.Groups[1].Value, Text: source.Value))
        )
        .ToLookup(static declared => declared.Type, static declared => declared.Text);

    [Fact]
    public void Every_name_in_the_manual_exists()
    {
        string[] pages =
        [
            "README.md",
            "ARCHITECTURE.md",
            "CONTRIBUTING.md",
            "tests/README.md",
            .. ShippedSource
                .Files("docs", "*.md")
                .Where(static page => Path.GetFileName(page) != "typescript-api.md")
                .Select(static page => Path.GetRelativePath(Repository.Root, page)),
        ];
        var names = pages
            .SelectMany(static page => NamesIn(Read(page)).Distinct().Select(name => (Page: page, Name: name)))
            .ToArray();

        var stale = names
            .Where(static span => !Exists(span.Name))
            .Select(static span => $"{span.Page}: {span.Name}")
            .ToArray();

        Assert.True(stale is [], $"The code has no such names:\n{string.Join('\n', stale)}");
        Assert.True(names.Length > 1000, $"Only {names.Length} names were found.");
    }

    [Theory]
    [InlineData("`PbftClient.ConnectAsync(options)`, `Activity.Current` and `[AllowWhenFull]`", "")]
    [InlineData("`no-such-code`, `NO_SUCH_VARIABLE` and `pbft NoSuchCommand`", "")]
    [InlineData("```\n`NoSuchType`\n```", "")]
    [InlineData("`NoSuchType`", "NoSuchType")]
    [InlineData("`[NoSuchAttribute(1)]`", "NoSuchAttribute")]
    [InlineData("`NoSuchFunction()`", "NoSuchFunction")]
    [InlineData("`Task<NoSuchType>`", "Task<NoSuchType>")]
    [InlineData("`Pbft:NoSuchSetting`", "Pbft:NoSuchSetting")]
    [InlineData("`PbftClient.MaxStateMiB`", "PbftClient.MaxStateMiB")]
    public void Only_a_name_that_does_not_exist_is_reported(string page, string stale) =>
        Assert.Equal(stale, string.Concat(NamesIn(page).Where(static name => !Exists(name))));

    private static IEnumerable<string> NamesIn(string page) =>
        from span in CodeSpan().Matches(CodeBlock().Replace(page, ""))
        let name = Name().Match(span.Groups[1].Value)
        where name.Success
        select name.Groups[1].Value;

    /// <summary>Each word exists, and a member of a shipped type is in that type's files, unless it may be inherited.</summary>
    private static bool Exists(string name) =>
        WordsOf(name).All(static word => Words.Contains(word) || Words.Contains($"{word}Attribute"))
        && (
            name.Split('.', '<') is not [var type, var member, ..]
            || !name.StartsWith($"{type}.", StringComparison.Ordinal)
            || !Declarations.Contains(type)
            || !char.IsUpper(member[0])
            || LibraryWords.Contains(member)
            || Declarations[type].Any(text => WordsOf(text).Contains(member))
        );

    /// <summary>The names in the metadata of all assemblies that this process may load, except the repository's own.</summary>
    private static IEnumerable<string> ReadLibraries()
    {
        var assemblies = (string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!;
        foreach (var path in assemblies.Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries))
        {
            if (Path.GetFileName(path).StartsWith("OrleansPbft", StringComparison.Ordinal))
                continue;
            using var file = new PEReader(File.OpenRead(path));
            var metadata = file.GetMetadataReader();
            StringHandle[] names =
            [
                .. metadata
                    .TypeDefinitions.Select(metadata.GetTypeDefinition)
                    .SelectMany(static type => (StringHandle[])[type.Namespace, type.Name]),
                .. metadata.MethodDefinitions.Select(method => metadata.GetMethodDefinition(method).Name),
                .. metadata.PropertyDefinitions.Select(property => metadata.GetPropertyDefinition(property).Name),
                .. metadata.EventDefinitions.Select(raised => metadata.GetEventDefinition(raised).Name),
                .. metadata.FieldDefinitions.Select(field => metadata.GetFieldDefinition(field).Name),
            ];
            foreach (var word in names.Distinct().SelectMany(name => metadata.GetString(name).Split('.', '`')))
                yield return word;
        }
    }

    private static string Read(string path) => File.ReadAllText(Path.Combine(Repository.Root, path));

    private static IEnumerable<string> WordsOf(string text) => Word().Matches(text).Select(static word => word.Value);

    /// <summary>Prose, pictures, what earlier releases had, and the tests whose examples are wrong on purpose.</summary>
    [GeneratedRegex(
        @"\.(md|png|webp|svg)$|^tests/(api|frozen)/|^\.git$|PublicAPI\.|/(CodeName|ProtocolPage)Tests\.cs$"
    )]
    private static partial Regex NoCode();

    [GeneratedRegex(@"(?m)^ *//.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"(?ms)^ *```.*?^ *```")]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"`([^`\n]+)`")]
    private static partial Regex CodeSpan();

    /// <summary>A name in Pascal case, which may be qualified, generic, an attribute, or a call with arguments.</summary>
    [GeneratedRegex(@"^\[?([A-Z]+[a-z]\w*(?:[.:]\w+|<[\w<>,.?\[\] ]*>)*)(?:\(.*\))?[\]?]?$")]
    private static partial Regex Name();

    [GeneratedRegex(@"\b[A-Z]\w*")]
    private static partial Regex Word();

    [GeneratedRegex(@"\b(?:class|record struct|struct|record|interface|enum) (\w+)")]
    private static partial Regex Declaration();
}
