using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Hash codes that are the same in every process. With .NET's randomized hash codes, different keys would collide at
/// each replica, so <c>Equals</c> would run a different number of times, and a grain call could exceed its work limit
/// at only some replicas. Stable hash codes are used outside of replicated calls too, because a dictionary that a grain
/// reads may be filled there.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class StableHashes
{
    private const int Basis = unchecked((int)2166136261); // FNV-1a
    private const int Prime = 16777619;

    private static readonly ConcurrentDictionary<Type, HashSource> Sources = new();

    /// <summary>Replaces <see cref="EqualityComparer{T}.GetHashCode(T)"/>, which records use.</summary>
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
            GrainProxy grain => OfText(grain.Path.ToString()),
            Uri uri => OfText(
                Uri.UnescapeDataString(uri.IsAbsoluteUri ? uri.Host + uri.PathAndQuery : uri.OriginalString)
            ),
            ObserverProxy observer => OfText(observer.Id),
            GrainId or GrainType or IdSpan => OfText($"{value}"),
            ITuple tuple => Combine([.. Enumerable.Range(0, tuple.Length).Select(i => Of(tuple[i]))]),
            Enum or StreamId or decimal or DateTime or Guid or DateTimeOffset or DateOnly or TimeOnly or TimeSpan =>
                value.GetHashCode(),
            _ => SourceOf(value.GetType()) switch
            {
                HashSource.Own => value.GetHashCode(),
                HashSource.Fields => OfFields(value),
                HashSource.Identity => GrainMeter.Current?.NumberOf(value) ?? RuntimeHelpers.GetHashCode(value),
                _ => 0,
            },
        };

    internal static HashSource SourceOf(Type type) => Sources.GetOrAdd(type, FindSource);

    private static HashSource FindSource(Type type)
    {
        var method = type.GetMethod(nameof(GetHashCode), Type.EmptyTypes)!;
        return type.IsPrimitive || GrainMeter.IsCounted(method.Module.Assembly) ? HashSource.Own
            : method.IsDefined(typeof(CompilerGeneratedAttribute)) ? HashSource.Fields
            : type.IsValueType
            && (TypeNames.IsOfPlatform(method.DeclaringType!) || type.Namespace == NodaTimeCodec.Library)
                ? HashSource.Fields
            : method.DeclaringType == typeof(object) ? HashSource.Identity
            : HashSource.None;
    }

    private static int OfFields(object value)
    {
        var depth = GrainMeter.Enter(); // limits the recursion, because records can form long chains
        var hash = Combine([.. FieldsOf(value.GetType()).Select(member => Of(member.GetValue(value)))]);
        GrainMeter.Leave(depth);
        return hash;
    }

    internal static IEnumerable<FieldInfo> FieldsOf(Type type) =>
        type.GetFields(Member.AnyInstance).OrderBy(static member => member.MetadataToken);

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

/// <summary>Where the stable hash code of a type comes from.</summary>
internal enum HashSource
{
    /// <summary>The type has a custom equality that the build has not checked, so all its values hash to 0.</summary>
    None,

    /// <summary>
    /// The type's own <c>GetHashCode</c>, because the type is primitive or the build has checked the method.
    /// </summary>
    Own,

    /// <summary>
    /// The fields by which the type is compared. This applies to structs, and to records of a library whose hash code
    /// methods the build has not rewritten.
    /// </summary>
    Fields,

    /// <summary>
    /// The type is compared by reference. Its objects are numbered in the order in which a call first hashes them.
    /// </summary>
    Identity,
}
