namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>The default order of a type, except that strings are ordered by their code units, also in tuples.</summary>
internal sealed class OrdinalComparer<T> : Comparer<T>
{
    private OrdinalComparer() { }

    public static OrdinalComparer<T> Instance { get; } = new();

    /// <summary>The same order as <see cref="Instance"/>, by a comparer of .NET if there is one.</summary>
    public static IComparer<T> Simplest { get; } =
        typeof(T) == typeof(string) ? (IComparer<T>)StringComparer.Ordinal
        : MayHoldStrings(Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T)) ? Instance
        : Default;

    public override int Compare(T? x, T? y) =>
        (x, y) switch
        {
            (string left, string right) => Math.Sign(string.CompareOrdinal(left, right)),
            (ITuple left and IStructuralComparable, ITuple right) => TupleOrder.Compare(left, right),
            _ => Default.Compare(x, y),
        };

    private static bool MayHoldStrings(Type type) =>
        type.IsInterface || type == typeof(object) || type.IsAssignableTo(typeof(ITuple));
}

/// <summary>Compares each element as its declared type, which may implement only the generic IComparable.</summary>
file static class TupleOrder
{
    private const int ElementsBeforeRest = 7;

    private static readonly ConditionalWeakTable<Type, IComparer[]> Comparers = [];

    public static int Compare(ITuple left, ITuple right)
    {
        // A class of the application may derive from Tuple, or implement its interfaces.
        if (left.GetType() != right.GetType() || left.GetType().Assembly != typeof(ValueTuple).Assembly)
            return ((IStructuralComparable)left).CompareTo(right, OrdinalComparer<object>.Instance);
        var comparers = Comparers.GetValue(left.GetType(), static tuple => [.. ElementsOf(tuple).Select(ComparerOf)]);
        var order = 0;
        for (var i = 0; i < comparers.Length && order == 0; i++)
            order = comparers[i].Compare(left[i], right[i]);
        return order;
    }

    private static Type[] ElementsOf(Type tuple) =>
        tuple.GenericTypeArguments is [.. { Length: ElementsBeforeRest } first, var rest]
            ? [.. first, .. ElementsOf(rest)]
            : tuple.GenericTypeArguments;

    private static IComparer ComparerOf(Type element) =>
        (IComparer)Activator.CreateInstance(typeof(OrdinalComparer<>).MakeGenericType(element), nonPublic: true)!;
}
