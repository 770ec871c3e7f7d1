using System.Runtime.InteropServices;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Server;

/// <summary>
/// Writes the application's values so that JavaScript reads them without loss: a number that a double cannot hold
/// becomes a string with the same digits (RFC 7493, section 2.2). Grains accept such strings as arguments. Quoting
/// every <c>long</c> would need types, which states and events do not carry.
/// </summary>
internal sealed class PortableJsonConverter : JsonConverter<JsonElement>
{
    /// <summary>JavaScript's <c>Number.MAX_SAFE_INTEGER</c>.</summary>
    private const long MaxSafeInteger = (1L << 53) - 1;

    /// <summary>Every number with at most so many digits survives the conversion to a double and back.</summary>
    private const int SafeDigits = 15;

    public override JsonElement Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        JsonMetadataServices.JsonElementConverter.Read(ref reader, typeToConvert, options);

    public override void Write(Utf8JsonWriter writer, JsonElement value, JsonSerializerOptions options)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                writer.WriteStartObject();
                foreach (var member in value.EnumerateObject())
                {
                    writer.WritePropertyName(member.Name);
                    Write(writer, member.Value, options);
                }

                writer.WriteEndObject();
                break;
            case JsonValueKind.Array:
                writer.WriteStartArray();
                foreach (var element in value.EnumerateArray())
                    Write(writer, element, options);
                writer.WriteEndArray();
                break;
            case JsonValueKind.Number when !FitsDouble(value):
                writer.WriteStringValue(JsonMarshal.GetRawUtf8Value(value));
                break;
            default:
                value.WriteTo(writer);
                break;
        }
    }

    private static bool FitsDouble(JsonElement number)
    {
        var text = JsonMarshal.GetRawUtf8Value(number);
        // Grains write an exponent only for a float or a double.
        if (text.Length <= SafeDigits || text.ContainsAny("eE"u8))
            return true;
        return number.TryGetDouble(out var nearest)
            && Math.Abs(nearest) <= MaxSafeInteger
            && JsonElement.DeepEquals(number, JsonElement.Parse(nearest.ToString(CultureInfo.InvariantCulture)));
    }
}
