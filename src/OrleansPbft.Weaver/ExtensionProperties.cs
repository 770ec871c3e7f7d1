namespace OrleansPbft.Weaver;

/// <summary>
/// The accessors of an extension property are plain static methods. The property itself, with its attributes, is in a
/// nested type whose methods never run.
/// </summary>
internal static class ExtensionProperties
{
    /// <summary>Finds the extension property or indexer that a method implements; null for any other method.</summary>
    public static PropertyDefinition? Find(MethodDefinition method) =>
        method is { IsStatic: true, Name: ['g' or 's', 'e', 't', '_', ..] }
            ? method
                .DeclaringType.NestedTypes.Where(static block => block.Has("ExtensionAttribute"))
                .SelectMany(static block => block.Properties)
                .FirstOrDefault(property =>
                    Implements(method, property.GetMethod) || Implements(method, property.SetMethod)
                )
            : null;

    private static bool Implements(MethodDefinition method, MethodDefinition? accessor)
    {
        if (
            accessor?.Name != method.Name
            || accessor.DeclaringType.GenericParameters.Count != method.GenericParameters.Count
        )
            return false;
        var marker = accessor.CustomAttributes.FirstOrDefault(static applied =>
            applied.AttributeType.Name == "ExtensionMarkerAttribute"
        );
        var receiver = accessor
            .DeclaringType.NestedTypes.Where(nested =>
                !accessor.IsStatic && nested.Name.Equals(marker?.ConstructorArguments[0].Value)
            )
            .SelectMany(static nested => nested.Methods)
            .SelectMany(static declaration => declaration.Parameters);
        return receiver.Concat(accessor.Parameters).Select(TypeOf).SequenceEqual(method.Parameters.Select(TypeOf));
    }

    private static string TypeOf(ParameterDefinition parameter) => Spell(parameter.ParameterType);

    /// <summary>A type parameter has another name and owner in each of the three places, but the same position.</summary>
    private static string Spell(TypeReference type) =>
        type switch
        {
            GenericParameter open => $"!{open.Position}",
            GenericInstanceType generic =>
                $"{generic.ElementType.FullName}<{string.Join(',', generic.GenericArguments.Select(Spell))}>",
            ArrayType array => $"{Spell(array.ElementType)}[{array.Rank}]",
            TypeSpecification specification => $"{Spell(specification.ElementType)}&",
            _ => type.FullName,
        };
}
