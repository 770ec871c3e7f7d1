using Microsoft.CodeAnalysis;

namespace OrleansPbft.Analyzers;

/// <summary>Decides where replicated code begins, and which fields are not replicated.</summary>
internal sealed class ReplicatedCode(Compilation compilation)
{
    private readonly INamedTypeSymbol? _service = compilation.GetTypeByMetadataName("OrleansPbft.Core.IStateMachine");
    private readonly INamedTypeSymbol? _base = compilation.GetTypeByMetadataName("OrleansPbft.Services.StateMachine`2");
    private readonly INamedTypeSymbol? _grain = compilation.GetTypeByMetadataName(
        "OrleansPbft.ReplicatedGrains.ReplicatedGrain"
    );
    private readonly INamedTypeSymbol? _stateful = compilation.GetTypeByMetadataName(
        "OrleansPbft.ReplicatedGrains.ReplicatedGrain`1"
    );
    private readonly INamedTypeSymbol? _contract = compilation.GetTypeByMetadataName(
        "OrleansPbft.ReplicatedGrains.IReplicatedGrain"
    );

    /// <summary>False if the compilation cannot have any.</summary>
    public bool IsPossible => _service is not null;

    /// <summary>
    /// True if all replicas must execute the same in <paramref name="type"/>: in its constructors, and in what it
    /// overrides and implements.
    /// </summary>
    public bool BeginsAt(INamedTypeSymbol type) =>
        type.AllInterfaces.Contains(_service!, SymbolEqualityComparer.Default) || IsGrain(type) || IsContract(type);

    /// <summary>
    /// The types of the state, the arguments and the results, if <paramref name="type"/> is the class or interface of a
    /// replicated grain.
    /// </summary>
    public IEnumerable<ITypeSymbol> DataOf(INamedTypeSymbol type) =>
        type
            .AllInterfaces.Add(type)
            .Where(IsContract)
            .SelectMany(static contract => contract.GetMembers().OfType<IMethodSymbol>())
            .SelectMany(static method =>
                method.Parameters.Select(static parameter => parameter.Type).Append(method.ReturnType)
            )
            .Concat(FindAncestor(type, _stateful)?.TypeArguments ?? []);

    /// <summary>
    /// True if the instance fields of <paramref name="type"/> are not part of the state. A class that implements
    /// IStateMachine itself has its state in fields.
    /// </summary>
    public bool KeepsStateElsewhere(INamedTypeSymbol type) => FindAncestor(type, _base) is not null || IsGrain(type);

    /// <summary>True for the class of a replicated grain.</summary>
    public bool IsGrain(INamedTypeSymbol type) => FindAncestor(type, _grain) is not null;

    private bool IsContract(INamedTypeSymbol type) =>
        type.TypeKind == TypeKind.Interface && type.AllInterfaces.Contains(_contract!, SymbolEqualityComparer.Default);

    private static INamedTypeSymbol? FindAncestor(INamedTypeSymbol type, INamedTypeSymbol? wanted)
    {
        var ancestor = wanted is null ? null : type.BaseType;
        while (ancestor is not null && !SymbolEqualityComparer.Default.Equals(ancestor.OriginalDefinition, wanted))
            ancestor = ancestor.BaseType;
        return ancestor;
    }
}
