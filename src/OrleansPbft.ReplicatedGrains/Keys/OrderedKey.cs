namespace OrleansPbft.ReplicatedGrains;

/// <summary>An order-preserving encoding for durable collections and indexes. Equal keys have equal encodings.</summary>
internal static class OrderedKey
{
    /// <summary>Ends a part of a composite key. It sorts before every escaped character.</summary>
    public const string Terminator = "\0\0";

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
        typeof(Commitment),
    ];

    public static bool Supports(Type type) => Supports(type, depth: 0);

    /// <summary>The fields of a supported tuple or record; empty for any other supported type.</summary>
    public static FieldInfo[] FieldsOf(Type type) =>
        Scalars.Contains(type) || type.IsEnum || type.IsInterface || NodaTimeCodec.IsOrdered(type) ? [] : PartsOf(type);

    /// <summary>Removes all terminators from a part, and keeps its order.</summary>
    /// <param name="depth">How many composite keys enclose the part.</param>
    public static string Escape(string part, int depth = 1) =>
        depth == 0 ? part : Escape(part.Replace("\0", "\0\u0001", StringComparison.Ordinal), depth - 1);

    /// <summary>Keeps the order of encoded parts, and frees the empty text for null, which so sorts first.</summary>
    public static string AfterNull(string part) => part is [] or ['\0', ..] ? '\0' + part : part;

    /// <summary>Encodes an integer. All integer types share this encoding, so that an upgrade can widen the type of a key.</summary>
    public static string Encode(Int128 number) =>
        (number - long.MinValue).ToString("x17", CultureInfo.InvariantCulture);

    /// <summary>The same encoding, without the slow arithmetic of 128 bits.</summary>
    public static string Encode(long number) =>
        ((ulong)(number ^ long.MinValue)).ToString("x17", CultureInfo.InvariantCulture);

    public static string Encode(object? key) =>
        key switch
        {
            null => throw new ArgumentNullException(nameof(key)),
            string text => text,
            int number => Encode((long)number),
            long number => Encode(number),
            Guid or ClientId => $"{key}",
            Commitment commitment => commitment.Digest.ToHex(),
            decimal number => EncodeDecimal(number),
            DateTime time => Encode(time.Ticks),
            DateTimeOffset time => Encode(time.UtcTicks),
            DateOnly day => Encode(day.DayNumber),
            TimeOnly time => Encode(time.Ticks),
            TimeSpan time => Encode(time.Ticks),
            IAddressable grain => GrainInterface.PathOf(grain).ToString(),
            ITuple tuple => Join(tuple, tuple.Length, static (tuple, i) => tuple[i]),
            _ when key is Enum || key.GetType().IsPrimitive => Encode(
                (Int128)Convert.ToDecimal(key, CultureInfo.InvariantCulture)
            ),
            _ when NodaTimeCodec.IsOrdered(key.GetType()) => NodaTimeCodec.ToOrderedText(key),
            _ => JoinFields(key, PartsOf(key.GetType())),
        };

    private static bool Supports(Type type, int depth) =>
        Scalars.Contains(type)
        || type.IsEnum
        || NodaTimeCodec.IsOrdered(type)
        || (type.IsInterface && type.IsAssignableTo(typeof(IReplicatedGrain)))
        || (
            type.IsGenericType
            && type.IsAssignableTo(typeof(ITuple))
            && type.GenericTypeArguments.All(argument => Supports(argument, depth))
        )
        || (
            depth < MaxDepth
            && IsComparedByFields(type)
            && PartsOf(type).All(part => Supports(part.FieldType, depth + 1))
        );

    /// <summary>
    /// True for a record struct or a sealed immutable record that has compiler-generated equality, and whose fields are
    /// all stored.
    /// </summary>
    private static bool IsComparedByFields(Type type) =>
        type.IsSealed
        && type.GetMethod(nameof(Equals), [type])?.IsDefined(typeof(CompilerGeneratedAttribute)) == true
        && TypeMember
            .Of(type, static owner => owner == typeof(object))
            .All(member => !member.IsIgnored && (type.IsValueType || member.Field.IsInitOnly));

    private static FieldInfo[] PartsOf(Type record) =>
        Parts.GetValue(record, static type =>
            [.. TypeMember.Of(type, static owner => owner == typeof(object)).Select(static member => member.Field)]
        );

    private static string JoinFields(object record, FieldInfo[] fields) =>
        Join(record, fields.Length, (record, i) => fields[i].GetValue(record));

    private static string Join<T>(T key, int parts, Func<T, int, object?> partAt)
    {
        var joined = "";
        for (var i = 0; i < parts; i++)
            joined += Escape(Encode(partAt(key, i))) + Terminator;
        return joined;
    }

    /// <summary>
    /// Encodes a decimal. Any decimal times 10^28 is an integer below 2^190 in magnitude, so adding 2^190 gives a
    /// positive number in the same order.
    /// </summary>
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
