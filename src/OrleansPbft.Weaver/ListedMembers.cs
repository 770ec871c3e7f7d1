using System.Collections.Frozen;
using Mono.Cecil;

namespace OrleansPbft.Weaver;

/// <summary>Looks compiled members up in the allow-list.</summary>
internal static class ListedMembers
{
    private static readonly FrozenSet<string> Reviewed = ReadReviewed().ToFrozenSet();

    public static AllowListEntry? Find(IMemberDefinition member) =>
        AllowList.Find(TypeOf(member.DeclaringType), MemberOf(member));

    /// <summary>False for a member of .NET that the list matches only because a later version has added it.</summary>
    public static bool IsReviewed(IMemberDefinition member) =>
        !NeedsReview(member.DeclaringType) || Reviewed.Contains($"{TypeOf(member.DeclaringType)} {MemberOf(member)}");

    public static bool NeedsReview(TypeReference type) => TypeOf(type).StartsWith("System.", StringComparison.Ordinal);

    public static string TypeOf(TypeReference type) => $"{type.Outermost().Namespace}.{type.Outermost().PlainName()}";

    public static string MemberOf(IMemberDefinition member)
    {
        var name = AllowList.NameOf(member.Name);
        for (var type = member.DeclaringType; type.DeclaringType is not null; type = type.DeclaringType)
            name = $"{type.PlainName()}.{name}";
        var parameters = (member as MethodDefinition)?.Parameters.Select(static one => NameOf(one.ParameterType));
        return $"{name}({string.Join(',', parameters ?? [])})";
    }

    public static string NameOf(TypeReference type) =>
        type switch
        {
            ArrayType array => $"{NameOf(array.ElementType)}[]",
            PointerType pointer => $"Pointer<{NameOf(pointer.ElementType)}>",
            GenericInstanceType generic =>
                $"{generic.PlainName()}<{string.Join(',', generic.GenericArguments.Select(NameOf))}>",
            ByReferenceType or IModifierType => NameOf(((TypeSpecification)type).ElementType),
            _ => type.Name,
        };

    private static IEnumerable<string> ReadReviewed()
    {
        using var reader = new StreamReader(
            typeof(ListedMembers).Assembly.GetManifestResourceStream("ReviewedMembers.txt")!
        );
        var type = "";
        while (reader.ReadLine() is { } line)
        {
            if (line.StartsWith(' '))
                yield return $"{type} {line.TrimStart().Split(' ')[0]}";
            else
                type = line;
        }
    }
}
