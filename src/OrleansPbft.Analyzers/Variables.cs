using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace OrleansPbft.Analyzers;

/// <summary>
/// Finds the fields that change after they were initialised. Replicated code may use all others: they are constants,
/// tables or settings.
/// </summary>
internal sealed class Variables
{
    private static readonly Regex Changing = new(
        "^(Try)?(Add|Clear|Dequeue|Enqueue|GetOrAdd|Insert|Pop|Push|Remove|Take|Update)|^(Except|Intersect|SymmetricExcept|Union)With$|^(Reverse|Sort)$",
        RegexOptions.CultureInvariant
    );

    private readonly ConcurrentBag<ISymbol> _changed = [];
    private readonly ConcurrentBag<(ISymbol Method, ISymbol Target)> _calls = [];

    /// <summary>
    /// The field that <paramref name="operation"/> names, also behind a property without code. A parameter of a primary
    /// constructor is one too.
    /// </summary>
    public static ISymbol? Of(IOperation? operation) =>
        operation switch
        {
            IFieldReferenceOperation { Field.IsConst: false } reference => reference.Field.OriginalDefinition,
            IPropertyReferenceOperation
            {
                Property.OriginalDefinition: { DeclaringSyntaxReferences.IsEmpty: false } property
            } => property
                .ContainingType.GetMembers()
                .OfType<IFieldSymbol>()
                .FirstOrDefault(field => SymbolEqualityComparer.Default.Equals(field.AssociatedSymbol, property)),
            IParameterReferenceOperation
            {
                Parameter: { ContainingSymbol: IMethodSymbol { MethodKind: MethodKind.Constructor } } parameter
            } => parameter,
            _ => null,
        };

    /// <summary>Notes what <paramref name="operation"/>, a part of <paramref name="method"/>, changes.</summary>
    public void Add(ISymbol method, IOperation operation)
    {
        if (Of(operation) is { } variable && IsChangedAt(operation))
        {
            _changed.Add(variable);
            if (!variable.IsStatic)
                _changed.Add(method); // changes its own object
        }
        else if (operation is IInvocationOperation { Instance: { } target } call)
        {
            var changes = target is IInstanceReferenceOperation ? method : Of(target);
            if (changes is not null)
                _calls.Add((call.TargetMethod.OriginalDefinition, changes));
        }
    }

    /// <summary>All fields that change, also because a method of the object in them changes that object.</summary>
    public HashSet<ISymbol> FindChanged()
    {
        var changed = new HashSet<ISymbol>(SymbolEqualityComparer.Default);
        var next = _calls.ToLookup(
            static call => call.Method,
            static call => call.Target,
            SymbolEqualityComparer.Default
        );
        CallGraph.Follow(next, _changed, changed.Add);
        return changed;
    }

    private static bool IsChangedAt(IOperation reference) =>
        reference.Parent switch
        {
            IAssignmentOperation assignment => assignment.Target == reference,
            IIncrementOrDecrementOperation => true,
            IArgumentOperation argument => argument.Parameter?.RefKind is RefKind.Ref or RefKind.Out,
            ITupleOperation tuple => IsChangedAt(tuple),
            IMemberReferenceOperation member => member.Instance == reference && IsChangedAt(member),
            IArrayElementReferenceOperation element => element.ArrayReference == reference && IsChangedAt(element),
            IInvocationOperation call => call.Instance == reference && Changes(call.TargetMethod),
            _ => false,
        };

    private static bool Changes(IMethodSymbol method) =>
        method.ContainingType.Name == nameof(Random)
        || (
            Changing.IsMatch(method.Name)
            // An immutable object returns a new one.
            && !SymbolEqualityComparer.Default.Equals(method.ReturnType, method.ContainingType)
            && method.ContainingType.AllInterfaces.Any(static contract =>
                contract.SpecialType == SpecialType.System_Collections_IEnumerable
            )
        );
}
