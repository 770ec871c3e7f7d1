using System.Text.RegularExpressions;
using Mono.Cecil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Site;

/// <summary>The pages of the packages' public API, which DocFX makes from the compiled assemblies.</summary>
/// <remarks>
/// From source files, DocFX 2.81 would silently leave out the extension members of C# 14. The TypeScript page comes
/// from TypeDoc, and is committed, so that building the site needs no Node.js.
/// </remarks>
internal sealed partial class ApiReference
{
    private readonly SiteFolder _site;
    private readonly string[] _assemblies =
    [
        .. Directory
            .EnumerateFiles(AppContext.BaseDirectory, "OrleansPbft.*.dll")
            .Where(static file => file != typeof(ApiReference).Assembly.Location),
    ];
    private readonly TypeDefinition[] _types;

    public ApiReference(SiteFolder site)
    {
        _site = site;
        _types =
        [
            .. _assemblies
                .SelectMany(static file => ModuleDefinition.ReadModule(file).GetTypes())
                .Where(static type => IsVisible(type) && !IsGenerated(type)),
        ];
    }

    /// <summary>Finds the public type that a page means by a name such as <c>PbftClient</c>.</summary>
    /// <returns>
    /// DocFX's id of the type. Null if there is none, or if the name is one word, which often means something else.
    /// </returns>
    public string? FindType(string name) =>
        name.Count(char.IsUpper) > 1
            ? Array.Find(_types, type => !type.IsNested && (type.Name == name || type.Name == $"{name}`1"))?.FullName
            : null;

    public void CopyAssemblies()
    {
        var folder = Directory.CreateDirectory(Path.Combine(_site.Root, "assemblies")).FullName;
        var framework = Path.GetDirectoryName(typeof(Microsoft.AspNetCore.Http.HttpContext).Assembly.Location)!;
        var files = Directory
            .EnumerateFiles(framework, "*.dll")
            .Concat(Directory.EnumerateFiles(AppContext.BaseDirectory))
            .Where(static file => file != typeof(ApiReference).Assembly.Location);
        foreach (var file in files)
            File.Copy(file, Path.Combine(folder, Path.GetFileName(file)), overwrite: true);
    }

    /// <summary>Turns each <c>pbft docs PAGE SECTION</c> of a comment into a link to that page.</summary>
    public void LinkToManual(Pages pages)
    {
        var problems = new SortedSet<string>();
        foreach (var file in Directory.EnumerateFiles(Path.GetDirectoryName(_site.GetInput("api/toc.yml"))!))
        {
            var text = File.ReadAllText(file);
            problems.UnionWith(RepositoryPath().Matches(text).Select(path => $"{Path.GetFileName(file)}: {path}"));
            File.WriteAllText(file, DocsCommand().Replace(text, command => Link(pages, command)));
        }

        SiteException.ThrowIfAny(
            "A package's user cannot follow these. Write <c>pbft docs PAGE</c> instead:",
            problems
        );
    }

    /// <summary>Compares the built site with the assemblies, and returns the number of types and members.</summary>
    public int CheckCompleteness()
    {
        var shown = File.ReadLines(Path.Combine(_site.Html, "xrefmap.yml"))
            .Where(static line => line.StartsWith("  commentId: ", StringComparison.Ordinal))
            .Select(static line => line["  commentId: ".Length..].Trim('\'', '"'))
            .ToHashSet();
        string[] expected =
        [
            .. _types
                .SelectMany(static type => GetVisibleMembers(type).Prepend(type))
                .Select(DocCommentId.GetDocCommentId),
        ];
        SiteException.ThrowIfAny("The site lacks these public types and members:", expected.Except(shown));
        return expected.Length;
    }

    private static string Link(Pages pages, Match command)
    {
        var section = command.Groups["section"] is { Success: true } group ? $"#{group}" : "";
        return $"<a href=../{pages.FindInManual(command.Groups["page"].Value)}{section}>{command}</a>"; // quotes could end YAML's string
    }

    private static IEnumerable<IMemberDefinition> GetVisibleMembers(TypeDefinition type)
    {
        IMemberDefinition[] members =
        [
            .. type.Fields.Where(static field =>
                (field.IsPublic || field.IsFamily || field.IsFamilyOrAssembly) && !field.IsSpecialName
            ),
            .. type.Methods.Where(static method => IsVisible(method) && method.SemanticsAttributes == 0),
            .. type.Properties.Where(static property => IsVisible(property.GetMethod ?? property.SetMethod)),
            .. type.Events.Where(static @event => IsVisible(@event.AddMethod)),
        ];
        return members.Where(static member => !IsGenerated(member));
    }

    private static bool IsVisible(MethodDefinition method) =>
        method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly;

    private static bool IsVisible(TypeDefinition type) =>
        type.IsPublic || ((type.IsNestedPublic || type.IsNestedFamily) && IsVisible(type.DeclaringType));

    /// <summary>True for code that nobody has written, such as a record's Equals and the serializers of Orleans.</summary>
    private static bool IsGenerated(IMemberDefinition member) =>
        member.Name.StartsWith('<')
        || member.CustomAttributes.Any(static attribute =>
            attribute.AttributeType.Name is "CompilerGeneratedAttribute" or "GeneratedCodeAttribute"
        );

    [GeneratedRegex(@"<code>pbft docs (?<page>[a-z-]+)(?: (?<section>[a-z\d-]+))?</code>")]
    private static partial Regex DocsCommand();

    [GeneratedRegex(@"\bdocs/[\w/-]+\.md")]
    private static partial Regex RepositoryPath();
}
