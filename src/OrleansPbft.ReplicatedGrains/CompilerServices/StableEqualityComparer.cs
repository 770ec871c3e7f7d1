using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// The default equality of a type, with <see cref="StableHashes"/>. .NET hashes tuples and structs with a seed of the
/// process, and compares them by the <c>Equals</c> of their members, which counts steps if the grain's author wrote it.
/// </summary>
internal sealed class StableEqualityComparer<T> : IEqualityComparer<T>
{
    private StableEqualityComparer() { }

    /// <summary>Null if the default comparer takes the same steps in every process.</summary>
    public static StableEqualityComparer<T>? IfNeeded { get; } = IsNeededFor(typeof(T)) ? new() : null;

    public bool Equals(T? x, T? y)
    {
        GrainMeter.Charge(1); // keys that differ only in members without a stable hash code all collide
        return EqualityComparer<T>.Default.Equals(x, y);
    }

    public int GetHashCode(T obj) => StableHashes.Of(obj);

    private static bool IsNeededFor(Type type) =>
        type == typeof(object)
        || (type.IsInterface && !type.IsAssignableTo(typeof(IAddressable)))
        || (IsHashedByFields(type) && StableHashes.FieldsOf(type).Any(static one => MayCount(one.FieldType)));

    private static bool IsHashedByFields(Type type) =>
        type.IsAssignableTo(typeof(ITuple))
        || (type is { IsValueType: true, IsEnum: false } && StableHashes.SourceOf(type) == HashSource.Fields);

    private static bool MayCount(Type type) =>
        type.IsInterface || TypeNames.IsOfPlatform(type) ? IsNeededFor(type) : !type.IsEnum;
}
