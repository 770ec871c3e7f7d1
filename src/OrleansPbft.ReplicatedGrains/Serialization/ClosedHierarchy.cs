namespace OrleansPbft.ReplicatedGrains;

/// <summary>Gives the generic classes below a <c>closed</c> class their type arguments.</summary>
/// <remarks>
/// C# requires that the base class determines those arguments. Below any other class, generic classes are unknown, as the
/// stored schemas of such classes record.
/// </remarks>
internal static class ClosedHierarchy
{
    public static bool IsClosed(Type type) => type.IsDefined(typeof(IsClosedTypeAttribute), inherit: false);

    /// <summary>Turns <c>Ok&lt;T&gt;</c> into <c>Ok&lt;int&gt;</c> for a <c>Result&lt;int&gt;</c>; returns any other type as it is.</summary>
    /// <remarks>The result need not derive from <paramref name="closed"/>, whose other arguments may differ.</remarks>
    public static Type Instantiate(Type derived, Type closed)
    {
        if (!derived.IsGenericTypeDefinition || Infer(derived, closed, closed, PartsOf) is not { } arguments)
            return derived;
        try
        {
            return derived.MakeGenericType(arguments);
        }
        catch (ArgumentException)
        {
            return derived; // an argument violates a constraint, so no such object can exist
        }
    }

    /// <summary>Passes the nullability of a closed class's type arguments on to a derived class.</summary>
    public static Annotation Annotate(Type derived, Type closed, Annotation declared) =>
        derived.IsGenericType
        && Infer(derived.GetGenericTypeDefinition(), closed, declared, static part => part.Parts) is { } arguments
            ? new(IsNeverNull: false, arguments)
            : Annotation.Unknown;

    /// <summary>Finds a closed class among the ancestors of a class, with that class's own type parameters.</summary>
    public static Type? FindBase(Type derived, Type closed) =>
        IsClosed(closed)
            ? TypeNames.AncestorsOf(derived.BaseType).FirstOrDefault(closed.HasSameMetadataDefinitionAs)
            : null;

    private static Type[] PartsOf(Type type) => type.IsArray ? [type.GetElementType()!] : type.GetGenericArguments();

    /// <summary>Finds the part of <paramref name="whole"/> for each type parameter; null if one has none.</summary>
    private static T[]? Infer<T>(Type derived, Type closed, T whole, Func<T, T[]> partsOf)
    {
        if (FindBase(derived, closed) is not { } pattern)
            return null;
        var arguments = new SortedDictionary<int, T>();
        Match(pattern, whole);
        return arguments.Count == derived.GetGenericArguments().Length ? [.. arguments.Values] : null;

        void Match(Type part, T actual)
        {
            if (part.IsGenericParameter)
                arguments.TryAdd(part.GenericParameterPosition, actual);
            foreach (var (inner, value) in PartsOf(part).Zip(partsOf(actual)))
                Match(inner, value);
        }
    }
}
