using System.Runtime.CompilerServices;

namespace OrleansPbft.GrainStore;

/// <summary>Makes the formats of records, and has those of their simple members (docs/reference/stored-format.md).</summary>
internal static class Formats
{
    public const string Discriminator = "$type";

    private const string TimeFormat = "yyyy-MM-ddTHH:mm:ss.FFFFFFFzzz";

    public static RecordFormat<long> Int64 { get; } = new(MapInteger);

    public static RecordFormat<int> Int32 { get; } =
        new(
            static (ref codec, value) =>
                MapInteger(ref codec, value) is >= int.MinValue and <= int.MaxValue and var number
                    ? (int)number
                    : throw Invalid("Int32")
        );

    public static RecordFormat<bool> Boolean { get; } =
        new(
            static (ref codec, value) =>
            {
                if (codec.IsWriting)
                    codec.Writer.WriteBoolean(value);
                else
                    codec.Require(MessagePackType.Boolean);
                return codec.IsWriting ? value : codec.Reader.ReadBoolean();
            }
        );

    public static RecordFormat<string> Text { get; } = new(MapText);

    public static RecordFormat<byte[]> Bytes { get; } =
        new(
            static (ref codec, value) =>
            {
                if (codec.IsWriting)
                    codec.Writer.WriteBinary(value);
                else
                    codec.Require(MessagePackType.Binary);
                return value ?? StoredForm.ReadBytes(ref codec.Reader).ToArray();
            }
        );

    public static RecordFormat<string[]> Texts { get; } = ArrayOf(Text);

    public static RecordFormat<long?> Int64OrNull { get; } = OrNull(Int64);

    public static RecordFormat<int?> Int32OrNull { get; } = OrNull(Int32);

    public static RecordFormat<bool?> BooleanOrNull { get; } = OrNull(Boolean);

    public static RecordFormat<Guid> Id { get; } =
        AsText(
            static id => $"{id}",
            static text => Guid.TryParseExact(text, "D", out var id) ? id : throw Invalid("Guid")
        );

    public static RecordFormat<ClientId> Client { get; } =
        AsText(
            static id => $"{id}",
            static text => ClientId.TryParse(text, out var id) ? id : throw Invalid("ClientId")
        );

    public static RecordFormat<ClientId?> ClientOrNull { get; } = OrNull(Client);

    public static RecordFormat<DateTimeOffset> Time { get; } =
        AsText(
            static time => time.ToString(TimeFormat, CultureInfo.InvariantCulture),
            static text =>
                DateTimeOffset.TryParseExact(text, TimeFormat, CultureInfo.InvariantCulture, default, out var time)
                    ? time
                    : throw Invalid("time")
        );

    public static RecordFormat<TimeSpan?> DurationOrNull { get; } =
        OrNull(
            AsText(
                static span => $"{span}",
                static text => TimeSpan.TryParseExact(text, "c", null, out var span) ? span : throw Invalid("duration")
            )
        );

    /// <summary>A position in a map, such as <c>12.0.3</c>.</summary>
    public static RecordFormat<EventPosition> PositionText { get; } =
        AsText(
            static position => $"{position}",
            static text => EventPosition.TryParse(text, out var position) ? position : throw Invalid("position")
        );

    /// <summary>A position in an array, such as <c>[12, 0, 3]</c>.</summary>
    public static RecordFormat<EventPosition> Position { get; } =
        Of<EventPosition>(
            static (ref c, r) =>
                new(
                    new(c.Of("sequence"u8, r.Sequence.Value)),
                    c.Of("operation"u8, r.Operation),
                    c.Of("index"u8, r.Index)
                ),
            isMap: false
        );

    public static RecordFormat<T> Of<T>(Members<T> members, bool isMap = true) =>
        new((ref codec, record) => codec.MapMembers(record, isMap, members));

    public static RecordFormat<T?> OrNull<T>(RecordFormat<T> format)
        where T : struct => new((ref codec, value) => format.Map(ref codec, value.GetValueOrDefault()));

    public static RecordFormat<T[]> ArrayOf<T>()
        where T : IStoredRecord<T> => Cache<T>.Many;

