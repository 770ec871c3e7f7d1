namespace OrleansPbft.Server;

/// <summary>
/// Sends requests to the replicas, for callers inside the silo or for one connection of an outside client. The grain
/// key is a session name that the caller chooses freely. Each silo has its own activation for a name.
/// </summary>
/// <remarks>
/// <see cref="ClientGrainProxy"/> wraps the grain in an <see cref="IPbftClient"/>. Several
/// callers can use the grain at the same time.
/// </remarks>
[Alias("OrleansPbft.IClientGrain")]
internal interface IClientGrain : IGrainWithStringKey
{
    /// <summary>Submits operations to be ordered and executed consecutively, with no other operation in between.</summary>
    /// <returns>The results on which f + 1 replicas agree.</returns>
    /// <exception cref="PbftException">No agreed result was obtained. The exception's subclass gives the reason.</exception>
    /// <exception cref="ArgumentException">There are no operations, too many, or they are too long.</exception>
    [Alias("Submit")]
    Task<InProcess<BundleAnswer>> Submit(InProcess<ClientCall> call);

    /// <summary>
    /// Executes read-only operations, which all see the same state of the service. They go through the three phases
    /// only if a quorum of replicas cannot answer them directly.
    /// </summary>
    /// <inheritdoc cref="Submit"/>
    [Alias("Query")]
    Task<InProcess<BundleAnswer>> Query(InProcess<ClientCall> call);

    /// <summary>
    /// Sends a long poll, and completes when the read is answered or after 10 s at most. The call must have exactly one
    /// operation.
    /// </summary>
    [Alias("Wait")]
    Task Wait(InProcess<ClientCall> call);

    /// <summary>Gets the text of the <see cref="Receipt"/> for a ledger index. The call has no operations.</summary>
    /// <exception cref="PbftException">There is no receipt. The exception's subclass gives the reason.</exception>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    [Alias("GetReceipt")]
    Task<string> GetReceipt(InProcess<ClientCall> call, long ledgerIndex);

    /// <summary>Sends a request that an outside client has signed, and collects the replies for that client's connection.</summary>
    [Alias("Relay")]
    Task Relay(InProcess<RelayedRequest> request);

    /// <summary>Deactivates the grain, because its connection has ended.</summary>
    [OneWay]
    [Alias("Close")]
    Task Close();
}

/// <summary>The operations that a caller submits to a client grain.</summary>
/// <param name="Service">
/// The name of the replicated service that executes the operations, such as KeyValueStore; null for the first service
/// in the cluster's configuration.
/// </param>
/// <param name="Operations">
/// At most <c>MaxOperationsPerRequest</c> operations, within <c>MaxRequestBytes</c>. Do not change them afterwards.
/// </param>
/// <param name="Trace">The caller's trace context, which Orleans does not carry; default for none.</param>
/// <param name="SiloKey">
/// The silo's persistent client key, to sign the request with; null to use the activation's own key.
/// </param>
internal sealed record ClientCall(
    string? Service,
    ImmutableArray<ReadOnlyMemory<byte>> Operations,
    ActivityContext Trace = default,
    KeyPair? SiloKey = null
)
{
    public CancellationToken Cancellation { get; init; }

    /// <summary>Set by the grain. The caller sees from this whether a call filter refused the call.</summary>
    public bool HasArrived { get; set; }
}

/// <summary>An authenticated request of an outside client, for one replica.</summary>
internal sealed record RelayedRequest(RelayedConnection Connection, ReplicaId To, Envelope Envelope);
