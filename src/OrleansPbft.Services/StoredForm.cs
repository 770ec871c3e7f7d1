using System.Buffers.Text;
using MessagePack;
using SerializerFoundation;

namespace OrleansPbft.Services;

/// <summary>
/// The subset of MessagePack in which grains' data is stored (docs/reference/stored-format.md). It has the values
/// of JSON, and bytes. So it converts to JSON and back without the application's classes.
/// </summary>
internal static class StoredForm
{
    /// <summary>Bounds the recursion of readers. Writers have a lower limit.</summary>
    public const int MaxDepth = 64;

    /// <summary>Enough for the text of any number, time or Guid.</summary>
    public const int MaxScalarBytes = 64;

    /// <summary>Begins the label of a key, such as <c>#0:</c> in <c>#0:cents</c>.</summary>
    public const char LabelMark = '#';

    /// <summary>The extension type of a number that is no 64-bit integer. Its data is the number's text.</summary>
    private const sbyte NumberType = 1;

    private static readonly SearchValues<byte> InTimesAndBase64 = SearchValues.Create(
        "+-./:=0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8
    );

    private enum JsonStyle
    {
        Plain,
        WithoutLabels,
        Export,
    }

    /// <summary>The only key of an object that stands for bytes in an export.</summary>
    private static ReadOnlySpan<byte> BytesKey => "$base64"u8;

    /// <summary>True for the exceptions with which MessagePack's reader and this class refuse bytes.</summary>
    public static bool IsDamage(Exception failure) =>
        failure is MessagePackSerializationException or ArgumentOutOfRangeException;