    public static RecordFormat<T> Of<T>()
        where T : IStoredRecord<T> => Cache<T>.One;

    extension<T>(T)
        where T : IStoredRecord<T>
    {
        public static RecordFormat<T> Format => Cache<T>.One;
    }

    public static RecordFormat<T[]> ArrayOf<T>(RecordFormat<T> element) =>
        new(
            (ref codec, values) =>
            {
                if (values is not null)
                {
                    codec.Writer.WriteArrayHeader(values.Length);
                    foreach (var value in values)
                        element.Map(ref codec, value);
                    return values;
                }

                codec.Require(MessagePackType.Array);
                values = new T[codec.Reader.ReadArrayHeader()]; // the reader refuses a count above its remaining bytes
                for (var index = 0; index < values.Length; index++)
                    values[index] = element.Map(ref codec, default);
                return values;
            }
        );

    /// <summary>Stores an enum by its name. An import may also have stored a number.</summary>
    /// <param name="names">Those of the values from 0 on. For flags, those of 0 and then of each bit.</param>
    public static RecordFormat<T> AsName<T>(string[] names, bool isFlags = false)
        where T : struct, Enum
    {
        return new(
            (ref codec, value) =>
                Unsafe.BitCast<int, T>(
                    codec.IsWriting ? Write(ref codec, Unsafe.BitCast<T, int>(value))
                    : codec.Reader.NextMessagePackType == MessagePackType.String ? Parse(MapText(ref codec, null))
                    : Int32.Map(ref codec, default)
                )
        );

        int Write(ref RecordCodec codec, int number)
        {
            codec.Writer.WriteString(
                (uint)number >= (isFlags ? 1 << (names.Length - 1) : names.Length)
                    ? number.ToString(CultureInfo.InvariantCulture)
                : isFlags && number != 0 ? string.Join(", ", names.Where((_, index) => (number & ValueAt(index)) != 0))
                : names[number]
            );
            return number;
        }

        int Parse(string text) =>
            names.IndexOf(text) is >= 0 and var index ? ValueAt(index)
            : int.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number
            : isFlags && text.Split(", ") is [_, _, ..] flags ? flags.Aggregate(0, (all, flag) => all | Parse(flag))
            : throw new CodecException($"must be one of: {string.Join(", ", names)}.");

        int ValueAt(int index) => isFlags ? (1 << index) >> 1 : index;
    }

    private static RecordFormat<T> AsText<T>(Func<T, string> format, Func<string, T> parse)
        where T : struct =>
        new(
            (ref codec, value) =>
                MapText(ref codec, codec.IsWriting ? format(value) : null) is var text && codec.IsWriting
                    ? value
                    : parse(text)
        );

    private static long MapInteger(ref RecordCodec codec, long value)
    {
        if (codec.IsWriting)
            codec.Writer.WriteInt64(value);
        else if (codec.Reader.NextMessagePackType == MessagePackType.Extension) // such as -0, from an import
            return long.TryParse(
                StoredForm.ReadNumberText(ref codec.Reader),
                NumberStyles.AllowLeadingSign,
                CultureInfo.InvariantCulture,
                out value
            )
                ? value
                : throw Invalid("Int64");
        else
            codec.Require(MessagePackType.Integer);
        return codec.IsWriting ? value : codec.Reader.ReadInt64();
    }

    private static string MapText(ref RecordCodec codec, string? value)
    {
        if (value is null)
            codec.Require(MessagePackType.String);
        else if (ServiceState.IsUnicode(value))
            codec.Writer.WriteString(value);
        else
            throw new CodecException("is not valid Unicode, perhaps because a surrogate pair was cut.");
        return value ?? RecordCodec.ToText(StoredForm.ReadUtf8(ref codec.Reader));
    }

    private static CodecException Invalid(string what) => new($"is not a valid {what}.");

    private static class Cache<T>
        where T : IStoredRecord<T>
    {
        public static readonly RecordFormat<T> One = Of<T>(T.Map, T.IsMap);
        public static readonly RecordFormat<T[]> Many = ArrayOf(One);
    }
}
