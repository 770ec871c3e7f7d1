using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.Client;

/// <summary>
/// Reads and writes a <see cref="GrainCall"/> as strictly as <see cref="JsonSerializer"/> would. The converter is
/// written by hand because every replica parses every call, and the serializer allocates twice as much memory.
/// </summary>
internal sealed class GrainCallJson : JsonConverter<GrainCall>
{
    /// <summary>Limits the memory of a decoded call, in which an argument may have taken only two bytes.</summary>
    private const int MaxArguments = 256;

    public override GrainCall Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        Require(reader.TokenType == JsonTokenType.StartObject);
        string? grain = null,
            key = null,
            call = null,
            id = null;
        JsonElement[]? args = null;
        GrainUser? user = null;
        var hasId = false;
        while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
        {
            if (grain is null && reader.ValueTextEquals("grain"u8))
                Require((grain = NextString(ref reader)) is not null);
            else if (key is null && reader.ValueTextEquals("key"u8))
                Require((key = NextString(ref reader)) is not null);
            else if (call is null && reader.ValueTextEquals("call"u8))
                Require((call = NextString(ref reader)) is not null);
            else if (args is null && reader.ValueTextEquals("args"u8))
                args = NextArguments(ref reader, options);
            else if (!hasId && reader.ValueTextEquals("id"u8))
                (id, hasId) = (NextString(ref reader), true);
            else if (user is null && reader.ValueTextEquals("user"u8))
                Require((user = JsonSerializer.Deserialize<GrainUser>(ref reader, options)) is not null);
            else
                throw new JsonException("A name in a call is unknown, or there twice.");
        }

        return grain is null || key is null || call is null || args is null
            ? throw new JsonException("A call needs grain, key, call and args.")
            : new(grain, key, call, args, id, user);
    }

    public override void Write(Utf8JsonWriter writer, GrainCall value, JsonSerializerOptions options)
    {
        writer.WriteStartObject();
        writer.WriteString("grain"u8, value.Grain);
        writer.WriteString("key"u8, value.Key);
        writer.WriteString("call"u8, value.Call);
        writer.WriteStartArray("args"u8);
        foreach (var argument in value.Args)
            argument.WriteTo(writer);
        writer.WriteEndArray();
        if (value.Id is not null)
            writer.WriteString("id"u8, value.Id);
        if (value.User is not null)
        {
            writer.WritePropertyName("user"u8);
            JsonSerializer.Serialize(writer, value.User, options);
        }

        writer.WriteEndObject();
    }

    private static string? NextString(ref Utf8JsonReader reader)
    {
        Require(reader.Read() && reader.TokenType is JsonTokenType.String or JsonTokenType.Null);
        return reader.GetString();
    }

    private static JsonElement[] NextArguments(ref Utf8JsonReader reader, JsonSerializerOptions options)
    {
        Require(reader.Read() && reader.TokenType == JsonTokenType.StartArray);
        // This converter rejects duplicate property names inside an argument.
        var strict = (JsonConverter<JsonElement>)options.GetConverter(typeof(JsonElement));
        var list = strict.Read(ref reader, typeof(JsonElement), options);
        Require(list.GetArrayLength() <= MaxArguments);
        var arguments = new JsonElement[list.GetArrayLength()];
        var index = 0;
        foreach (var argument in list.EnumerateArray())
            arguments[index++] = argument;
        return arguments;
    }

    private static void Require(bool isExpected)
    {
        if (!isExpected)
            throw new JsonException("A part of a call has the wrong type.");
    }
}
