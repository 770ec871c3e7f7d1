using System.Globalization;
using System.Numerics;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using OrleansPbft.ReplicatedGrains.CompilerServices;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A number, a date or the like, as System.Text.Json writes it.</summary>
internal sealed class JsonCodec<T>(JsonValueKind token) : Codec(typeof(T))
{
    private readonly JsonTypeInfo<T> _json = (JsonTypeInfo<T>)ServiceJson.Scalars.GetTypeInfo(typeof(T));

    // Only the serializer knows the names of NaN and the infinities. Without it, a value takes a fraction of the time.
    private JsonConverter<T>? Converter { get; } =
        typeof(T) == typeof(float) || typeof(T) == typeof(double)
            ? null
            : (JsonConverter<T>)ServiceJson.Scalars.GetConverter(typeof(T));

    public override JsonValueKind Token => token;

    public override bool CanShare(object value) => typeof(T).IsValueType;

    public override void Write(ValueWriter writer, object value)
    {
        if (value is byte[] { Length: > 0 } bytes)
        {
            writer.RequireSize(bytes.Length);
            writer.Own(bytes);
        }

        if (Converter is null)
            JsonSerializer.Serialize(writer.Json, (T)value, _json);
        else
            Converter.Write(writer.Json, (T)value, _json.Options);
    }

    public override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        T value;
        try
        {
            value = (
                Converter is null
                    ? JsonSerializer.Deserialize(ref json, _json)
                    : Converter.Read(ref json, Type, _json.Options)
            )!;
        }
        // Their messages may differ between runtimes.
        catch (Exception problem) when (problem is JsonException or InvalidOperationException or FormatException)
        {
            throw Mismatch();
        }

        return
            !reader.IsExact
            || JsonElement.DeepEquals(JsonElement.ParseValue(ref json), JsonSerializer.SerializeToElement(value, _json))
            ? value
            : throw new CodecException($"would be changed by the type {TypeNames.Describe(Type)}.");
    }
}

/// <summary>A value that is written as a string.</summary>
internal abstract class TextCodec(Type type) : Codec(type)
{
    public override JsonValueKind Token => JsonValueKind.String;

    public sealed override void Write(ValueWriter writer, object value)
    {
        var text = Format(value);
        writer.RequireSize(text.Length);
        if (!ServiceState.IsUnicode(text))
            throw new CodecException("is not valid Unicode, perhaps because a surrogate pair was cut.");
        writer.Json.WriteStringValue(text);
    }

    public sealed override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        var text = json.TokenType switch
        {
            JsonTokenType.String => ValueReader.Text(ref json),
            JsonTokenType.Number when AcceptsNumbers(reader) => Encoding.UTF8.GetString(json.ValueSpan),
            _ => throw Mismatch(),
        };
        return Parse(reader, text) ?? throw Mismatch();
    }

    protected virtual bool AcceptsNumbers(ValueReader reader) => false;

    protected abstract string Format(object value);

    /// <summary>Returns null if the text is not a valid value.</summary>
    protected abstract object? Parse(ValueReader reader, string text);
}

internal sealed class StringCodec() : TextCodec(typeof(string))
{
    private const int MaxSharedChars = 1024; // longer ones are charged, and may be too large

    public override bool CanShare(object value) =>
        value is string { Length: <= MaxSharedChars } text && ServiceState.IsUnicode(text);

    protected override string Format(object value) => (string)value;

    protected override object Parse(ValueReader reader, string text) => text;
}

internal sealed class CharCodec() : TextCodec(typeof(char))
{
    protected override string Format(object value) => ((char)value).ToString();

    protected override object? Parse(ValueReader reader, string text) => text is [var only] ? only : null;
}

/// <summary>A URI that every system reads alike.</summary>
internal sealed class UriCodec() : TextCodec(typeof(Uri))
{
    protected override string Format(object value) =>
        value.Equals(Parse(((Uri)value).OriginalString))
            ? ((Uri)value).OriginalString
            : throw new CodecException("would be read back as another URI, or is that of a file.");

    protected override object? Parse(ValueReader reader, string text) => Parse(text);

    private static Uri? Parse(string text) =>
        Uri.TryCreate(ArgumentFilters.Relative(text), UriKind.RelativeOrAbsolute, out var uri) ? uri : null;
}

internal sealed class ClientIdCodec() : TextCodec(typeof(ClientId))
{
    protected override string Format(object value) => $"{value}";

    protected override object? Parse(ValueReader reader, string text) =>
        ClientId.TryParse(text, out var id) ? id : null;
}

/// <summary>Digits in a string, because most readers of JSON round large numbers.</summary>
internal sealed class BigIntegerCodec() : TextCodec(typeof(BigInteger))
{
    private const int MaxBits = 4096; // conversion takes quadratic time
    private const int MaxChars = MaxBits / 3;

