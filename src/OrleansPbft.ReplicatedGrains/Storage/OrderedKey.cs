using System.Globalization;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An order-preserving encoding of the keys of a durable dictionary.</summary>
internal static class OrderedKey
{
    private static readonly Type[] Scalars =
    [
        typeof(string),
        typeof(sbyte),
        typeof(byte),
        typeof(short),
        typeof(ushort),
        typeof(int),
        typeof(uint),
        typeof(long),
        typeof(ulong),
        typeof(Guid),
        typeof(DateTime),
        typeof(DateTimeOffset),
        typeof(DateOnly),
        typeof(ClientId),
    ];

    public static bool Supports(Type type) =>
        Scalars.Contains(type)
        || (type.IsInterface && type.IsAssignableTo(typeof(IReplicatedGrain)))
        || (type.IsGenericType && type.IsAssignableTo(typeof(ITuple)) && type.GenericTypeArguments.All(Supports));

    public static string Encode(object? key) =>
        key switch
        {
            null => throw new ArgumentNullException(nameof(key)),
            string text => text,
            Guid or ClientId => $"{key}",
            DateTime time => Encode(time.Ticks),
            DateTimeOffset time => Encode(time.UtcTicks),
            DateOnly day => Encode(day.DayNumber),
            IAddressable grain => GrainPath.Of(grain).ToString(),
            // The terminator sorts before every character, so a shorter part comes first.
            ITuple tuple => string.Concat(
                Enumerable
                    .Range(0, tuple.Length)
                    .Select(i => Encode(tuple[i]).Replace("\0", "\0\u0001", StringComparison.Ordinal) + "\0\0")
            ),
            // One encoding for all integers, so that a new version can widen the type.
            _ => ((Int128)Convert.ToDecimal(key, CultureInfo.InvariantCulture) - long.MinValue).ToString(
                "x17",
                CultureInfo.InvariantCulture
            ),
        };
}
