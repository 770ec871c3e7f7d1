namespace OrleansPbft.ReplicatedGrains;

/// <summary>A Guid or a time as a short string. Reading accepts the spellings that System.Text.Json accepts.</summary>
/// <param name="format">The standard format of .NET in which a value is written.</param>
internal abstract class FormattedCodec<T>(string format, string example) : ScalarCodec<T>
    where T : struct, IUtf8SpanFormattable
{
    private readonly JsonConverter<T> _converter = (JsonConverter<T>)ServiceJson.Options.GetConverter(typeof(T));

    protected sealed override string Example => example;

    public override T Copy(ref ValueCopier copier, T value) => value;

    public sealed override void WriteValue(ref ValueEncoder encoder, T value) =>
        encoder.WriteUtf8(Print(value, encoder.Scratch));

    public sealed override T ReadValue(ref ValueDecoder decoder) =>
        decoder.Next == MessagePackType.String
            ? Read(decoder.ReadUtf8(), decoder.Reader, isJson: decoder.Use == ValueUse.Json)
            : throw Mismatch();

    public sealed override string Format(T value) =>
        Encoding.ASCII.GetString(Print(value, stackalloc byte[StoredForm.MaxScalarBytes]));

    public sealed override T Parse(ValueReader reader, string text) =>
        Read(Encoding.UTF8.GetBytes(text), reader, isJson: false);

    /// <summary>Removes the trailing zeros of the fraction from a date and time in the format "O".</summary>
    protected static Span<byte> TrimFraction(Span<byte> time)
    {
        const int EndOfFraction = 27;
        var end = time[..EndOfFraction].TrimEnd((byte)'0').TrimEnd((byte)'.').Length;
        time[EndOfFraction..].CopyTo(time[end..]);
        return time[..^(EndOfFraction - end)];
    }

    protected virtual Span<byte> Print(T value, Span<byte> room)
    {
        value.TryFormat(room, out var length, format, CultureInfo.InvariantCulture);
        return room[..length];
    }

    /// <summary>False for a spelling whose meaning System.Text.Json would guess.</summary>
    protected virtual bool IsUnambiguous(ReadOnlySpan<byte> text) => true;

    protected virtual T ParseUtf8(ReadOnlySpan<byte> text, bool isExact)
    {
        Span<byte> quoted = stackalloc byte[StoredForm.MaxScalarBytes];
        quoted.Fill((byte)'"');
        Require(!text.ContainsAny("\"\\"u8) && text.TryCopyTo(quoted[1..^1]));
        T value;
        try
        {
            var json = new Utf8JsonReader(quoted[..(text.Length + 2)]);
            json.Read();
            value = _converter.Read(ref json, Type, ServiceJson.Options);
        }
        // Their messages may differ between runtimes.
        catch (Exception problem) when (problem is JsonException or InvalidOperationException or FormatException)
        {
            throw Mismatch();
        }

        return isExact && IsFinerThanTicks(text) ? throw Changed() : value;
    }

    private T Read(ReadOnlySpan<byte> text, ValueReader reader, bool isJson)
    {
        // People write queries, arguments and imports. A stored value stays readable, however it is spelt.
        var isInput = isJson || reader.RequiresNames || reader.Missing is not null;
        Require(!isInput || IsUnambiguous(text));
        return ParseUtf8(text, reader.IsExact);
    }

    /// <summary>True if a time has more significant decimals than the seven that .NET keeps.</summary>
    private static bool IsFinerThanTicks(ReadOnlySpan<byte> text)
    {
        const int KeptDecimals = 7;
        var point = text.LastIndexOf((byte)'.');
        var fraction = text[(point + 1)..];
        if (fraction.IndexOfAnyExceptInRange((byte)'0', (byte)'9') is >= 0 and var end)
            fraction = fraction[..end];
        return point >= 0 && fraction.TrimEnd((byte)'0').Length > KeptDecimals;
    }
}

internal sealed class GuidCodec() : FormattedCodec<Guid>("D", "0f8fad5b-d9cb-469f-a165-70867728950e");

internal sealed class TimeSpanCodec() : FormattedCodec<TimeSpan>("c", "00:00:20 or, with days, 2.12:00:00")
{
    protected override bool IsUnambiguous(ReadOnlySpan<byte> text) =>
        Duration.TryParse(Encoding.UTF8.GetString(text), out _);
}

internal sealed class DateOnlyCodec() : FormattedCodec<DateOnly>("O", "2030-01-02");

internal sealed class TimeOnlyCodec() : FormattedCodec<TimeOnly>("O", "03:04:05")
{
    protected override Span<byte> Print(TimeOnly value, Span<byte> room) =>
        base.Print(value, room)[..^(value.Ticks % TimeSpan.TicksPerSecond == 0 ? ".0000000".Length : 0)];
}

internal sealed class DateTimeOffsetCodec() : FormattedCodec<DateTimeOffset>("O", "2030-01-02T03:04:05+01:00")
{
    public override bool Matches(DateTimeOffset snapshot, DateTimeOffset value) => snapshot.EqualsExact(value);

    protected override Span<byte> Print(DateTimeOffset value, Span<byte> room) => TrimFraction(base.Print(value, room));
}

/// <summary>UTC, or a time without a zone. A local time would depend on the machine.</summary>
internal sealed class DateTimeCodec() : FormattedCodec<DateTime>("O", "2030-01-02T03:04:05Z")
{
    public override DateTime Copy(ref ValueCopier copier, DateTime value) =>
        value.Kind == DateTimeKind.Local ? copier.GiveUp<DateTime>() : value;

    public override bool Matches(DateTime snapshot, DateTime value) => snapshot == value && snapshot.Kind == value.Kind;

    protected override Span<byte> Print(DateTime value, Span<byte> room) =>
        value.Kind == DateTimeKind.Local
            ? throw new CodecException("is a local time, which differs between machines. Use UTC, or DateTimeOffset.")
            : TrimFraction(base.Print(value, room));

    /// <summary>Accepts only a time with seconds, up to seven decimals and no offset, which is never rounded.</summary>
    protected override DateTime ParseUtf8(ReadOnlySpan<byte> text, bool isExact)
    {
        Require(text.TrimEnd((byte)'Z').Length is >= 19 and <= 27 && !text["yyyy-MM-dd".Length..].ContainsAny("+-"u8));
        return base.ParseUtf8(text, isExact);
    }
}