    protected override bool AcceptsNumbers(ValueReader reader) => true;

    protected override string Format(object value) =>
        ((BigInteger)value).GetBitLength() <= MaxBits
            ? ((BigInteger)value).ToString(CultureInfo.InvariantCulture)
            : throw new CodecException($"has more than {MaxBits} bits.");

    protected override object? Parse(ValueReader reader, string text) =>
        text.Length <= MaxChars
        && BigInteger.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value)
            ? value
            : null;
}

/// <summary>UTC, or a time without a zone. A local time would depend on the machine.</summary>
internal sealed class DateTimeCodec() : TextCodec(typeof(DateTime))
{
    private const string Pattern = "yyyy-MM-dd'T'HH:mm:ss.FFFFFFF";

    protected override string Format(object value) =>
        (DateTime)value is { Kind: not DateTimeKind.Local } time
            ? time.ToString(Pattern + "K", CultureInfo.InvariantCulture)
            : throw new CodecException("is a local time, which differs between machines. Use UTC, or DateTimeOffset.");

    protected override object? Parse(ValueReader reader, string text) =>
        DateTime.TryParseExact(
            text.EndsWith('Z') ? text[..^1] : text,
            Pattern,
            CultureInfo.InvariantCulture,
            DateTimeStyles.None,
            out var time
        )
            ? DateTime.SpecifyKind(time, text.EndsWith('Z') ? DateTimeKind.Utc : DateTimeKind.Unspecified)
            : null;
}

/// <summary>The names of the values, so that a new version can add and reorder them.</summary>
internal sealed class EnumCodec(Type type) : TextCodec(type)
{
    private readonly (string Name, string Field, object Value)[] _members =
    [
        .. type.GetFields(BindingFlags.Public | BindingFlags.Static)
            .OrderBy(static field => field.MetadataToken)
            .Select(static field =>
                (
                    field.GetCustomAttribute<JsonStringEnumMemberNameAttribute>()?.Name ?? field.Name,
                    field.Name,
                    field.GetValue(null)!
                )
            ),
    ];

    public override string Shape =>
        $"{Type.Name} {{ {string.Join(", ", _members.Select(static one => $"{one.Name} = {one.Value:D}"))} }}";

    public IEnumerable<string> Names => _members.Select(static one => one.Name);

    /// <summary>A name that several members have, which would all be read back as the first; null if there is none.</summary>
    public string? RepeatedName =>
        _members
            .CountBy(static one => one.Name, StringComparer.Ordinal)
            .FirstOrDefault(static one => one.Value > 1)
            .Key;

    public override bool CanShare(object value) => true;

    // In a stored state, a number might mean another member in this version.
    protected override bool AcceptsNumbers(ValueReader reader) => !reader.IsExact;

    protected override string Format(object value) =>
        Array.Find(_members, one => one.Value.Equals(value)).Name
        ?? string.Join(
            ", ",
            $"{value}".Split(", ").Select(flag => Array.Find(_members, one => one.Field == flag).Name ?? flag)
        );

    protected override object? Parse(ValueReader reader, string text)
    {
        if (Array.Find(_members, one => one.Name == text).Value is { } named)
            return named;
        if (text is ['-' or (>= '0' and <= '9'), ..])
            return Enum.TryParse(Type, text, out var unnamed) ? unnamed : null;
        var fields = Array.ConvertAll(text.Split(", "), flag => Array.Find(_members, one => one.Name == flag).Field);
        return fields.Contains(null) || (fields.Length > 1 && !Type.IsDefined(typeof(FlagsAttribute)))
            ? null
            : Enum.Parse(Type, string.Join(',', fields));
    }
}

/// <summary>A reference to a replicated grain, such as <c>"Account/alice"</c>.</summary>
internal sealed class ReferenceCodec(Type type) : TextCodec(type)
{
    protected override string Format(object value) => GrainPath.Of((IAddressable)value).ToString();

    protected override object Parse(ValueReader reader, string text) =>
        GrainPath.Parse(text) is { } grain
            ? reader.References.CreateReference(Type, grain)
            : throw new CodecException(
                $"is not a reference to a grain, such as \"{GrainInterface.Of(Type).Name}/KEY\"."
            );
}

internal sealed class NullableCodec(Type type, Codec inner) : Codec(type)
{
    public override IEnumerable<(string Step, Codec Codec)> Children => [("", inner)];

    public override void Write(ValueWriter writer, object value) => inner.Write(writer, value);

    public override object Read(ValueReader reader, ref Utf8JsonReader json) => inner.Read(reader, ref json);

    public override bool CanShare(object value) => inner.CanShare(value);
}
