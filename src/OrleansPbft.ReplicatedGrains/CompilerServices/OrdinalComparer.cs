using System.Collections;
using System.Runtime.CompilerServices;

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
            (ITuple and IStructuralComparable left, not null) => left.CompareTo(y, OrdinalComparer<object>.Instance),
            _ => Default.Compare(x, y),
        };

    private static bool MayHoldStrings(Type type) =>
        type.IsInterface || type == typeof(object) || type.IsAssignableTo(typeof(ITuple));
}
