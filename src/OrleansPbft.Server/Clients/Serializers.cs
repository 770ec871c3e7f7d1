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

[RegisterConverter]
internal sealed class DocumentConverter
    : IConverter<ReplicaStatusDocument, DocumentSurrogate>,
        IConverter<FaultDocument, DocumentSurrogate>,
        IConverter<MessageLogDocument, DocumentSurrogate>,
        IConverter<TraceDocument, DocumentSurrogate>
{
    public DocumentSurrogate ConvertToSurrogate(in ReplicaStatusDocument value) =>
        new() { Json = JsonSerializer.SerializeToUtf8Bytes(value, StatusJson.Default.ReplicaStatusDocument) };

    public DocumentSurrogate ConvertToSurrogate(in FaultDocument value) =>
        new() { Json = JsonSerializer.SerializeToUtf8Bytes(value, FaultJson.Default.FaultDocument) };

    public DocumentSurrogate ConvertToSurrogate(in TraceDocument value) =>
        new() { Json = JsonSerializer.SerializeToUtf8Bytes(value, TraceJson.Default.TraceDocument) };

    public DocumentSurrogate ConvertToSurrogate(in MessageLogDocument value) =>
        new() { Json = JsonSerializer.SerializeToUtf8Bytes(value, StatusJson.Default.MessageLogDocument) };

    MessageLogDocument IConverter<MessageLogDocument, DocumentSurrogate>.ConvertFromSurrogate(
        in DocumentSurrogate surrogate
    ) => JsonSerializer.Deserialize(surrogate.Json, StatusJson.Default.MessageLogDocument)!;

    TraceDocument IConverter<TraceDocument, DocumentSurrogate>.ConvertFromSurrogate(in DocumentSurrogate surrogate) =>
        JsonSerializer.Deserialize(surrogate.Json, TraceJson.Default.TraceDocument)!;

    ReplicaStatusDocument IConverter<ReplicaStatusDocument, DocumentSurrogate>.ConvertFromSurrogate(
        in DocumentSurrogate surrogate
    ) => JsonSerializer.Deserialize(surrogate.Json, StatusJson.Default.ReplicaStatusDocument)!;

    FaultDocument IConverter<FaultDocument, DocumentSurrogate>.ConvertFromSurrogate(in DocumentSurrogate surrogate) =>
        JsonSerializer.Deserialize(surrogate.Json, FaultJson.Default.FaultDocument)!;
}

[RegisterCopier]
internal sealed class StatusCopier : ShallowCopier<ReplicaStatusDocument>;

[RegisterCopier]
internal sealed class TraceCopier : ShallowCopier<TraceDocument>;

[RegisterCopier]
internal sealed class MessageLogCopier : ShallowCopier<MessageLogDocument>;

[RegisterCopier]
internal sealed class FaultCopier : ShallowCopier<FaultDocument>;
