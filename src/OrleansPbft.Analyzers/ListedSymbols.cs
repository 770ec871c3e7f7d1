using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace OrleansPbft.Analyzers;

/// <summary>Applies the allow-list to the code of services.</summary>
internal sealed class ListedSymbols(IAssemblySymbol assembly)
{
    private static readonly string[] Platforms = ["System.*", "Microsoft.*"];

    /// <summary>The rule that forbids a use of <paramref name="symbol"/>; null if a service may use it.</summary>
    /// <param name="user">The member that has the code.</param>
    /// <param name="operation">The use.</param>
    /// <param name="symbol">The member that it names.</param>
    public string? RuleOf(ISymbol user, IOperation operation, ISymbol symbol)
    {
        if (symbol is IPropertySymbol property)
        {
            var isSet = operation.Parent is IAssignmentOperation assignment && assignment.Target == operation;
            symbol = (isSet ? property.SetMethod : null) ?? property.GetMethod ?? symbol;
        }

        var entry = Find(symbol);
        if (entry?.Has("hash") == true)
            return user.Name.EndsWith(nameof(GetHashCode), StringComparison.Ordinal) ? null : Rules.HashOrder;
        if (SymbolEqualityComparer.Default.Equals(symbol.ContainingAssembly, assembly))
            return null;
        return entry switch
        {
            null => MustBeListed(symbol) ? Rules.Unknown : null,
            { AllowsServices: true } => null,
            { AllowsGrains: true, Rule: Rules.TextOrder } when !UsesDefaultStringOrder(symbol) => null,
            _ => Rules.ById.ContainsKey(entry.Rule!) ? entry.Rule : Rules.Unknown,
        };
    }

    private static AllowListEntry? Find(ISymbol? symbol) =>
        symbol is null
            ? null
            : AllowList.Find(TypeOf(symbol), MemberOf(symbol.OriginalDefinition))
                ?? Find(CallGraph.OverriddenFrom(symbol));

    // The analyzer cannot read the code of other projects and packages, so it leaves them alone.
    private static bool MustBeListed(ISymbol symbol) =>
        symbol is not (IFieldSymbol { IsConst: true } or { ContainingType.TypeKind: TypeKind.Delegate })
        && Platforms.Any(pattern => AllowList.Matches(pattern, TypeOf(symbol)));

    private static bool UsesDefaultStringOrder(ISymbol symbol)
    {
        if (symbol is not IMethodSymbol method)
            return true;
        if (method.Parameters.Any(static one => one.Type.Name is "IComparer" or "Comparison" or "StringComparison"))
            return false;
        var arguments = method.IsGenericMethod ? method.TypeArguments : method.ContainingType.TypeArguments;
        var parameters = method.IsGenericMethod ? method.TypeParameters : method.ContainingType.TypeParameters;
        var compared = parameters.FirstOrDefault(static one => one.Name is "TKey" or "TPriority" or "TResult");
        return arguments.IsEmpty || HoldsString(arguments[compared?.Ordinal ?? 0]);
    }

    private static bool HoldsString(ITypeSymbol type) =>
        type.SpecialType == SpecialType.System_String
        || (type is INamedTypeSymbol { IsTupleType: true } tuple && tuple.TypeArguments.Any(HoldsString));

    private static string TypeOf(ISymbol member)
    {
        var type = member.ContainingType;
        while (type.ContainingType is not null)
            type = type.ContainingType;
        return $"{type.ContainingNamespace.ToDisplayString()}.{type.Name}";
    }

    private static string MemberOf(ISymbol member)
    {
        var name = AllowList.NameOf(member.Name);
        for (var type = member.ContainingType; type.ContainingType is not null; type = type.ContainingType)
            name = $"{type.Name}.{name}";
        var parameters = member is IMethodSymbol method ? method.Parameters : [];
        return $"{name}({string.Join(",", parameters.Select(static parameter => NameOf(parameter.Type)))})";
    }

    private static string NameOf(ITypeSymbol type) =>
        type switch
        {
            IArrayTypeSymbol array => $"{NameOf(array.ElementType)}[]",
            IPointerTypeSymbol pointer => $"Pointer<{NameOf(pointer.PointedAtType)}>",
            INamedTypeSymbol { TypeArguments.IsEmpty: false } generic =>
                $"{generic.Name}<{string.Join(",", generic.TypeArguments.Select(NameOf))}>",
            _ => type.Name,
        };
}
