using Microsoft.CodeAnalysis;

namespace OrleansPbft.Analyzers;

/// <summary>Decides where the code of services begins and ends. The weaver checks grains.</summary>
internal sealed class ReplicatedCode(Compilation compilation)
{
    private readonly INamedTypeSymbol? _service = compilation.GetTypeByMetadataName("OrleansPbft.Core.IStateMachine");
    private readonly INamedTypeSymbol? _base = compilation.GetTypeByMetadataName("OrleansPbft.Services.StateMachine`2");
    private readonly INamedTypeSymbol? _trusted = compilation.GetTypeByMetadataName(
        "OrleansPbft.ReplicatedGrains.TrustedAttribute"
    );

    /// <summary>False if the compilation cannot have any.</summary>
    public bool IsPossible => _service is not null;

    /// <summary>
    /// True if all replicas must execute the same in <paramref name="type"/>: in its constructors, and in what it
    /// overrides and implements.
    /// </summary>
    public bool BeginsAt(INamedTypeSymbol type) =>
        type.AllInterfaces.Contains(_service!, SymbolEqualityComparer.Default);

    /// <summary>
    /// True if the instance fields of <paramref name="type"/> are not part of the state. A class that implements
    /// IStateMachine itself has its state in fields.
    /// </summary>
    public bool KeepsStateElsewhere(INamedTypeSymbol type) =>
        type.BaseType is { } parent
        && (SymbolEqualityComparer.Default.Equals(parent.OriginalDefinition, _base) || KeepsStateElsewhere(parent));

    /// <summary>True if the member, its property or a type around it is marked [Trusted].</summary>
    public bool IsTrusted(ISymbol? member) =>
        member is not null
        && (
            member
                .GetAttributes()
                .Any(mark => mark.AttributeClass?.Equals(_trusted, SymbolEqualityComparer.Default) == true)
            || IsTrusted((member as IMethodSymbol)?.AssociatedSymbol ?? member.ContainingType)
        );
}
