namespace OrleansPbft;

/// <summary>
/// Describes a cluster to a client: the replicas' public keys, the services and the request limits. This is the
/// validated form of the response to <c>GET /v1/cluster</c>.
/// </summary>
/// <remarks>
/// With <see cref="FetchAsync"/>, you trust one silo to name the replicas' keys. To trust no silo, get the cluster file
/// (<c>cluster.json</c>, the signed list of the cluster's epochs) through another channel, and read it with
/// <see cref="LoadAsync"/>. The right <see cref="Id"/> is not enough: a file can leave out later epochs, and retired
/// keys can sign false ones.
/// </remarks>
public sealed class ClusterInfo
{
    /// <summary>The HTTP path at which a silo describes its cluster.</summary>
    internal const string Path = "/v1/cluster";

    private readonly string[] _services;
    private string? _json; // cached, because anybody can ask a silo for it

    /// <param name="options">The cluster's options. Only those that concern clients are kept.</param>
    /// <param name="service">The comma-separated names of the services, in the cluster's order.</param>
    internal ClusterInfo(Membership membership, ProtocolOptions options, string service)
    {
        Membership = membership;
        Service = service;
        _services = service.Split(',');
        Options = new()
        {
            Cluster = membership.Cluster,
            SessionWindow = options.SessionWindow,
            MaxRequestBytes = options.MaxRequestBytes,
            MaxResultBytes = options.MaxResultBytes,
            MaxSessionReplyBytes = options.MaxSessionReplyBytes,
            MaxOperationsPerRequest = options.MaxOperationsPerRequest,
            MaxBatchSize = options.MaxBatchSize,
            MaxBatchBytes = Math.Max(options.MaxBatchBytes, options.MaxRequestBytes),
        };
    }

    /// <summary>Describes a cluster during one <see cref="Epoch"/>, from its agreed configuration.</summary>
    internal ClusterInfo(ClusterConfiguration configuration)
        : this(configuration.Membership, configuration.Options, configuration.AllServices) =>
        (Configuration, History) = (configuration, configuration.Epoch == 0 ? ClusterFile.Of(configuration) : null);

    /// <summary>Describes the last epoch of a cluster file.</summary>
    internal ClusterInfo(ClusterFile file)
        : this(file.Current) => History = file;

    internal Membership Membership { get; }

    /// <summary>Caches who of this epoch has signed recent checkpoints of the ledger, because receipts share those.</summary>
    internal GenerationalMap<Digest, ReplicaSet> CheckpointSigners { get; } = new(capacity: 64);

    /// <summary>The epoch's configuration; null for a local cluster, which has only one epoch.</summary>
    internal ClusterConfiguration? Configuration { get; }

    internal bool IsLocal => Configuration is null;

    /// <summary>The id of the cluster from which this one was recovered, if any.</summary>
    internal string? RecoveredFrom
    {
        get => field ?? Configuration?.Settings.GetValueOrDefault(Setting.RecoveredFrom);
        init;
    }

    /// <summary>True for the throwaway copy of a backup, which is no successor of any cluster.</summary>
    internal bool IsRehearsal { get; init; }

    /// <summary>
    /// All epochs up to this one. Null for a local cluster, and for an epoch that is only proposed. The founders'
    /// signatures are there only if this instance came from a cluster file.
    /// </summary>
    internal ClusterFile? History { get; }

    /// <summary>The verified certificates of all earlier epochs.</summary>
    internal ImmutableList<EpochCertificate> Certificates => History?.Certificates ?? [];

    /// <summary>
    /// True if the cluster keeps a ledger (<see cref="LedgerClient"/>), and so can prove an operation with a
    /// <see cref="Receipt"/>.
    /// </summary>
    public bool HasLedger => _services.Contains(ILedger.ServiceName);

    /// <summary>The cluster's id. It stays the same in all epochs.</summary>
    public ClusterId Id => Membership.ClusterId;

    /// <summary>The number of the described epoch, from 0. Each change of members, keys, options or code begins a new epoch.</summary>
    public long Epoch => Membership.Epoch;

    /// <summary>The number of replicas n, the number of tolerated faults f, and the quorum sizes.</summary>
    public ClusterSize Size => Membership.Cluster;

    /// <summary>The names in <see cref="Services"/>, separated by commas.</summary>
    internal string Service { get; }

    /// <summary>The names of the replicated services. A client addresses the first service by default.</summary>
    public IReadOnlyList<string> Services => _services;

    /// <summary>
    /// The limits on the size of a request and on the number of requests in flight. All other options in this object
    /// have default values, which may differ from the cluster's real values.
    /// </summary>
    internal ProtocolOptions Options { get; }

    /// <summary>Adds the service's index to each operation, so that the replicas can route the operation.</summary>
    internal ReadOnlyMemory<byte>[] Address(IReadOnlyList<ReadOnlyMemory<byte>> operations, int service) =>
        [.. operations.Select(operation => ServiceAddress.Add(operation, service, _services.Length))];

