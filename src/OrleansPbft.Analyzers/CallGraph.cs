using System.Collections.Concurrent;
using Microsoft.CodeAnalysis;

namespace OrleansPbft.Analyzers;

/// <summary>
/// Which code of a compilation can run which other code of it. Its nodes are members, and types: a type's node runs
/// when the type is created.
/// </summary>
internal sealed class CallGraph(IAssemblySymbol assembly)
{
    private readonly ConcurrentBag<(ISymbol From, ISymbol To)> _edges = [];

    public bool Contains(ISymbol symbol) => SymbolEqualityComparer.Default.Equals(symbol.ContainingAssembly, assembly);

    /// <summary>The member that <paramref name="symbol"/> overrides, if it does.</summary>
    public static ISymbol? OverriddenFrom(ISymbol symbol) =>
        symbol switch
        {
            IMethodSymbol method => method.OverriddenMethod,
            IPropertySymbol property => property.OverriddenProperty,
            _ => null,
        };

    /// <summary>Adds that <paramref name="caller"/> uses <paramref name="used"/>.</summary>
    public void Add(ISymbol caller, ISymbol used)
    {
        if (!Contains(used))
            return;
        Connect(caller, used);
        if (used is IMethodSymbol { MethodKind: MethodKind.Constructor })
            Connect(caller, used.ContainingType);
        if (used.IsStatic)
            foreach (var constructor in used.ContainingType.StaticConstructors)
                Connect(caller, constructor);
    }

    /// <summary>Adds a member that has code, and returns the node of that code.</summary>
    public ISymbol AddMember(ISymbol member)
    {
        // Initialisers run when an object is created.
        if (member is IFieldSymbol or IPropertySymbol && !member.IsStatic)
            return member.ContainingType;
        if (member is IMethodSymbol { AssociatedSymbol: { } property })
            Connect(property, member);
        return member;
    }

    /// <summary>Adds what runs without being named: overrides and implementations.</summary>
    public void AddType(INamedTypeSymbol type)
    {
        if (type.BaseType is { } ancestor && Contains(ancestor))
        {
            Connect(type, ancestor);
            foreach (
                var constructor in ancestor.InstanceConstructors.Where(static constructor =>
                    constructor.Parameters.IsEmpty
                )
            )
                Connect(type, constructor);
        }

        foreach (var member in type.GetMembers())
        {
            if (OverriddenFrom(member) is { } overridden)
                Implement(overridden, member);
        }

        foreach (var contract in type.AllInterfaces.SelectMany(static contract => contract.GetMembers()))
        {
            if (type.FindImplementationForInterfaceMember(contract) is { } member)
                Implement(contract, member);
        }

        // Code outside the compilation may call whatever it knows of an object, so that is reached with the type.
        void Implement(ISymbol contract, ISymbol member)
        {
            if (Contains(contract))
                Connect(contract, member);
            else
                Connect(type, member);
        }
    }

    /// <summary>Everything that <paramref name="services"/> can run, each with the first service that does.</summary>
    public Dictionary<ISymbol, INamedTypeSymbol> ReachableFrom(IEnumerable<INamedTypeSymbol> services)
    {
        var next = _edges.ToLookup(static edge => edge.From, static edge => edge.To, SymbolEqualityComparer.Default);
        var reached = new Dictionary<ISymbol, INamedTypeSymbol>(SymbolEqualityComparer.Default);
        foreach (var service in services)
        {
            Follow(next, [service, .. service.InstanceConstructors], symbol =>
            {
                if (reached.ContainsKey(symbol))
                    return false;
                reached.Add(symbol, service);
                return true;
            });
        }

        return reached;
    }

    /// <summary>
    /// Visits <paramref name="start"/> and everything that <paramref name="next"/> leads to from there, as long as it
    /// is new.
    /// </summary>
    public static void Follow(ILookup<ISymbol, ISymbol> next, IEnumerable<ISymbol> start, Func<ISymbol, bool> isNew)
    {
        var open = new Stack<ISymbol>(start);
        while (open.Count > 0)
        {
            var symbol = open.Pop();
            if (!isNew(symbol))
                continue;
            foreach (var neighbour in next[symbol])
                open.Push(neighbour);
        }
    }

    private void Connect(ISymbol from, ISymbol to) => _edges.Add((from.OriginalDefinition, to.OriginalDefinition));
}
