using System.Collections.Concurrent;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Operations;

namespace OrleansPbft.Analyzers;

/// <summary>
/// Collects what is forbidden in replicated code. Which code that is, and which fields change, is known only at the end
/// of the compilation.
/// </summary>
internal sealed class Findings(IAssemblySymbol assembly, ReplicatedCode replicated)
{
    private readonly CallGraph _calls = new(assembly);
    private readonly ListedSymbols _listed = new(assembly);
    private readonly Variables _variables = new();
    private readonly ConcurrentBag<INamedTypeSymbol> _services = [];
    private readonly ConcurrentBag<(ISymbol Member, Location Place, ISymbol Symbol, string Rule)> _uses = [];

    public void AddType(INamedTypeSymbol type)
    {
        _calls.AddType(type);
        if (replicated.BeginsAt(type))
            _services.Add(type);
    }

    public void AddMember(ISymbol owner, IEnumerable<IOperation> code)
    {
        if (replicated.IsTrusted(owner))
            return;
        var member = _calls.AddMember(owner);
        var isInitialiser =
            owner is not IMethodSymbol { MethodKind: not (MethodKind.Constructor or MethodKind.StaticConstructor) };
        foreach (
            var operation in code.SelectMany(static block => block.DescendantsAndSelf())
                .Where(static operation => operation.Parent is not INameOfOperation)
        )
        {
            if (!isInitialiser)
                _variables.Add(member, operation);
            if (Variables.Of(operation) is { } variable)
            {
                if (variable.IsStatic)
                    AddUse(member, operation, variable, Rules.StaticState);
                else if (!isInitialiser && replicated.KeepsStateElsewhere(variable.ContainingType))
                    AddUse(member, operation, variable, Rules.InstanceState);
            }

            if (SymbolOf(operation) is not { } symbol)
                continue;
            _calls.Add(member, symbol);
            if (_listed.RuleOf(member, operation, symbol) is { } rule)
                AddUse(member, operation, symbol, rule);
        }
    }

    public void Report(Action<Diagnostic> report)
    {
        var reached = _calls.ReachableFrom(
            _services.OrderBy(static service => service.ToDisplayString(), StringComparer.Ordinal)
        );
        var changed = _variables.FindChanged();
        foreach (
            var place in _uses
                .Where(use => reached.ContainsKey(use.Member) && IsWrong(use.Symbol, use.Rule))
                .GroupBy(static use => use.Place)
        )
        {
            var (member, _, symbol, rule) = place
                .OrderBy(static use => use.Rule == Rules.Unknown) // any other rule says more
                .ThenByDescending(static use => use.Rule, StringComparer.Ordinal)
                .First();
            report(Diagnostic.Create(Rules.ById[rule], place.Key, NameOf(symbol), reached[member].Name));
        }

        // Another project may change a static field that is not read-only.
        bool IsWrong(ISymbol symbol, string rule) =>
            rule is not (Rules.StaticState or Rules.InstanceState)
            || changed.Contains(symbol)
            || symbol is IFieldSymbol { IsStatic: true, IsReadOnly: false };
    }

    private void AddUse(ISymbol member, IOperation operation, ISymbol symbol, string rule)
    {
        var place = operation switch
        {
            IForEachLoopOperation loop => loop.Collection.Syntax,
            ISpreadOperation spread => spread.Operand.Syntax,
            _ => operation.Syntax,
        };
        if (place is InvocationExpressionSyntax { Expression: MemberAccessExpressionSyntax access })
            place = access.Name;
        _uses.Add((member, place.GetLocation(), symbol, rule));
    }

    private static ISymbol? SymbolOf(IOperation operation) =>
        operation switch
        {
            IInvocationOperation call => call.TargetMethod,
            IObjectCreationOperation creation => creation.Constructor,
            ICollectionExpressionOperation collection => collection.ConstructMethod,
            IMemberReferenceOperation reference => reference.Member,
            IBinaryOperation binary => binary.OperatorMethod,
            IUnaryOperation unary => unary.OperatorMethod,
            IConversionOperation { Type.MetadataName: "IEnumerable" or "IEnumerable`1", Operand.Type: { } type } =>
                EnumeratorOf(type),
            IConversionOperation conversion => conversion.OperatorMethod,
            IForEachLoopOperation { Collection.Type: { } type } => EnumeratorOf(type),
            ISpreadOperation { Operand.Type: { } type } => EnumeratorOf(type),
            IInterpolationOperation interpolation => TextOf(interpolation.Expression.Type),
            _ => null,
        };

    /// <summary>
    /// The text of an exception has the stack, with paths of the machine. That of other values is found where they make
    /// it.
    /// </summary>
    private static ISymbol? TextOf(ITypeSymbol? type)
    {
        while (type is not null && type.ToDisplayString() != "System.Exception")
            type = type.BaseType;
        return type?.GetMembers(nameof(ToString)).FirstOrDefault();
    }

    private static ISymbol? EnumeratorOf(ITypeSymbol type) =>
        type.GetMembers(nameof(IEnumerable<int>.GetEnumerator)).FirstOrDefault();

    private static string NameOf(ISymbol symbol) =>
        symbol switch
        {
            IMethodSymbol { MethodKind: MethodKind.Constructor } => $"new {symbol.ContainingType.Name}",
            IMethodSymbol { MethodKind: MethodKind.Conversion } conversion => $"({conversion.ReturnType.Name})",
            IFieldSymbol { AssociatedSymbol: { } property } => NameOf(property),
            { ContainingType: { } type } and not IParameterSymbol => $"{type.Name}.{symbol.Name}",
            _ => symbol.Name,
        };
}
