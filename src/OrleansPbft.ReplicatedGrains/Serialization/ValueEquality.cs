namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides whether a copy of a value, such as the one that is read back from a state, equals the original.</summary>
internal static class ValueEquality
{
    /// <summary>False if the type is compared by reference, or is a record or struct with a member that is.</summary>
    public static bool HoldsFor(Type type) => HoldsFor(type, []);

    private static bool HoldsFor(Type type, HashSet<Type> visited)
    {
        if (type == typeof(string) || !visited.Add(type))
            return true;
        if (type.IsArray || TypeNames.IsOfPlatform(type))
            return !type.IsAssignableTo(typeof(IEnumerable))
                && (type.IsAbstract || type.GenericTypeArguments.All(argument => HoldsFor(argument, visited)));
        if (type.IsInterface)
            return true; // such as a grain reference

        if (UnionCase.IsUnion(type) && type.GetMethod(nameof(Equals), [type])!.DeclaringType == typeof(ValueType))
            return UnionCase.Of(type).All(one => HoldsFor(one.Type, visited));

        // A record's Equals(object) is always generated. Its author can write only Equals(T).
        var equals = type.GetMethod(nameof(Equals), [type])!;
        if (equals.DeclaringType == typeof(ValueType) || equals.IsDefined(typeof(CompilerGeneratedAttribute)))
            return TypeMember.Of(type, TypeNames.IsOfPlatform).All(member => HoldsFor(member.Field.FieldType, visited));
        return type.IsValueType
            || (
                equals.DeclaringType != typeof(object)
                && type.GetMethods(BindingFlags.Public | BindingFlags.Static | BindingFlags.FlattenHierarchy)
                    .Any(static method => method.Name == "op_Equality")
            );
    }
}