    /// <exception cref="ArgumentException">The cluster has no such service.</exception>
    internal int IndexOfService(string service) =>
        _services.Contains(service)
            ? Array.IndexOf(_services, service)
            : throw new ArgumentException(
                $"This cluster has no service '{service}', but {string.Join(" and ", _services)}. The setting Pbft:Service selects the services of a new cluster.",
                nameof(service)
            );

    /// <summary>
    /// Verifies the certificates of the following epochs, stops at the first invalid certificate, and returns the
    /// newest proven epoch.
    /// </summary>
    internal ClusterInfo Follow(EpochCertificate[] page) =>
        History is not null ? new(History.WithProven(page))
        : EpochCertificate.Verify(Configuration!, page) is [.., var newest] ? new(newest)
        : this;

    /// <summary>
    /// Returns the epoch in which a receipt was signed, given the certificates of all earlier epochs. Known epochs are
    /// never replaced, so retired keys cannot begin a branch, however long it is.
    /// </summary>
    /// <exception cref="InvalidDataException">The certificate of an unknown epoch is invalid.</exception>
    internal ClusterInfo GetEpoch(EpochCertificate[] certificates)
    {
        if (certificates.Length == Epoch)
            return this;
        var known = History ?? throw new InvalidDataException("The proof names epochs, but a local cluster has none.");
        return new(
            certificates.Length < Epoch
                ? known.UpTo(certificates.Length)
                : certificates[(int)Epoch..].Aggregate(known, static (file, certificate) => file.With(certificate))
        );
    }

    /// <summary>
    /// Requires that the signers of an earlier epoch include f + 1 voting keys of this epoch. One of those is correct,
    /// even if all retired keys are stolen.
    /// </summary>
    /// <exception cref="PbftRetiredKeysException">They include fewer.</exception>
    internal void RequireCurrentKeys(ClusterInfo signing, ReplicaSet signers)
    {
        if (signing.Epoch >= Epoch)
            return;
        var current = signers.ToIndexes().Count(i => Membership.Replicas.Contains(signing.Membership.Replicas[i]));
        if (current <= Size.MaxFaulty)
            throw new PbftRetiredKeysException(
                $"The proof was signed in epoch {signing.Epoch}. Only {current} of its signers' keys still vote in epoch {Epoch}, and {Size.MaxFaulty + 1} must. "
                    + "Ask for a new proof, or trust the retired keys if the proof is from your own archive: see 'pbft docs receipts'."
            );
    }

    /// <summary>Returns display names for replicas: the member's name, or "replica 2" in a local cluster.</summary>
    internal string[] NamesOf(ReplicaSet replicas) =>
        Array.ConvertAll(replicas.ToIndexes(), i => Configuration?.Members[i].Name ?? $"replica {i}");

    /// <summary>Creates the JSON document of <c>GET /v1/cluster</c>.</summary>
    internal ClusterDocument ToDocument() =>
        new(
            ClusterId: Id.ToString(),
            N: Size.Replicas,
            F: Size.MaxFaulty,
            Size.Quorum,
            Service,
            Options.SessionWindow,
            Options.MaxRequestBytes,
            Options.MaxOperationsPerRequest,
            Replicas:
            [
                .. Membership.Replicas.Select(static (key, id) => new ReplicaDocument(id, PublicKey: key.ToString())),
            ],
            Options.MaxResultBytes,
            Parameters: Membership.Parameters.ToHex(),
            Configuration: Configuration?.Settings,
            Founding: Epoch > 0 ? History?.Founding.Settings : null,
            Epochs: Epoch > 0 ? JsonElement.Parse(EpochCertificate.EncodePage([.. Certificates])) : null,
            IsLocal ? RecoveredFrom : null,
            IsRehearsal
        );

    /// <summary>Serializes this description in the format of <c>GET /v1/cluster</c>.</summary>
    /// <returns>JSON that <see cref="TryParse"/> and <see cref="LoadAsync"/> accept.</returns>
    public string ToJson() =>
        _json ??= JsonSerializer.Serialize(ToDocument(), ClusterDocumentJson.Default.ClusterDocument);

    /// <summary>Parses and validates a response to <c>GET /v1/cluster</c>.</summary>
    /// <param name="json">The JSON document in UTF-8.</param>
    /// <param name="cluster">The described cluster, or null on failure.</param>
    /// <param name="problem">The error message, or null on success.</param>
    /// <returns>True if the document is well formed and its id and keys follow from its founding document.</returns>
    public static bool TryParse(
        ReadOnlySpan<byte> json,
        [NotNullWhen(true)] out ClusterInfo? cluster,
        [NotNullWhen(false)] out string? problem
    )
    {
        try
        {
            var document = JsonSerializer.Deserialize(json, ClusterDocumentJson.Default.ClusterDocument)
                ?? throw new JsonException("The JSON value is null.");
            (cluster, problem) = (document.Configuration is null ? ReadLocal(document) : ReadEpoch(document), null);
            return true;
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidDataException)
        {
            (cluster, problem) = (null, invalid.Message);
            return false;
        }
    }

