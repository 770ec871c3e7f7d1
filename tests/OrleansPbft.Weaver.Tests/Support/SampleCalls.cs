using Mono.Cecil;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// Writes a C# call of each overload that the weaver rewrites, if there are sample values for its arguments.
/// </summary>
internal static class SampleCalls
{
    /// <summary>
    /// Their results are meant to differ from those of plain C#, or depend on the machine's time zone.
    /// </summary>
    private static readonly string[] ExcludedTypes = ["DateTime", "DateTimeOffset", "DateOnly", "Debug", "Random"];
    private static readonly string[] ExcludedMethods = ["AppendLine", "CreateVersion7", "NewGuid"];

    /// <returns>
    /// Blocks that return the result, and the arguments as the call has left them. Type arguments are strings.
    /// </returns>
    public static List<string> Create()
    {
        using var references = new References(TestProject.References);
        return
        [
            .. AllowListTests
                .PublicMembers(references)
                .OfType<MethodDefinition>()
                .Where(static method => IsCallable(method) && IsRewritten(method))
                .Select(CallOf)
                .OfType<string>()
                .Distinct(),
        ];
    }

    private static bool IsRewritten(MethodDefinition method) =>
        ListedMembers.Find(method) is { } entry
        && (entry.Has("use") || entry.Terms.Any(static term => term.IsHook))
        && !ExcludedTypes.Contains(method.DeclaringType.Name)
        && !ExcludedMethods.Contains(method.Name);

    private static bool IsCallable(MethodDefinition method) =>
        method is { IsPublic: true, DeclaringType.IsNested: false } and not { IsStatic: true, IsVirtual: true }
        && method.DeclaringType.Name != "CollectionExtensions" // two referenced assemblies declare that name
        && (
            method.IsConstructor
                ? !method.DeclaringType.Name.EndsWith("Exception", StringComparison.Ordinal)
                : !method.IsSpecialName
        )
        && (method.IsConstructor ? method.DeclaringType : method.ReturnType.Resolve())?.Has("IsByRefLikeAttribute")
            != true
        && method
            .GenericParameters.Concat(method.DeclaringType.GenericParameters)
            .All(static parameter =>
                parameter.Constraints.All(static constraint =>
                    constraint.ConstraintType.Name is "IEquatable`1" or "IComparable`1"
                )
            );

    private static string? CallOf(MethodDefinition method)
    {
        var hasReceiver = method is { IsStatic: false, IsConstructor: false };
        TypeReference[] types =
        [
            .. method.Parameters.Select(static parameter => parameter.ParameterType),
            .. hasReceiver ? [method.DeclaringType] : Array.Empty<TypeReference>(),
        ];
        if (types.Any(static type => ValueOf(type, 0) is null))
            return null;
        var variables = types.Select(static (type, i) => $"{NameOf(type)} v{i} = {ValueOf(type, i)};");
        var arguments = method.Parameters.Select(static parameter =>
            $"{(!parameter.ParameterType.IsByReference || parameter.IsIn ? "" : parameter.IsOut ? "out " : "ref ")}v{parameter.Index}"
        );
        var owner = hasReceiver ? $"v{types.Length - 1}" : NameOf(method.DeclaringType);
        var target = method.IsConstructor ? $"new {owner}" : $"{owner}.{method.Name}{ListOf(method.GenericParameters)}";
        var call = $"{target}({string.Join(", ", arguments)})";
        var after = string.Join(
            ", ",
            types.Select(
                static (type, i) => type.Name.EndsWith("Span`1", StringComparison.Ordinal) ? $"v{i}.ToArray()" : $"v{i}"
            )
        );
        return method is { IsConstructor: false, ReturnType.MetadataType: MetadataType.Void }
            ? $"{{ {string.Join(' ', variables)} {call}; return new object[] {{ {after} }}; }}"
            : $"{{ {string.Join(' ', variables)} return new object[] {{ {call}, {after} }}; }}";
    }

    private static string NameOf(TypeReference type) =>
        type switch
        {
            GenericParameter => "string",
            ArrayType array => $"{NameOf(array.ElementType)}[]",
            ByReferenceType reference => NameOf(reference.ElementType),
            _ => $"{type.Namespace}.{type.PlainName()}{ListOf(ArgumentsOf(type))}",
        };

    private static string ListOf(IEnumerable<TypeReference> types) =>
        types.Any() ? $"<{string.Join(", ", types.Select(NameOf))}>" : "";

    private static TypeReference[] ArgumentsOf(TypeReference type) =>
        type is ArrayType array ? [array.ElementType] : [.. type.TypeArguments(), .. type.GenericParameters];

    /// <param name="seed">Makes the arguments of one call differ, so that an exchange of two shows.</param>
    private static string? ValueOf(TypeReference type, int seed)
    {
        if (type is ByReferenceType reference)
            return ValueOf(reference.ElementType, seed);
        var parts = ArgumentsOf(type);
        if (parts.Any(static part => ValueOf(part, 0) is null))
            return null;
        return (
            type.IsArray ? "List"
            : type.IsGenericParameter ? "String"
            : type.PlainName()
        ) switch
        {
            "String" or "Object" => $"\"{"12131"[..(1 + (seed * 2 % 5))]}\"",
            "Char" => $"'{1 + (seed % 3)}'",
            "Boolean" => "true",
            "Byte" or "SByte" or "Int16" or "UInt16" or "Int32" or "UInt32" or "Int64" or "UInt64" or "Index" =>
                $"{1 + (seed % 2)}",
            "Single" or "Double" or "Decimal" or "BigInteger" => $"{7 + seed}",
            "Range" => "1..",
            "StringBuilder" or "Regex" => "new(\"121\")",
            "Encoding" => "Encoding.UTF8",
            "StringComparison" => "StringComparison.OrdinalIgnoreCase",
            "NumberStyles" or "RegexOptions" or "StringSplitOptions" or "IFormatProvider" or "IEqualityComparer" =>
                "default",
            "IComparer" when parts is [_] => "Comparer<string>.Create((x, y) => string.CompareOrdinal(y, x))",
            "Nullable" => Part(0, 0),
            "KeyValuePair" or "ValueTuple" when parts.Length == 2 => $"new({Part(0, 0)}, {Part(1, 1)})",
            "Predicate" => "x => x.Length > 1",
            "Func" when parts is [GenericParameter, .., GenericParameter] => $"({Parameters()}) => x0 + \"0\"",
            "Func" => $"({Parameters()}) => {Part(^1, 0)}",
            "List"
            or "IList"
            or "ICollection"
            or "IEnumerable"
            or "HashSet"
            or "SortedSet"
            or "Span"
            or "ReadOnlySpan"
            or "ImmutableArray"
            or "ImmutableList"
            or "ImmutableSortedSet"
            or "ImmutableHashSet" when parts is [_] => Elements(),
            "Queue" or "Stack" or "LinkedList" when parts is [_] => $"new({Elements()})",
            "IOrderedEnumerable" => $"((string[]){Elements()}).OrderBy(x => 0)",
            "Dictionary" or "SortedDictionary" or "SortedList" =>
                $"new() {{ [{Part(0, 1)}] = \"a\", [\"1\"] = \"b\" }}",
            _ => null,
        };

        string? Part(Index index, int offset) => ValueOf(parts[index], seed + offset);

        string Elements() => $"[{Part(0, 1)}, {Part(0, 2)}, {Part(0, 0)}, {Part(0, 3)}]";

        string Parameters() => string.Join(", ", parts[1..].Select(static (_, i) => $"x{i}"));
    }
}
