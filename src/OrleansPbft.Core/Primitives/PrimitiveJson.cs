using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Core;

/// <summary>Writes an id as a JSON string of 32 hexadecimal digits, also as the key of a dictionary.</summary>
internal abstract class IdJson<T>(Func<UInt128, T> create) : JsonConverter<T>
    where T : struct
{
    public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        ClientId.TryParse(reader.GetString(), out var id) ? create(id.Value) : throw new JsonException();

    public override T ReadAsPropertyName(
        ref Utf8JsonReader reader,
        Type typeToConvert,
        JsonSerializerOptions options
    ) => Read(ref reader, typeToConvert, options);

    public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
        writer.WriteStringValue($"{value}");

    public override void WriteAsPropertyName(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
        writer.WritePropertyName($"{value}");
}

internal sealed class ClientIdJson() : IdJson<ClientId>(static value => new(value));

internal sealed class ClusterIdJson() : IdJson<ClusterId>(static value => new(value));

/// <summary>Writes a <see cref="SequenceNumber"/> as a JSON number, or as the key of a dictionary.</summary>
internal sealed class SequenceNumberJson : JsonConverter<SequenceNumber>
{
    public override SequenceNumber Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        new(reader.GetInt64());

    public override void Write(Utf8JsonWriter writer, SequenceNumber value, JsonSerializerOptions options) =>
        writer.WriteNumberValue(value.Value);

    public override SequenceNumber ReadAsPropertyName(
        ref Utf8JsonReader reader,
        Type typeToConvert,
        JsonSerializerOptions options
    ) => new(JsonMetadataServices.Int64Converter.ReadAsPropertyName(ref reader, typeof(long), options));

    public override void WriteAsPropertyName(
        Utf8JsonWriter writer,
        SequenceNumber value,
        JsonSerializerOptions options
    ) => JsonMetadataServices.Int64Converter.WriteAsPropertyName(writer, value.Value, options);
}
