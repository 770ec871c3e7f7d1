namespace OrleansPbft.Values.Tests;

/// <summary>The types of .NET, NodaTime and Orleans that the guide lists under "Values".</summary>
internal static class DocumentedTypes
{
    /// <summary>Each type with unequal values, many of which are at its limits.</summary>
    public static readonly Scalar[] Scalars =
    [
        Bare("bool", "false true"),
        Bare("byte", "0 128 255"),
        Bare("sbyte", "-128 -33 127"),
        Bare("short", "-32768 1 32767"),
        Bare("ushort", "0 256 65535"),
        Bare("int", "-2147483648 0 5000 2147483647"),
        Bare("uint", "0 65536 4294967295"),
        Bare("long", $"{long.MinValue} 5000 9007199254740993 {long.MaxValue}"),
        Bare("ulong", $"1 9223372036854775808 {ulong.MaxValue}"),
        Bare("Int128", $"{Int128.MinValue} -1 {Int128.MaxValue}"),
        Bare("UInt128", $"2 18446744073709551616 {UInt128.MaxValue}"),
        Bare("float", "-0 0.1 1E-45 3.4028235E+38 \"-Infinity\""),
        Bare("double", "-0 0.10000000000000001 2.9802322387695312E-08 1E+21 \"NaN\""),
        Bare("decimal", $"0.00 12.50 -0.3333333333333333333333333333 {decimal.MaxValue}"),
        Quoted("BigInteger", $"0 -7 {UInt128.MaxValue}{UInt128.MaxValue}"),
        Quoted("char", @"a # \u0000 \uFFFF"),
        Quoted("string", @" a B 7 null $type #0:a \u0022\\\n\u0000 \u00E9\uD83D\uDE00") with
        {
            IsStruct = false,
        },
        Quoted("Guid", $"{Guid.Empty} 0c7f3a52-9d1e-4b68-a4c0-5e2f8b7d1a93"),
        Quoted("ClientId", "00000000000000000000000000000001 f0e1d2c3b4a5968778695a4b3c2d1e0f"),
        Quoted("Commitment", $"{1:x64} {UInt128.MaxValue:x32}{2:x32}"),
        Quoted("DateTime", "0001-01-01T00:00:00 2030-01-02T03:04:05.5Z 9999-12-31T23:59:59.9999999"),
        Quoted("DateTimeOffset", "2030-01-02T03:04:05+00:00 1969-12-31T23:59:59.0000001-09:30"),
        Quoted("DateOnly", "0001-01-01 2028-02-29 9999-12-31"),
        Quoted("TimeOnly", "00:00:00 23:59:59.9999999"),
        Quoted("TimeSpan", $"{TimeSpan.MinValue} 00:00:00.0000001 1.03:04:05"),
        Quoted("Instant", "1969-12-31T23:59:59.999999999Z 2030-01-02T03:04:05Z"),
        Quoted("LocalDate", "-0044-03-15 2028-02-29"),
        Quoted("LocalTime", "00:00:00 23:59:59.999999999"),
        Quoted("LocalDateTime", "2030-01-02T03:04:05.000000001 9999-12-31T00:00:00"),
        Quoted("YearMonth", "0001-01 2030-12"),
        Quoted("Offset", "+00 -09:30 +05:45:01"),
        Quoted("Duration", "-0:00:00.000000001 100:04:05"),
        Quoted("OffsetDateTime", "2030-01-02T03:04:05Z 1969-12-31T23:59:59.5-09:30") with
        {
            IsKey = false,
        },
        Class("Period", "P1Y-2M P14D PT90M1n"),
        Class("byte[]", " AA== +/8H"),
        Class("Uri", "HTTPS://Example.org:443/a%2Fb?c#d ../a urn:a:b"),
        Class("ITarget", "Target/alice Target/a/b+c"),
        Class("IAsyncStream<int>", "songs/jazz songs/a/b"),
    ];

    /// <summary>{0} is a key, and {1} any type.</summary>
    public static readonly string[] Collections =
    [
        "{1}[]",
        "{1}[,]",
        .. Generic("{1}", "List IList IReadOnlyList ICollection IReadOnlyCollection IEnumerable"),
        .. Generic("{1}", "Queue Stack LinkedList ImmutableArray ImmutableList ImmutableStack"),
        .. Generic("{0}", "HashSet ISet IReadOnlySet SortedSet ImmutableHashSet ImmutableSortedSet"),
        .. Generic("{0}, {1}", "Dictionary IDictionary IReadOnlyDictionary SortedDictionary SortedList"),
        .. Generic("{0}, {1}", "ImmutableDictionary ImmutableSortedDictionary"),
    ];

    private static Scalar Bare(string name, string values) => new(name, values.Split(' '));

    private static Scalar Quoted(string name, string values) =>
        new(name, [.. values.Split(' ').Select(static value => $"\"{value}\"")]);

    private static Scalar Class(string name, string values) =>
        Quoted(name, values) with
        {
            IsStruct = false,
            IsKey = false,
        };

    private static IEnumerable<string> Generic(string arguments, string names) =>
        names.Split(' ').Select(name => $"{name}<{arguments}>");

    internal sealed record Scalar(string Name, string[] Values, bool IsStruct = true, bool IsKey = true);
}
