using System.Collections.Concurrent;
using System.Reflection;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace OrleansPbft.Tests.Reference;

/// <summary>Reads the documentation comments that the compiler has written next to an assembly, as Markdown.</summary>
internal static partial class Comments
{
    private static readonly ConcurrentDictionary<Assembly, XDocument> Files = new();

    /// <summary>All elements of one kind in the comments of an assembly.</summary>
    public static IEnumerable<XElement> In(Assembly assembly, string element) =>
        Files
            .GetOrAdd(assembly, static assembly =>
                XDocument.Load(Path.ChangeExtension(assembly.Location, "xml"), LoadOptions.PreserveWhitespace)
            )
            .Descendants(element);

    /// <summary>The constants of a class, or the values of an enum, in the order of their declaration.</summary>
    public static IEnumerable<FieldInfo> ConstantsOf(Type type) =>
        type.GetFields(BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static)
            .Where(static field => field.IsLiteral);

    public static string SummaryOf(MemberInfo member) =>
        Find(member, "summary") ?? throw new InvalidDataException($"The reference needs a summary of {IdOf(member)}.");

    public static string? Find(MemberInfo member, string element) =>
        In(member.Module.Assembly, "member")
            .FirstOrDefault(comment => (string?)comment.Attribute("name") == IdOf(member))
            ?.Element(element)
            is { } found
            ? ToMarkdown(found)
            : null;

    /// <summary>The codes that an element <c>error</c> or <c>finding</c> explains.</summary>
    public static string[] CodesOf(XElement element) => element.Attribute("codes")!.Value.Split(' ');

    public static string ToMarkdown(XElement element) =>
        Spaces().Replace(string.Concat(element.Nodes().Select(Format)), " ").Trim();

    private static string IdOf(MemberInfo member) =>
        member is Type type
            ? $"T:{type.FullName}"
            : $"{(member is FieldInfo ? 'F' : 'P')}:{member.DeclaringType!.FullName}.{member.Name}";

    private static string Format(XNode node) =>
        node switch
        {
            XText text => text.Value.Replace("<", "&lt;", StringComparison.Ordinal),
            XElement { Name.LocalName: "c" } code => code.Value.Split(' ') is ["pbft", "docs", var page]
                ? LinkTo(page)
                : $"`{code.Value}`",
            XElement { Name.LocalName: "b" } bold => $"**{ToMarkdown(bold)}**",
            XElement { Name.LocalName: "see", FirstAttribute.Value: var target } =>
                $"`{target.Split('(', '`')[0].Split('.')[^1]}`",
            _ => throw new InvalidDataException($"The reference cannot show {node}."),
        };

    private static string LinkTo(string page)
    {
        var folder = Directory
            .GetDirectories(Path.Combine(Repository.Root, "docs"))
            .Single(folder => File.Exists(Path.Combine(folder, $"{page}.md")));
        var name = Path.GetFileName(folder);
        return name == "reference" ? $"[{page}]({page}.md)" : $"[{page}](../{name}/{page}.md)";
    }

    [GeneratedRegex(@"\s+")]
    private static partial Regex Spaces();
}
