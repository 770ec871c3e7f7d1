using System.Globalization;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An order-preserving encoding of the keys of durable collections. Equal keys have equal encodings.</summary>
internal static class OrderedKey
{
    private const int MaxDepth = 8;

    private static readonly ConditionalWeakTable<Type, FieldInfo[]> Parts = [];

    private static readonly Type[] Scalars =
    [
        typeof(string),
        typeof(bool),
        typeof(sbyte),
        typeof(byte),
        typeof(short),
        typeof(ushort),
        typeof(int),
        typeof(uint),
        typeof(long),
        typeof(ulong),
        typeof(decimal),
        typeof(Guid),
        typeof(DateTime),
        typeof(DateTimeOffset),
        typeof(DateOnly),
        typeof(TimeOnly),
        typeof(TimeSpan),
        typeof(ClientId),
    ];

    public static bool Supports(Type type) => Supports(type, depth: 0);

    /// <summary>One encoding for all integers, so that a new version can widen the type.</summary>
    public static string Encode(Int128 number) =>
        (number - long.MinValue).ToString("x17", CultureInfo.InvariantCulture);

    public static string Encode(long number) => Encode((Int128)number);

    public static string Encode(object? key) =>
        key switch
        {
            null => throw new ArgumentNullException(nameof(key)),
            string text => text,
            Guid or ClientId => $"{key}",
            decimal number => EncodeDecimal(number),
            DateTime time => Encode(time.Ticks),
            DateTimeOffset time => Encode(time.UtcTicks),
            DateOnly day => Encode(day.DayNumber),
            TimeOnly time => Encode(time.Ticks),
            TimeSpan time => Encode(time.Ticks),
            IAddressable grain => GrainPath.Of(grain).ToString(),
            ITuple tuple => Join(Enumerable.Range(0, tuple.Length).Select(i => tuple[i])),
            _ when key is Enum || key.GetType().IsPrimitive => Encode(
                (Int128)Convert.ToDecimal(key, CultureInfo.InvariantCulture)
            ),
            _ when NodaTimeCodec.IsOrdered(key.GetType()) => NodaTimeCodec.ToOrderedText(key),
            _ => Join(PartsOf(key.GetType()).Select(part => part.GetValue(key))),
        };

    private static bool Supports(Type type, int depth) =>
        Scalars.Contains(type)
        || type.IsEnum
        || NodaTimeCodec.IsOrdered(type)
        || (type.IsInterface && type.IsAssignableTo(typeof(IReplicatedGrain)))
        || (
            type.IsGenericType
            && type.IsAssignableTo(typeof(ITuple))
            && type.GenericTypeArguments.All(one => Supports(one, depth))
        )
        || (
            depth < MaxDepth && IsComparedByFields(type) && PartsOf(type).All(one => Supports(one.FieldType, depth + 1))
        );

    /// <summary>True for a record that cannot change, has no derived ones, and has the compiler's equality.</summary>
    private static bool IsComparedByFields(Type type) =>
        type.IsSealed
        && type.GetMethod(nameof(Equals), [type])?.IsDefined(typeof(CompilerGeneratedAttribute)) == true
        && Member
            .Of(type, static owner => owner == typeof(object))
            .All(one => !one.IsIgnored && (type.IsValueType || one.Field.IsInitOnly));

    private static FieldInfo[] PartsOf(Type record) =>
        Parts.GetValue(record, static type =>
            [.. Member.Of(type, static owner => owner == typeof(object)).Select(static one => one.Field)]
        );

    /// <summary>The terminator sorts before every character, so a shorter part comes first.</summary>
    private static string Join(IEnumerable<object?> parts) =>
        string.Concat(
            parts.Select(static part => Encode(part).Replace("\0", "\0\u0001", StringComparison.Ordinal) + "\0\0")
        );

    /// <summary>Times 10^28 it is an integer of less than 190 bits, whatever its scale.</summary>
    private static string EncodeDecimal(decimal number)
    {
        var bits = decimal.GetBits(number);
        var digits = new BigInteger(new decimal(bits[0], bits[1], bits[2], decimal.IsNegative(number), scale: 0));
        return ((digits * BigInteger.Pow(10, 28 - number.Scale)) + (BigInteger.One << 190)).ToString(
            "x48",
            CultureInfo.InvariantCulture
        );
    }
}
