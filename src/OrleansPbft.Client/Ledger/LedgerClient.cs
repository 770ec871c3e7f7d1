namespace OrleansPbft;

/// <summary>
/// Reads a cluster's <em>ledger</em>: the Merkle log of ordered calls and their results. The replicas retain only the
/// newest entries, up to a size limit. At least f + 1 replicas agree on each answer.
/// </summary>
/// <remarks>
/// Every method can throw the exceptions of
/// <see cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>.
/// </remarks>
/// <example>
/// <code>
/// var ledger = new LedgerClient(client);
/// await foreach (var entry in ledger.GetKeyHistoryAsync("greeting"))
///     Console.WriteLine($"{entry.Time:u} {entry.Client} {entry.Call}");
/// </code>
/// </example>
public sealed class LedgerClient
{
    internal const string NoLedger =
        "This cluster keeps no ledger, so it issues no receipts. Set the option LedgerMiB when you create a cluster (see 'pbft docs receipts').";

    internal const int EntriesInRead = 64;

    private readonly IPbftClient _client;

    /// <summary>Creates a reader of the ledger.</summary>
    /// <param name="client">The client that signs the reads. Its permissions decide which calls are visible.</param>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    public LedgerClient(IPbftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        try
        {
            _client = client.For(ILedger.ServiceName);
        }
        catch (ArgumentException) // its advice is about services that can be chosen by name
        {
            throw new NotSupportedException(NoLedger);
        }
    }

    /// <summary>Lists the retained calls that changed a key of the key-value store, the newest first.</summary>
    /// <param name="key">The key.</param>
    /// <param name="before">The exclusive upper limit for the entries' indexes. By default there is no limit.</param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>The ledger entries, which are fetched page by page during the enumeration.</returns>
    /// <exception cref="PbftOperationException">
    /// The cluster has no key-value store, or the replicas dropped an entry while it was being read.
    /// </exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public async IAsyncEnumerable<LedgerEntry> GetKeyHistoryAsync(
        string key,
        long before = long.MaxValue,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        for (long? next = before; next is { } index; )
        {
            var answer = await AskAsync(new ReadHistory(key, index, EntriesInRead), cancellationToken);
            var page = ServiceJson.DecodeAnswer<HistoryPage>(answer.Span);
            foreach (
                var (at, (leaf, body)) in page.Indexes.Zip(await ReadEntriesAsync(page.Indexes, cancellationToken))
            )
                yield return LedgerEntry.Of(at, leaf, body);
            next = page.Next;
        }
    }

    /// <summary>Finds the call that a <see cref="HistoryEntry"/> or an <see cref="EventPosition"/> of this cluster comes from.</summary>
    /// <param name="sequence">The sequence number of the call's batch.</param>
    /// <param name="operation">The call's index in that batch.</param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>The <see cref="LedgerEntry.Index"/>; null if the replicas retain no such entry.</returns>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public async Task<long?> FindAsync(
        SequenceNumber sequence,
        int operation,
        CancellationToken cancellationToken = default
    ) =>
        JsonSerializer.Deserialize(
            (await AskAsync(new FindEntry(sequence.Value, operation), cancellationToken)).Span,
            LedgerJson.Default.NullableInt64
        );

    /// <summary>
    /// Erases the call and the result of a ledger entry at all replicas. Their hash remains in the ledger's Merkle
    /// tree, so every <see cref="Receipt"/> stays valid. Only the role authority of the entry's caller may erase, and
    /// the ledger records the erasure.
    /// </summary>
    /// <param name="index">The <see cref="LedgerEntry.Index"/> of the entry.</param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <returns>A task that completes when f + 1 replicas have confirmed the erasure.</returns>
    /// <exception cref="PbftOperationException">
    /// This client is not the role authority of the entry's caller, the entry does not exist, or it records an erasure
    /// or a change of rights.
    /// </exception>
    /// <exception cref="PbftException">No result was accepted. The derived type indicates the cause.</exception>
    public async Task EraseAsync(long index, CancellationToken cancellationToken = default) =>
        PbftOperationException.ThrowUnlessDone(
            (await _client.SubmitAsync([new EraseBody(index).Encode()], cancellationToken)).Results[0]
        );

    /// <summary>Distinguishes an erased body from one that this client may not read. A receipt omits both.</summary>
    internal async Task<bool> IsErasedAsync(long index, CancellationToken cancellationToken) =>
        EntryPart.Read(await AskAsync(new ReadEntry(index, 0), cancellationToken)).BodyBytes == 0;

    internal async Task<LedgerRange> GetRangeAsync(CancellationToken cancellationToken) =>
        ServiceJson.DecodeAnswer<LedgerRange>((await AskAsync(new ReadLedgerRange(), cancellationToken)).Span);

    /// <inheritdoc cref="ReadTiles"/>
    internal async Task<ReadOnlyMemory<byte>> ReadTilesAsync(ReadTiles tiles, CancellationToken cancellationToken)
    {
        var bytes = new ArrayBufferWriter<byte>();
        while (bytes.WrittenCount < tiles.Length)
        {
            var rest = tiles with
            {
                Offset = tiles.Offset + bytes.WrittenCount,
                Length = tiles.Length - bytes.WrittenCount,
            };
            bytes.Write((await AskAsync(rest, cancellationToken)).Span);
        }

        return bytes.WrittenMemory;
    }

    /// <summary>
    /// Reads the Merkle leaf and the complete body of each entry. A body is empty if it was erased, or if this client
    /// may not read it.
    /// </summary>
    internal async Task<List<(LedgerLeaf Leaf, ReadOnlyMemory<byte> Body)>> ReadEntriesAsync(
        long[] indexes,
        CancellationToken cancellationToken
    )
    {
        List<(LedgerLeaf, ReadOnlyMemory<byte>)> entries = [];
        while (entries.Count < indexes.Length)
        {
            var asked = indexes.Skip(entries.Count).Take(EntriesInRead);
            var outcome = await QueryAsync(
                [.. asked.Select(static index => new ReadOnlyMemory<byte>(new ReadEntry(index, 0).Encode()))],
                cancellationToken
            );
            foreach (
                var result in outcome.Results.TakeWhile(
                    static (candidate, i) => i == 0 || candidate.Status != ExecutionStatus.NotExecuted
                )
            )
            {
                var first = EntryPart.Read(PbftOperationException.ThrowUnlessDone(result));
                entries.Add((first.Leaf, await CompleteAsync(indexes[entries.Count], first, cancellationToken)));
            }
        }

        return entries;
    }

    private async Task<ReadOnlyMemory<byte>> CompleteAsync(
        long index,
        EntryPart part,
        CancellationToken cancellationToken
    )
    {
        var body = new ArrayBufferWriter<byte>();
        body.Write(part.Part.Span);
        while (body.WrittenCount < part.BodyBytes)
        {
            part = EntryPart.Read(await AskAsync(new ReadEntry(index, body.WrittenCount), cancellationToken));
            body.Write(part.Part.Span);
        }

        return part.BodyBytes > 0 ? body.WrittenMemory : default; // the body may have been erased between two parts
    }

    private async Task<ReadOnlyMemory<byte>> AskAsync(LedgerCommand command, CancellationToken cancellationToken) =>
        PbftOperationException.ThrowUnlessDone((await QueryAsync([command.Encode()], cancellationToken)).Results[0]);

    /// <summary>
    /// Sends a read, and repeats it once if its replies were lost. With grains, the replicas keep no results of entries
    /// that had to be ordered.
    /// </summary>
    private async Task<BundleAnswer> QueryAsync(ReadOnlyMemory<byte>[] operations, CancellationToken cancellationToken)
    {
        try
        {
            return await _client.QueryAsync(operations, cancellationToken);
        }
        catch (PbftResultDroppedException)
        {
            return await _client.QueryAsync(operations, cancellationToken);
        }
    }
}
