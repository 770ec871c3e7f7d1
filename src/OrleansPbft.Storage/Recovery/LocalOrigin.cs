namespace OrleansPbft.Storage;

/// <summary>
/// Describes the backup from which a local cluster was restored. It is that cluster's counterpart of a founding
/// document, and stays in its journal directory (docs/reference/recovery.md#a-local-cluster).
/// </summary>
/// <param name="From">The id of the cluster that has made the backup.</param>
/// <param name="State">The first state, whose rows wait in a file until the silo's first start.</param>
/// <param name="FormatVersion">The version of that state.</param>
/// <param name="Parameters">The digest of the settings that the first start must have; null for any settings.</param>
/// <param name="Setup">Those settings and the limits; null if the backup does not record them.</param>
/// <param name="SiloKeys">The id of the silo's key, and then those of the keys whose call ids hold for that key.</param>
/// <param name="Rehearsal">Null unless the cluster is a throwaway copy.</param>
internal sealed record LocalOrigin(
    string From,
    CertifiedState State,
    int FormatVersion,
    string? Parameters,
    LocalSetup? Setup,
    string[] SiloKeys,
    RehearsedCluster? Rehearsal
)
{
    public const string FileName = "restored.json";

    /// <summary>While this file is in the journal directory, the silo runs no handler of the outbox.</summary>
    public const string OutboxHeldFile = "outbox-held";

    public const string OutboxAdvice =
        "The outbox is held, because the old cluster may have sent its requests already. End those that were carried out with 'pbft grains outbox end', and then run 'pbft grains outbox release'.";

    /// <summary>Reads the origin of the cluster in a journal directory; null if that cluster was not restored.</summary>
    /// <exception cref="JournalMismatchException">The file is malformed.</exception>
    public static LocalOrigin? Load(IJournalStorage directory)
    {
        if (directory.ReadText(FileName) is not { } json)
            return null;
        try
        {
            var origin = JsonSerializer.Deserialize(json, OriginJson.Default.LocalOrigin) ?? throw new JsonException();
            origin.State.Read();
            return origin.SiloKeys.All(static key => ClientId.TryParse(key, out _))
                ? origin
                : throw new JsonException();
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidDataException)
        {
            throw new JournalMismatchException(
                $"The file '{FileName}' in {directory.Name} is damaged. Put it back, or recover again. Nothing was changed."
            );
        }
    }

    public void Save(IJournalStorage directory) =>
        directory.WriteText(FileName, JsonSerializer.Serialize(this, OriginJson.Default.LocalOrigin));

    /// <summary>Computes the first checkpoint. Its digest covers settings that only the silo knows.</summary>
    public CheckpointId StartOf(ProtocolOptions options, ClusterId cluster)
    {
        var sequence = new SequenceNumber(State.Sequence).RoundUp(options.CheckpointInterval);
        return (State with { Sequence = sequence.Value }).Read(ReplicatedState.DigestOf(options, cluster)).Id;
    }
}

/// <summary>What a throwaway copy takes over from its cluster, so that the grains behave as they do there.</summary>
/// <param name="Members">The members' names, to which grains address outbox requests; null for a local cluster.</param>
/// <param name="Removals">The removals that the members have approved.</param>
internal sealed record RehearsedCluster(int Replicas, string[]? Members, string[] Removals);

[JsonSourceGenerationOptions(
    WriteIndented = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(LocalOrigin))]
internal sealed partial class OriginJson : JsonSerializerContext;
