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
    private readonly ForbiddenSymbols _forbidden = new();
    private readonly Variables _variables = new();
    private readonly ConcurrentBag<INamedTypeSymbol> _services = [];
    private readonly ConcurrentBag<(ISymbol Member, Location Place, ISymbol Symbol, string Rule)> _uses = [];

    public void AddType(INamedTypeSymbol type)
    {
        _calls.AddType(type, isCalledFromOutside: replicated.IsGrain(type));
        if (replicated.BeginsAt(type))
            _services.Add(type);
        foreach (var data in replicated.DataOf(type))
            _calls.AddData(type, data, new(SymbolEqualityComparer.Default));
    }

    public void AddMember(ISymbol owner, IEnumerable<IOperation> code)
    {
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
            if (RuleOf(symbol) is { } rule and not "-" && !(rule == Rules.HashOrder && IsHarmless(member, operation)))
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
            // To await a file is input first.
            var (member, _, symbol, rule) = place
                .OrderByDescending(static use => use.Rule, StringComparer.Ordinal)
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
            IAwaitOperation wait => wait.Operation.Syntax,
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
            IAwaitOperation { Operation.Type: { } type } => type,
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

    private string? RuleOf(ISymbol symbol)
    {
        if (symbol is IMethodSymbol method && SortsText(method))
            return Rules.TextOrder;
        for (var declared = symbol; declared is not null; declared = CallGraph.OverriddenFrom(declared))
        {
            if (!_calls.Contains(declared) && _forbidden.RuleOf(declared) is { } rule)
                return rule;
        }

        return null;
    }

    /// <summary>
    /// True if <paramref name="method"/> sorts strings, and another overload would take a comparer for them.
    /// </summary>
    private static bool SortsText(IMethodSymbol method)
    {
        return (method.IsGenericMethod || method.ContainingType.IsGenericType)
            && !method.Parameters.Any(IsComparer)
            && method
                .ContainingType.GetMembers(method.Name)
                .OfType<IMethodSymbol>()
                .Any(other =>
                    other.TypeParameters.Length == method.TypeParameters.Length
                    && other.Parameters.Any(parameter => IsComparer(parameter) && ComparesText(parameter))
                );

        static bool IsComparer(IParameterSymbol parameter) => parameter.Type.MetadataName == "IComparer`1";

        bool ComparesText(IParameterSymbol parameter)
        {
            var compared = ((INamedTypeSymbol)parameter.Type).TypeArguments[0];
            if (compared is ITypeParameterSymbol { DeclaringMethod: not null } key)
                compared = method.TypeArguments[key.Ordinal];
            return compared.SpecialType == SpecialType.System_String;
        }
    }

    /// <summary>
    /// True for hash codes in GetHashCode, which serve look-ups, and for collections whose order does not matter to the
    /// method that gets them.
    /// </summary>
    private bool IsHarmless(ISymbol member, IOperation operation)
    {
        var user = operation.Parent;
        while (user is IConversionOperation or IArgumentOperation)
            user = user.Parent;
        return member.Name == nameof(GetHashCode)
            || (user is IInvocationOperation call && _forbidden.RuleOf(call.TargetMethod) == "-");
    }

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
