using System.Runtime.InteropServices;
using System.Text.Json.Serialization;

namespace OrleansPbft.Server;

/// <summary>Reads a <see cref="GrainCall"/> from a body, and refuses the nulls that the wire format ignores.</summary>
/// <remarks>A call whose id is null by mistake would run again at each retry.</remarks>
internal sealed class CallBodyJson : JsonConverter<GrainCall>
{
    public override GrainCall Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        var json = JsonElement.ParseValue(ref reader);
        var call = GrainCallJson.Parse(JsonMarshal.GetRawUtf8Value(json));
        if (call.Id is null && json.TryGetProperty("id"u8, out _))
            throw new JsonException("id is null. Send a value, or leave the property out.");
        return call.Skipped?.Any(static name => name is null) == true
            ? throw new JsonException("skipped contains null.")
            : call;
    }

    public override void Write(Utf8JsonWriter writer, GrainCall value, JsonSerializerOptions options) =>
        GrainCallJson.Write(writer, value);
}
