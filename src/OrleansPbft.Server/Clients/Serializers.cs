using System.Text.Json.Serialization.Metadata;
using Orleans.Serialization.Cloning;

namespace OrleansPbft.Server;

// Grains return types of the client library, which does not know Orleans. Within a process Orleans passes these objects
// on as they are. The surrogates here carry them to another process.

/// <summary>Carries a document as JSON.</summary>
[GenerateSerializer]
[Alias("OrleansPbft.JsonDocument")]
internal struct DocumentSurrogate
{
    [Id(0)]
    public byte[] Json;
}

internal abstract class DocumentConverter<T>(JsonTypeInfo<T> json) : IConverter<T, DocumentSurrogate>
{
    public DocumentSurrogate ConvertToSurrogate(in T value) =>
        new() { Json = JsonSerializer.SerializeToUtf8Bytes(value, json) };

    public T ConvertFromSurrogate(in DocumentSurrogate surrogate) => JsonSerializer.Deserialize(surrogate.Json, json)!;
}

[RegisterConverter]
internal sealed class StatusConverter()
    : DocumentConverter<ReplicaStatusDocument>(StatusJson.Default.ReplicaStatusDocument);

[RegisterConverter]
internal sealed class TraceConverter() : DocumentConverter<TraceDocument>(TraceJson.Default.TraceDocument);

[RegisterConverter]
internal sealed class MessageLogConverter()
    : DocumentConverter<MessageLogDocument>(StatusJson.Default.MessageLogDocument);

[RegisterConverter]
internal sealed class FaultConverter() : DocumentConverter<FaultDocument>(FaultJson.Default.FaultDocument);

[RegisterCopier]
internal sealed class StatusCopier : ShallowCopier<ReplicaStatusDocument>;

[RegisterCopier]
internal sealed class TraceCopier : ShallowCopier<TraceDocument>;

[RegisterCopier]
internal sealed class MessageLogCopier : ShallowCopier<MessageLogDocument>;

[RegisterCopier]
internal sealed class FaultCopier : ShallowCopier<FaultDocument>;
