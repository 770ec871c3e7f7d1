namespace OrleansPbft.Weaver;

/// <summary>Spells compiled types and members as AllowList.txt does, and looks them up there.</summary>
internal static class ListedMembers
{
    public static AllowListEntry? Find(IMemberDefinition member) =>
        AllowList.Find(TypeOf(member.DeclaringType), MemberOf(member));

    public static string TypeOf(TypeReference type) => $"{type.Outermost().Namespace}.{type.Outermost().PlainName()}";

    public static string MemberOf(IMemberDefinition member)
    {
        var name = AllowList.NameOf(member.Name);
        for (var type = member.DeclaringType; type.DeclaringType is not null; type = type.DeclaringType)
            name = $"{type.PlainName()}.{name}";
        var parameters = (member as MethodDefinition)?.Parameters.Select(static parameter =>
            NameOf(parameter.ParameterType)
        );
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
}
