namespace OrleansPbft.Client;

/// <summary>
/// Reads and writes a <see cref="GrainCall"/> as strictly as <see cref="JsonSerializer"/> would. The arguments remain
/// raw JSON. Only their syntax is checked here. Their codecs reject other errors, such as a duplicate property.
/// </summary>
internal sealed class GrainCallJson : JsonConverter<GrainCall>
{
    /// <summary>Limits the memory of a decoded call, in which an argument may have taken only two bytes.</summary>
    private const int MaxArguments = 256;

    public override GrainCall Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        Parse(JsonMarshal.GetRawUtf8Value(JsonElement.ParseValue(ref reader)));

    public override void Write(Utf8JsonWriter writer, GrainCall value, JsonSerializerOptions options) =>
        Write(writer, value);

    /// <exception cref="JsonException">The bytes are not one call.</exception>
    public static GrainCall Parse(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json, new() { MaxDepth = ServiceJson.MaxDepth });
        try
        {
            var call = NextCall(ref reader, json);
            Require(!reader.Read());
            return call;
        }
        catch (InvalidOperationException problem)
        {
            throw new JsonException("A string in a call is not valid Unicode.", problem);
        }
    }

    private static GrainCall NextCall(ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
    {
        Require(reader.Read() && reader.TokenType == JsonTokenType.StartObject);
        string? grain = null,
            key = null,
            call = null,
            id = null;
        GrainArgument[]? args = null;
        GrainUser? user = null;
        string[]? skipped = null;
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
                args = NextArguments(ref reader, json);
            else if (skipped is null && reader.ValueTextEquals("skipped"u8))
                skipped = NextNames(ref reader);
            else if (!hasId && reader.ValueTextEquals("id"u8))
                (id, hasId) = (NextString(ref reader), true);
            else if (user is null && reader.ValueTextEquals("user"u8))
                user = NextUser(ref reader);
            else
                throw new JsonException("A name in a call is unknown, or there twice.");
        }

        return grain is null || key is null || call is null || args is null
            ? throw new JsonException("A call needs grain, key, call and args.")
            : new(grain, key, call, args, id, user) { Skipped = skipped };
    }

    public static void Write(Utf8JsonWriter writer, GrainCall value)
    {
        writer.WriteStartObject();
        writer.WriteString("grain"u8, value.Grain);
        writer.WriteString("key"u8, value.Key);
        writer.WriteString("call"u8, value.Call);
        WriteArguments(writer, value.Args);
        if (value.Skipped is not null)
        {
            writer.WritePropertyName("skipped"u8);
            JsonSerializer.Serialize(writer, value.Skipped, ServiceJson.Options);
        }

        if (value.Id is not null)
            writer.WriteString("id"u8, value.Id);
        if (value.User is not null)
        {
            writer.WritePropertyName("user"u8);
            JsonSerializer.Serialize(writer, value.User, ServiceJson.Options);
        }

        writer.WriteEndObject();
    }

    private static void WriteArguments(Utf8JsonWriter writer, GrainArgument[] arguments)
    {
        if (arguments is [{ Name: not null }, ..])
        {
            writer.WriteStartObject("args"u8);
            foreach (var (name, json) in arguments)
            {
                writer.WritePropertyName(name!);
                writer.WriteRawValue(json.Span, skipInputValidation: true);
            }

            writer.WriteEndObject();
        }
        else
        {
            writer.WriteStartArray("args"u8);
            foreach (var (_, json) in arguments)
                writer.WriteRawValue(json.Span, skipInputValidation: true);
            writer.WriteEndArray();
        }
    }

    private static string? NextString(ref Utf8JsonReader reader)
    {
        Require(reader.Read() && reader.TokenType is JsonTokenType.String or JsonTokenType.Null);
        return reader.GetString();
    }

    private static GrainUser NextUser(ref Utf8JsonReader reader)
    {
        Require(reader.Read() && reader.TokenType == JsonTokenType.StartObject);
        string? name = null;
        string[]? roles = null;
        while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
        {
            if (name is null && reader.ValueTextEquals("name"u8))
                Require((name = NextString(ref reader)) is not null);
            else if (roles is null && reader.ValueTextEquals("roles"u8))
                roles = NextNames(ref reader);
            else
                throw new JsonException("A name in a user is unknown, or there twice.");
        }

        return name is null || roles is null
            ? throw new JsonException("A user needs name and roles.")
            : new(name, roles);
    }

    private static string[] NextNames(ref Utf8JsonReader reader)
    {
        Require(reader.Read() && reader.TokenType == JsonTokenType.StartArray);
        List<string> names = [];
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            Require(reader.TokenType is JsonTokenType.String or JsonTokenType.Null);
            names.Add(reader.GetString()!); // a null equals no role and no member, so it is ignored
        }

        return [.. names];
    }

    private static GrainArgument[] NextArguments(ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
    {
        Require(reader.Read() && reader.TokenType is JsonTokenType.StartArray or JsonTokenType.StartObject);
        List<GrainArgument> arguments = [];
        while (reader.Read() && reader.TokenType is not (JsonTokenType.EndArray or JsonTokenType.EndObject))
        {
            Require(arguments.Count < MaxArguments);
            var name = reader.TokenType == JsonTokenType.PropertyName ? reader.GetString() : null;
            if (name is not null)
                reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            arguments.Add(new(name, json[start..(int)reader.BytesConsumed].ToArray()));
        }

        return [.. arguments];
    }

    private static void Require(bool isExpected)
    {
        if (!isExpected)
            throw new JsonException("A part of a call has the wrong type.");
    }
}
