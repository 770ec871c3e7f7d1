using System.Text.Json;
using Orleans.Serialization.Cloning;
using OrleansPbft.Admin;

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

/// <summary>Carries the outcome of a request or read to another process.</summary>
[GenerateSerializer]
[Alias("OrleansPbft.BundleOutcome")]
internal struct OutcomeSurrogate
{
    [Id(0)]
    public OperationStatus[] Statuses;

    [Id(1)]
    public ReadOnlyMemory<byte>[] Results;

    [Id(2)]
    public long View;

    [Id(3)]
    public long Sequence;

    [Id(4)]
    public ulong Replicas;

    [Id(5)]
    public AnswerPath Path;

    [Id(6)]
    public long?[] LedgerIndexes;
}

[RegisterConverter]
internal sealed class OutcomeConverter : IConverter<BundleOutcome, OutcomeSurrogate>
{
    public OutcomeSurrogate ConvertToSurrogate(in BundleOutcome value) =>
        new()
        {
            Statuses = [.. value.Results.Select(static result => result.Status)],
            Results = [.. value.Results.Select(static result => result.Data)],
            View = value.View.Number,
            Sequence = value.Sequence.Value,
            Replicas = value.Replicas.Bits,
            Path = value.Path,
            LedgerIndexes = [.. value.Results.Select(static result => result.LedgerIndex)],
        };

    public BundleOutcome ConvertFromSurrogate(in OutcomeSurrogate surrogate)
    {
        var (data, indexes) = (surrogate.Results, surrogate.LedgerIndexes);
        var results = surrogate.Statuses.Select(
            (status, i) => new OperationResult(status, data[i]) { LedgerIndex = indexes[i] }
        );
        return new([.. results], new(surrogate.View), new(surrogate.Sequence), new(surrogate.Replicas))
        {
            Path = surrogate.Path,
        };
    }
}

[RegisterCopier]
internal sealed class OutcomeCopier : ShallowCopier<BundleOutcome>;
