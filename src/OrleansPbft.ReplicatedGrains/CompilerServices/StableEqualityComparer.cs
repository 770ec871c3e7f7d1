using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// The default equality of a type, with hash codes from <see cref="StableHashes"/>. .NET seeds the hash codes of tuples
/// and structs differently in each process. Different keys would then collide at each replica, and the application's
/// <c>Equals</c> would run a different number of times. Each run is metered against the call's work limit, so the call
/// could fail at only some replicas.
/// </summary>
internal sealed class StableEqualityComparer<T> : IEqualityComparer<T>
{
    private StableEqualityComparer() { }

    /// <summary>
    /// The comparer; null if the default comparer already has the same metered cost in every process.
    /// </summary>
    public static StableEqualityComparer<T>? IfNeeded { get; } = IsNeededFor(typeof(T)) ? new() : null;

    public bool Equals(T? x, T? y)
    {
        // Charge for each comparison, because there can be many: keys that differ only in members without a stable hash
        // code all collide.
        GrainMeter.Charge(1);
        return EqualityComparer<T>.Default.Equals(x, y);
    }

    public int GetHashCode(T obj) => StableHashes.Of(obj);

    private static bool IsNeededFor(Type type) =>
        type == typeof(object)
        || (type.IsInterface && !type.IsAssignableTo(typeof(IAddressable)))
        || (IsHashedByFields(type) && StableHashes.FieldsOf(type).Any(static member => MayCount(member.FieldType)));

    private static bool IsHashedByFields(Type type) =>
        type.IsAssignableTo(typeof(ITuple))
        || (type is { IsValueType: true, IsEnum: false } && StableHashes.SourceOf(type) == HashSource.Fields);

    private static bool MayCount(Type type) =>
        type.IsInterface || TypeNames.IsOfPlatform(type) ? IsNeededFor(type) : !type.IsEnum;
}
