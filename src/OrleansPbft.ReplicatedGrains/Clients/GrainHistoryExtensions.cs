namespace OrleansPbft;

/// <summary>Reads and proves the histories of grains whose class has a <see cref="KeepHistoryAttribute"/>.</summary>
public static class GrainHistoryExtensions
{
    /// <summary>Reads a page of a grain's history. Its class must allow <see cref="GrainData.History"/>.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="query">The entries to read; null for the newest 50.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The page, on which at least f + 1 replicas agree.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read the history, or a part that it selects.</exception>
    /// <exception cref="PbftOperationException">The class keeps no history, the limit is out of range, or the selected entry is not kept.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<GrainHistoryPage> GetHistoryAsync<TGrain>(
        this IPbftClient client,
        GrainKey key,
        HistoryQuery? query = null,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        GrainFailure.RethrowAsync(
            new GrainClient(client).ReadHistoryAsync(
                PrivateGrainGuard.NameOf<TGrain>(client),
                key.Text,
                query ?? new(),
                cancellationToken
            ),
            new ClientGrainFactory(client).Reader
        );

    /// <summary>Gets a proof of one entry, which anybody can verify with the cluster file. The ledger keeps a copy.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="number">The <see cref="HistoryEntry.Number"/>.</param>
    /// <param name="parts">What the proof reveals besides the caller, the method and the time.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A receipt whose <see cref="VerifiedReceipt.History"/> contains the entry.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read the history, or one of the parts.</exception>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger, or the client is a tester.</exception>
    /// <exception cref="PbftOperationException">The entry does not exist, was erased, or has expired.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or issued no receipt. Retrying is safe.</exception>
    public static Task<Receipt> GetHistoryProofAsync<TGrain>(
        this IPbftClient client,
        GrainKey key,
        long number,
        HistoryParts parts,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        GrainFailure.RethrowAsync(
            HistoryProof.GetAsync(
                client,
                PrivateGrainGuard.NameOf<TGrain>(client),
                key.Text,
                number,
                parts,
                cancellationToken
            ),
            new ClientGrainFactory(client).Reader
        );

    /// <inheritdoc cref="GrainEvent.TryGet"/>
    /// <param name="published">The event in a history.</param>
    /// <param name="value">The deserialized event.</param>
    /// <param name="client">The client for the event's grain references; may be null if it contains none.</param>
    public static bool TryGet<T>(
        this HistoryEvent published,
        [NotNullWhen(true)] out T? value,
        IPbftClient? client = null
    )
    {
        ArgumentNullException.ThrowIfNull(published);
        return new GrainEvent(
            new(published.Position, Time: default, Key: "", published.Name, published.Data, published.Namespace)
            {
                Stored = published.Stored,
                Retired = published.Retired,
            },
            client is null ? RemoteGrainFactory.CreateReader(new NoReferences()) : new ClientGrainFactory(client).Reader
        ).TryGet(out value);
    }

    private sealed class NoReferences : IGrainReferenceFactory
    {
        public object CreateReference(Type contract, GrainPath grain) =>
            throw new CodecException("refers to a grain. Pass a client to TryGet, or read the event's Data.");
    }
}