    /// <inheritdoc cref="FromJson(ReadOnlySpan{byte}, MessagePackBuffer)"/>
    public static byte[] FromJson(ReadOnlySpan<byte> json)
    {
        using var buffer = MessagePackBuffer.Rent();
        FromJson(json, buffer);
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    /// <summary>Converts one JSON value.</summary>
    /// <exception cref="JsonException">The text is not JSON.</exception>
    /// <exception cref="InvalidOperationException">An escape stands for half a surrogate pair.</exception>
    public static void FromJson(ReadOnlySpan<byte> json, MessagePackBuffer stored) =>
        Convert(json, stored, JsonStyle.Plain);

    /// <summary>The inverse of <see cref="TryToExport"/>.</summary>
    /// <inheritdoc cref="FromJson(ReadOnlySpan{byte}, MessagePackBuffer)" path="/exception"/>
    /// <exception cref="FormatException">Bytes are not in Base64.</exception>
    public static byte[] FromExport(ReadOnlySpan<byte> json)
    {
        using var buffer = MessagePackBuffer.Rent();
        Convert(json, buffer, JsonStyle.Export);
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    /// <summary>Converts one stored value to JSON. Bytes become a string in Base64.</summary>
    /// <param name="dropsLabels">True to leave only the names in the keys of a message.</param>
    /// <exception cref="InvalidDataException">The bytes are not one stored value.</exception>
    public static byte[] ToJson(ReadOnlyMemory<byte> stored, bool dropsLabels = false) =>
        TryToJson(stored, dropsLabels) ?? throw new InvalidDataException("A stored value is damaged.");

    /// <summary>Like <see cref="ToJson"/>, but returns null if the bytes are not one stored value,
    /// or if the JSON exceeds <paramref name="maxBytes"/>.</summary>
    public static byte[]? TryToJson(
        ReadOnlyMemory<byte> stored,
        bool dropsLabels = false,
        int maxBytes = int.MaxValue
    ) => TryConvert(stored, dropsLabels ? JsonStyle.WithoutLabels : JsonStyle.Plain, maxBytes);

    /// <summary>
    /// Like <see cref="TryToJson"/>, but writes bytes as <c>{"$base64":"AP8="}</c>, so that an import can tell them from
    /// text. A key such as <c>$base64</c> or <c>$$base64</c> gets one more dollar sign.
    /// </summary>
    public static byte[]? TryToExport(ReadOnlyMemory<byte> stored) =>
        TryConvert(stored, JsonStyle.Export, int.MaxValue);

    /// <summary>Writes a number, which is given in the syntax of JSON.</summary>
    public static void WriteNumber(ref MessagePackBuffer.Output writer, ReadOnlySpan<byte> text)
    {
        if (text[0] != '-' && Utf8Parser.TryParse(text, out ulong positive, out var length) && length == text.Length)
            writer.WriteUInt64(positive);
        else if (
            text[0] == '-'
            && Utf8Parser.TryParse(text, out long negative, out length)
            && length == text.Length
            && negative < 0
        )
            writer.WriteInt64(negative);
        else
            WriteNumberText(ref writer, text);
    }

    /// <summary>Writes a number that is known to be no 64-bit integer.</summary>
    public static void WriteNumberText(ref MessagePackBuffer.Output writer, ReadOnlySpan<byte> text)
    {
        writer.WriteExtHeader(NumberType, text.Length);
        writer.WriteRaw(text);
    }

    /// <summary>Reads an extension, which must be a number.</summary>
    public static ReadOnlySpan<byte> ReadNumberText(scoped ref ReadOnlySpanReadBuffer reader)
    {
        var (type, length) = reader.ReadExtHeader();
        var text = Take(ref reader, length);
        return type == NumberType && IsNumber(text) ? text : throw Damaged();
    }

    /// <summary>Reads a string without checking its UTF-8.</summary>
    public static ReadOnlySpan<byte> ReadUtf8(scoped ref ReadOnlySpanReadBuffer reader) =>
        Take(ref reader, reader.ReadStringHeader());

    public static ReadOnlySpan<byte> ReadBytes(scoped ref ReadOnlySpanReadBuffer reader) =>
        Take(ref reader, reader.ReadBinHeader());

    extension(ref ReadOnlySpanReadBuffer reader)
    {
        public bool End => reader.BytesRemaining == 0;

        public byte NextCode => reader.TryPeek(out var code) ? code : throw Damaged();

        public MessagePackType NextMessagePackType => MessagePackCode.ToMessagePackType(reader.NextCode);

        public bool IsNil => reader.NextCode == MessagePackCode.Nil;
    }

    public static ReadOnlySpan<byte> WithoutLabel(ReadOnlySpan<byte> key) =>
        key is [(byte)LabelMark, ..] ? key[(key.IndexOf((byte)':') + 1)..] : key;

    /// <summary>True if a text is a number in the syntax of JSON (RFC 8259, section 6).</summary>
    public static bool IsNumber(ReadOnlySpan<byte> text)
    {
        var start = text is [(byte)'-', ..] ? 1 : 0;
        var end = EndOfDigits(text, start);
        if (end == start || (text[start] == '0' && end > start + 1))
            return false;
        if (text[end..] is [(byte)'.', >= (byte)'0' and <= (byte)'9', ..])
            end = EndOfDigits(text, end + 1);
        if (text[end..] is not [(byte)'e' or (byte)'E', var sign, ..])
            return end == text.Length;
        start = end + (sign is (byte)'+' or (byte)'-' ? 2 : 1);
        return start < text.Length && EndOfDigits(text, start) == text.Length;
    }

    public static MessagePackSerializationException Damaged() => new("The bytes are not in the stored form.");

    private static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpanReadBuffer reader, int length)
    {
        var bytes = reader.GetUnreadSpan()[..length];
        reader.Advance(length);
        return bytes;
    }

    private static void Convert(ReadOnlySpan<byte> json, MessagePackBuffer stored, JsonStyle style)
    {
        var reader = new Utf8JsonReader(json);
        ref var writer = ref stored.Bytes;
        List<int>? counts = null;
        for (var containers = 0; reader.Read(); )
        {
            switch (reader.TokenType)
            {
                case JsonTokenType.StartObject:
                    var count = (counts ??= CountChildren(json))[containers++];
                    if (style == JsonStyle.Export && count == 1 && TryReadBytes(ref reader) is { } bytes)
                        writer.WriteBinary(bytes);
                    else
                        writer.WriteMapHeader(count);
                    break;
                case JsonTokenType.StartArray:
                    writer.WriteArrayHeader((counts ??= CountChildren(json))[containers++]);
                    break;
                case JsonTokenType.PropertyName when style == JsonStyle.Export:
                    var key = reader.ValueIsEscaped ? Encoding.UTF8.GetBytes(reader.GetString()!) : reader.ValueSpan;
                    writer.WriteString(key.Length > BytesKey.Length && IsLikeBytesKey(key) ? key[1..] : key);
                    break;
                case JsonTokenType.String or JsonTokenType.PropertyName when reader.ValueIsEscaped:
                    writer.WriteString(reader.GetString());
                    break;
                case JsonTokenType.String or JsonTokenType.PropertyName:
                    writer.WriteString(reader.ValueSpan);
                    break;
                case JsonTokenType.Number:
                    WriteNumber(ref writer, reader.ValueSpan);
                    break;
                case JsonTokenType.True or JsonTokenType.False:
                    writer.WriteBoolean(reader.GetBoolean());
                    break;
                case JsonTokenType.Null:
                    writer.WriteNil();
                    break;
                default:
                    break; // MessagePack does not mark the end of a map or an array
            }
        }
    }

    private static byte[]? TryConvert(ReadOnlyMemory<byte> stored, JsonStyle style, int maxBytes)
    {
        using var buffer = JsonBuffer.Rent();
        var reader = new ReadOnlySpanReadBuffer(stored.Span);
        try
        {
            WriteJson(ref reader, buffer.Writer, style, maxBytes);
            return reader.End ? buffer.Written.ToArray() : null;
        }
        catch (Exception failure) when (IsDamage(failure))
        {
            return null;
        }
    }

    private static bool IsLikeBytesKey(ReadOnlySpan<byte> key) =>
        key.EndsWith(BytesKey) && !key[..^BytesKey.Length].ContainsAnyExcept((byte)'$');

    /// <summary>Reads the first member of an object if that has the <see cref="BytesKey"/>; otherwise returns null.</summary>
    private static byte[]? TryReadBytes(scoped ref Utf8JsonReader reader)
    {
        var ahead = reader;
        if (!ahead.Read() || !ahead.ValueTextEquals(BytesKey))
            return null;
        reader.Read();
        reader.Read();
        return reader.GetBytesFromBase64();
    }

    private static int EndOfDigits(ReadOnlySpan<byte> text, int at) =>
        text[at..].IndexOfAnyExceptInRange((byte)'0', (byte)'9') is >= 0 and var digits ? at + digits : text.Length;

    /// <summary>Counts the values in each object and array, in the order in which those begin.</summary>
    private static List<int> CountChildren(ReadOnlySpan<byte> json)
    {
        List<int> counts = [];
        Span<int> open = stackalloc int[MaxDepth + 1];
        for (var reader = new Utf8JsonReader(json); reader.Read(); )
        {
            if (reader.TokenType is JsonTokenType.PropertyName or JsonTokenType.EndObject or JsonTokenType.EndArray)
                continue;
            if (reader.CurrentDepth > 0)
                counts[open[reader.CurrentDepth - 1]]++;
            if (reader.TokenType is not (JsonTokenType.StartObject or JsonTokenType.StartArray))
                continue;
            open[reader.CurrentDepth] = counts.Count;
            counts.Add(0);
        }

        return counts;
    }

    private static void WriteJson(ref ReadOnlySpanReadBuffer reader, Utf8JsonWriter json, JsonStyle style, int maxBytes)
    {
        switch (reader.NextMessagePackType)
        {
            case MessagePackType.Map when json.CurrentDepth < MaxDepth:
                json.WriteStartObject();
                for (var left = reader.ReadMapHeader(); left > 0; left--)
                {
                    var key = RequireUtf8(ReadUtf8(ref reader));
                    if (style == JsonStyle.Export && IsLikeBytesKey(key))
                        key = (byte[])[(byte)'$', .. key];
                    json.WritePropertyName(style == JsonStyle.WithoutLabels ? WithoutLabel(key) : key);
                    WriteJson(ref reader, json, style, maxBytes);
                }

                json.WriteEndObject();
                break;
            case MessagePackType.Array when json.CurrentDepth < MaxDepth:
                json.WriteStartArray();
                for (var left = reader.ReadArrayHeader(); left > 0; left--)
                    WriteJson(ref reader, json, style, maxBytes);
                json.WriteEndArray();
                break;
            case MessagePackType.String:
                WriteJsonString(json, RequireUtf8(ReadUtf8(ref reader)));
                break;
            case MessagePackType.Binary when style == JsonStyle.Export:
                json.WriteStartObject();
                json.WriteBase64String(BytesKey, ReadBytes(ref reader));
                json.WriteEndObject();
                break;
            case MessagePackType.Binary:
                json.WriteBase64StringValue(ReadBytes(ref reader));
                break;
            case MessagePackType.Integer when reader.NextCode == MessagePackCode.UInt64:
                json.WriteNumberValue(reader.ReadUInt64());
                break;
            case MessagePackType.Integer:
                json.WriteNumberValue(reader.ReadInt64());
                break;
            case MessagePackType.Extension:
                json.WriteRawValue(ReadNumberText(ref reader), skipInputValidation: true);
                break;
            case MessagePackType.Boolean:
                json.WriteBooleanValue(reader.ReadBoolean());
                break;
            case MessagePackType.Nil:
                reader.Skip();
                json.WriteNullValue();
                break;
            default:
                throw Damaged();
        }

        ArgumentOutOfRangeException.ThrowIfGreaterThan(json.BytesCommitted + json.BytesPending, maxBytes);
    }

    /// <summary>The default encoder would escape the plus sign of a time's offset, and those of Base64.</summary>
    private static void WriteJsonString(Utf8JsonWriter json, ReadOnlySpan<byte> text)
    {
        if (text.Contains((byte)'+') && !text.ContainsAnyExcept(InTimesAndBase64))
            json.WriteStringValue(JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping));
        else
            json.WriteStringValue(text);
    }

    private static ReadOnlySpan<byte> RequireUtf8(ReadOnlySpan<byte> text) =>
        Utf8.IsValid(text) ? text : throw Damaged();
}
