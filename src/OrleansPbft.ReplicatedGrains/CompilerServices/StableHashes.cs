using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Hash codes that are the same in every process. With those of .NET, other keys would collide at each replica, and
/// their <c>Equals</c> would take other steps there. They are used outside of replicated calls too, because a dictionary
/// may be filled there.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class StableHashes
{
    private const int Basis = unchecked((int)2166136261); // FNV-1a
    private const int Prime = 16777619;

    private static readonly ConcurrentDictionary<Type, bool> OwnHashCodes = new();

    /// <summary>Replaces <see cref="EqualityComparer{T}.GetHashCode(T)"/>, which records call for each member.</summary>
    public static int StableHash<T>(EqualityComparer<T> comparer, T value) =>
        comparer == EqualityComparer<T>.Default ? Of(value) : comparer.GetHashCode(value!);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1>(T1 value1) => Combine([Of(value1)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2>(T1 value1, T2 value2) => Combine([Of(value1), Of(value2)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2, T3>(T1 value1, T2 value2, T3 value3) =>
        Combine([Of(value1), Of(value2), Of(value3)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2, T3, T4>(T1 value1, T2 value2, T3 value3, T4 value4) =>
        Combine([Of(value1), Of(value2), Of(value3), Of(value4)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2, T3, T4, T5>(T1 value1, T2 value2, T3 value3, T4 value4, T5 value5) =>
        Combine([Of(value1), Of(value2), Of(value3), Of(value4), Of(value5)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2, T3, T4, T5, T6>(
        T1 value1,
        T2 value2,
        T3 value3,
        T4 value4,
        T5 value5,
        T6 value6
    ) => Combine([Of(value1), Of(value2), Of(value3), Of(value4), Of(value5), Of(value6)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2, T3, T4, T5, T6, T7>(
        T1 value1,
        T2 value2,
        T3 value3,
        T4 value4,
        T5 value5,
        T6 value6,
        T7 value7
    ) => Combine([Of(value1), Of(value2), Of(value3), Of(value4), Of(value5), Of(value6), Of(value7)]);

    /// <summary>Replaces an overload of <c>HashCode.Combine</c>.</summary>
    public static int StableHash<T1, T2, T3, T4, T5, T6, T7, T8>(
        T1 value1,
        T2 value2,
        T3 value3,
        T4 value4,
        T5 value5,
        T6 value6,
        T7 value7,
        T8 value8
    ) => Combine([Of(value1), Of(value2), Of(value3), Of(value4), Of(value5), Of(value6), Of(value7), Of(value8)]);

    internal static int Of<T>(T value) =>
        value switch
        {
            null => 0,
            string text => OfText(text),
            BigInteger number => (int)(uint)(number & uint.MaxValue),
            Uri or IAddressable => 0, // equal ones can be spelled differently
            ITuple tuple => Combine([.. Enumerable.Range(0, tuple.Length).Select(i => Of(tuple[i]))]),
            IConvertible or Guid or DateTimeOffset or DateOnly or TimeOnly or TimeSpan => value.GetHashCode(),
            _ when HasOwnHashCode(value.GetType()) => value.GetHashCode(),
            ValueType => Combine([.. FieldsOf(value.GetType()).Select(member => Of(member.GetValue(value)))]),
            _ => 0, // what else .NET has hashes its address, or with a seed of the process
        };

    /// <summary>True if the type's <c>GetHashCode</c> is code that the build has checked, and not that of .NET.</summary>
    internal static bool HasOwnHashCode(Type type) =>
        OwnHashCodes.GetOrAdd(type, static type =>
            !TypeNames.IsOfPlatform(type.GetMethod(nameof(GetHashCode), Type.EmptyTypes)!.DeclaringType!)
        );

    internal static IEnumerable<FieldInfo> FieldsOf(Type type) =>
        type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
            .OrderBy(static member => member.MetadataToken);

    private static int OfText(string text)
    {
        var hash = Basis;
        foreach (var letter in text)
            hash = unchecked((hash ^ letter) * Prime);
        return hash;
    }

    private static int Combine(ReadOnlySpan<int> parts)
    {
        var hash = Basis;
        foreach (var part in parts)
            hash = unchecked((int.RotateLeft(hash, 13) ^ part) * Prime);
        return hash;
    }
}