    /// <summary>
    /// Reads a cluster file, or a saved response to <c>GET /v1/cluster</c>. The replicas' keys in the file are pinned:
    /// a client accepts other keys only if certificates prove that a later epoch has those keys.
    /// </summary>
    /// <returns>The cluster as of the newest epoch in the file.</returns>
    /// <exception cref="InvalidDataException">The file does not describe a cluster, or fails verification.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read the file.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static Task<ClusterInfo> LoadAsync(string path, CancellationToken cancellationToken = default) =>
        Task.Run(() => ClusterFile.Read(path, Parse), cancellationToken);

    /// <summary>Asks a silo which cluster it serves.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The cluster as the silo describes it.</returns>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static async Task<ClusterInfo> FetchAsync(Uri endpoint, CancellationToken cancellationToken = default)
    {
        var json = await SiloHttp.GetPublicAsync(endpoint, Path, TextKind.Cluster.MaxBytes, cancellationToken);
        return TryParse(json, out var cluster, out var problem)
            ? cluster
            : throw SiloHttp.Failure($"The answer of {endpoint} to GET {Path} does not describe a cluster: {problem}");
    }

    private static ClusterInfo Parse(string json) =>
        !ClusterFile.IsResponse(json) ? new(ClusterFile.ParseTrustAnchor(json))
        : TryParse(Encoding.UTF8.GetBytes(json), out var cluster, out var problem) ? cluster
        : throw new InvalidDataException($"The file does not describe a cluster: {problem}");

    private static ClusterInfo ReadLocal(ClusterDocument document)
    {
        if (document.N != document.Replicas.Length)
            throw new InvalidDataException(
                $"The description states that n is {document.N}, but lists {document.Replicas.Length} replicas."
            );
        var keys = document.Replicas.Select(ReadKey).ToArray();
        if (Membership.FindProblem(keys) is { } problem)
            throw new InvalidDataException(problem);
        var parameters = Digest.Zero;
        if (document.Parameters is { } hex && !Digest.TryParse(hex, out parameters))
            throw new InvalidDataException("The parameters are not the 64 hexadecimal digits of a digest.");
        var membership = new Membership(ImmutableArray.Create(keys), parameters);
        RequireId(document, membership.Id, "keys and parameters belong");

        var options = new ProtocolOptions
        {
            Cluster = membership.Cluster,
            SessionWindow = document.SessionWindow,
            MaxRequestBytes = document.MaxRequestBytes,
            MaxResultBytes = document.MaxResultBytes,
            MaxOperationsPerRequest = document.MaxOperationsPerRequest,
            MaxBatchBytes = Math.Clamp(document.MaxRequestBytes, 1 << 20, 128 << 20),
            MaxPendingBytes = int.MaxValue, // the document lacks this limit, which only replicas apply
        };
        // It also lacks the size of the reply cache, which limits the requests in flight. So assume a small cache.
        options.MaxSessionReplyBytes = (int)Math.Min(256 << 20, 4L * options.MaxReplyResultBytes);
        return options.Problems() is { Count: > 0 } problems
            ? throw new InvalidDataException(string.Join(' ', problems))
            : new(membership, options, document.Service)
            {
                RecoveredFrom = document.RecoveredFrom,
                IsRehearsal = document.IsRehearsal,
            };
    }

    private static PublicKey ReadKey(ReplicaDocument? replica, int id) =>
        replica?.Id == id && PublicKey.TryParse(replica.PublicKey, out var key)
            ? key
            : throw new InvalidDataException(
                $"Replica {id} is missing, out of order, or its key is not 128 hexadecimal digits."
            );

    private static ClusterInfo ReadEpoch(ClusterDocument document)
    {
        var current = new ClusterConfiguration(ConfigurationChanges.Of(document.Configuration!));
        var founding = document.Founding is { } first ? new(ConfigurationChanges.Of(first)) : current;
        var certificates = document.Epochs is { } epochs
            ? EpochCertificate.DecodePage(JsonMarshal.GetRawUtf8Value(epochs))
            : [];
        var file = ClusterFile.Of(founding).WithProven(certificates);
        RequireId(document, file.Id, "founding belongs");
        return file.Certificates.Count == certificates.Length && file.Current.Digest == current.Digest
            ? new(file)
            : throw new InvalidDataException(
                "The keys do not follow from the founding document. Get the cluster's cluster.json from a source that you trust, and use that."
            );
    }

    private static void RequireId(ClusterDocument document, ClusterId actual, string subject)
    {
        if (actual.ToString() != document.ClusterId)
            throw new InvalidDataException(
                $"The document claims to describe the cluster {document.ClusterId}, but its {subject} to {actual}."
            );
    }
}
