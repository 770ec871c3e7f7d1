namespace OrleansPbft.Storage;

/// <summary>The metadata at the start of a backup file, which precedes the chunks of the state.</summary>
/// <param name="Cluster">The cluster file up to the epoch of the state; null for a local cluster, which has none.</param>
internal sealed record BackupHead(
    ClusterFileContent? Cluster,
    CertifiedState State,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] LocalClusterContent? Local = null
)
{
    /// <param name="votingKey">The key of the replica that has the certificate.</param>
    /// <param name="silo">Left out under the versions that older builds read.</param>
    public static BackupHead OfLocalCluster(
        Membership membership,
        ProtocolOptions options,
        Digest settings,
        CheckpointCertificate certificate,
        StateHeader header,
        KeyPair votingKey,
        LocalSilo silo
    )
    {
        var local = new LocalClusterContent(
            [.. membership.Replicas.Select(static key => key.ToString())],
            membership.Parameters.ToHex(),
            settings.ToHex(),
            options.FormatVersion,
            FormatVersions.BacksUpLocalSilo(options) ? silo : null
        );
        return new(
            Cluster: null,
            CertifiedState.Of(membership, local.ListNames(), certificate, header, votingKey),
            local
        );
    }
}

/// <summary>Describes a local cluster in a backup file. The keys and the parameters determine the cluster's id.</summary>
/// <param name="Replicas">The public keys of the replicas, in the order of their ids.</param>
/// <param name="Parameters">See <see cref="Membership.Parameters"/>.</param>
/// <param name="Settings">The <see cref="ReplicatedState.Configuration"/>, which the digest of the state covers.</param>
/// <param name="Silo">Null unless <see cref="FormatVersions.BacksUpLocalSilo"/>.</param>
internal sealed record LocalClusterContent(
    string[] Replicas,
    string Parameters,
    string Settings,
    int FormatVersion,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] LocalSilo? Silo = null
)
{
    public string[] ListNames() => [.. Replicas.Select(static (_, id) => $"replica-{id}")];

    /// <summary>Checks that a quorum of the replicas has signed a state.</summary>
    /// <param name="isCertified">False to accept a restored state, which nobody has signed.</param>
    /// <exception cref="InvalidDataException">The description is malformed or too new, or the signatures are wrong.</exception>
    public (ClusterId Cluster, CheckpointId Checkpoint) Verify(CertifiedState state, bool isCertified)
    {
        if (
            FormatVersions.FindUnsupported(new() { Cluster = new(1), FormatVersion = FormatVersion }) is { } unsupported
        )
            throw new InvalidDataException(unsupported);
        var keys = Array.ConvertAll(Replicas, static text =>
            PublicKey.TryParse(text, out var key) ? key : throw Malformed()
        );
        if (
            Membership.FindProblem(keys) is not null
            || !Digest.TryParse(Parameters, out var parameters)
            || !Digest.TryParse(Settings, out var settings)
            || Silo?.IsIntact() == false
        )
            throw Malformed();
        var membership = new Membership([.. keys], parameters);
        var checkpoint = state.Read(settings).Id;
        if (isCertified)
            state.Verify(membership, ListNames(), checkpoint);
        return (membership.Id, checkpoint);

        static InvalidDataException Malformed() => new("The description of the local cluster is malformed.");
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    AllowDuplicateProperties = false,
    UseStringEnumConverter = true
)]
[JsonSerializable(typeof(BackupHead))]
internal sealed partial class BackupJson : JsonSerializerContext;
