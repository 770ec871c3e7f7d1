namespace OrleansPbft.ReplicatedGrains;

/// <summary>Names types for people and for other programs.</summary>
internal static class TypeNames
{
    private static readonly ConditionalWeakTable<Assembly, object> PlatformAssemblies = [];
    private static readonly ConditionalWeakTable<MemberInfo, object[]> Aliases = []; // each event asks for its name

    /// <summary>The name as in C#, without namespaces.</summary>
    public static string Describe(Type type) => Describe(type, static part => Visible(part).Name);

    /// <summary>
    /// Like <see cref="Describe(Type)"/>, but an <c>[Alias]</c> stands for the full name of its class. So a class that
    /// is renamed under an alias keeps this name.
    /// </summary>
    public static string DescribeByAlias(Type type) =>
        Describe(type, static part => AliasOf(part) is { } alias ? Split(alias).Name : Visible(part).Name);

    /// <summary>The namespace or the enclosing class that goes with <see cref="DescribeByAlias"/>.</summary>
    public static string? NamespaceOf(Type type) =>
        AliasOf(type) is { } alias ? Split(alias).Namespace
        : type.DeclaringType is { } outer ? outer.FullName
        : type.Namespace;

    /// <summary>Splits an alias, or the full name of a class that is not generic.</summary>
    public static (string? Namespace, string Name) Split(string fullName) =>
        fullName.AsSpan().LastIndexOfAny('.', '+') is > 0 and var end && end < fullName.Length - 1
            ? (fullName[..end], fullName[(end + 1)..])
            : (null, fullName);

    /// <summary>Compares aliases or full names. .NET writes a plus sign before a nested class, and C# a dot.</summary>
    public static bool AreSame(string? first, string second) => first?.Replace('+', '.') == second.Replace('+', '.');

    /// <summary>The type, or for the class of a grain reference its interface.</summary>
    public static Type Visible(Type type) =>
        !type.IsSubclassOf(typeof(DispatchProxy)) || !IsOurs(type.BaseType!) ? type
        : type.IsAssignableTo(typeof(IGrainPathSource)) ? GrainInterface.LeavesOf(type)[0]
        : typeof(IGrainObserver);

    public static IEnumerable<Type> AncestorsOf(Type? type)
    {
        for (; type is not null; type = type.BaseType)
            yield return type;
    }

    public static bool IsOurs(Type type) => type == typeof(object) || type.Assembly == typeof(TypeNames).Assembly;

    /// <summary>True if an event with this name and namespace is of the type.</summary>
    /// <remarks>An imported history may have a whole alias as the name.</remarks>
    public static bool IsNamed(Type type, string name, string? @namespace) =>
        (DescribeByAlias(type) == name && NamespaceOf(type) == @namespace)
        || (@namespace is null && (AliasOf(type) ?? type.FullName) == name);

    /// <summary>The <c>[Alias]</c> of a type or method; null if it has none.</summary>
    public static string? AliasOf(MemberInfo member) =>
        Aliases.GetValue(member, static named => named.GetCustomAttributes(typeof(AliasAttribute), inherit: false))
            is [AliasAttribute alias, ..]
            ? alias.Alias
            : null;

    /// <summary>True for a type that is part of .NET or Orleans.</summary>
    public static bool IsOfPlatform(Type type) => IsOfPlatform(type.Assembly);

    /// <inheritdoc cref="IsOfPlatform(Type)"/>
    public static bool IsOfPlatform(Assembly assembly) =>
        (bool)PlatformAssemblies.GetValue(assembly, static one => HasPlatformName(one));

    private static string Describe(Type type, Func<Type, string> nameOf)
    {
        if (Nullable.GetUnderlyingType(type) is { } value)
            return Describe(value, nameOf) + "?";
        if (type.IsArray)
            return $"{Describe(type.GetElementType()!, nameOf)}[{new string(',', type.GetArrayRank() - 1)}]";
        var name = nameOf(type).Split('`')[0];
        return type.IsGenericType ? $"{name}<{DescribeAll(type.GetGenericArguments(), nameOf)}>" : name;

        static string DescribeAll(Type[] types, Func<Type, string> nameOf) =>
            string.Join(", ", types.Select(part => Describe(part, nameOf)));
    }

    private static bool HasPlatformName(Assembly assembly) =>
        assembly.GetName().Name!.Split('.')[0] is "System" or "Orleans"
        && assembly.GetCustomAttributes(typeof(AssemblyCompanyAttribute), inherit: false)
            is [AssemblyCompanyAttribute { Company: "Microsoft" or "Microsoft Corporation" }];
}
