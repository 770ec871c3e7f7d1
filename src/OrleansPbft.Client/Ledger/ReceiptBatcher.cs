namespace OrleansPbft.Client;

/// <summary>Fetches the receipts of concurrent calls with one signed checkpoint and three reads. Thread-safe.</summary>
/// <remarks>
/// As in a group commit, callers that arrive during one round share the next round. Only the receipt of a tile's newest
/// entry is fetched from the replicas. The other entries' proofs differ from that proof only within that tile. A
/// command for many proofs could not be ordered, because its cost would depend on a cache.
/// </remarks>
internal sealed class ReceiptBatcher(IPbftClient client)
{
    private readonly LedgerClient _ledger = new(client);
    private readonly Lock _gate = new();
    private List<Waiter> _waiting = [];
    private bool _isRunning;

    /// <param name="index">Should come from an accepted reply, because a missing entry slows its neighbours down.</param>
    public Task<Receipt> GetAsync(long index, CancellationToken cancellationToken)
    {
        var waiter = new Waiter(index, Spans.CallersContext(), new(TaskCreationOptions.RunContinuationsAsynchronously));
        bool wasRunning;
        lock (_gate)
        {
            _waiting.Add(waiter);
            wasRunning = _isRunning;
            _isRunning = true;
        }

        // One reply ends many calls, whose continuations are in the thread pool's queue. A round that began at once
        // would serve only the first of them. Its failures go to the waiters.
        if (!wasRunning)
            ThreadPool.UnsafeQueueUserWorkItem(static batcher => _ = batcher.RunAsync(), this, preferLocal: false);
        return waiter.Receipt.Task.WaitAsync(cancellationToken);
    }

    private async Task RunAsync()
    {
        while (TakeWaiting() is [_, ..] round)
        {
            var tiles = round
                .OrderBy(static waiter => waiter.Index)
                .GroupBy(static waiter => waiter.Index / MerkleLog.TileWidth);
            await Task.WhenAll(tiles.Select(tile => ServeAsync([.. tile])));
        }
    }

    private List<Waiter> TakeWaiting()
    {
        lock (_gate)
        {
            var round = _waiting;
            _waiting = [];
            _isRunning = round.Count > 0;
            return round;
        }
    }

    private async Task ServeAsync(Waiter[] waiters)
    {
        // The shared reads belong to the trace of the first sampled caller.
        using var caller = Spans.Adopt(
            (Array.Find(waiters, static waiter => waiter.Trace.IsSampled()) ?? waiters[0]).Trace
        );
        try
        {
            var receipts = await CollectAsync(Array.ConvertAll(waiters, static waiter => waiter.Index));
            foreach (var (waiter, receipt) in waiters.Zip(receipts))
                waiter.Receipt.SetResult(receipt);
        }
        catch (PbftOperationException) when (waiters.Length > 1)
        {
            // The ledger may have dropped one entry, which must not fail its neighbours.
            await Task.WhenAll(waiters.Select(waiter => ServeAsync([waiter])));
        }
        catch (Exception failure)
        {
            foreach (var waiter in waiters)
                waiter.Receipt.SetException(failure);
        }
    }

    /// <param name="indexes">Of one tile, in ascending order.</param>
    private async Task<Receipt[]> CollectAsync(long[] indexes)
    {
        var signing = client.GetReceiptAsync(indexes[^1]);
        if (indexes.Length == 1)
            return [await signing];
        var width = (int)(indexes[^1] % MerkleLog.TileWidth) + 1;
        var first = indexes[^1] + 1 - width;
        var hashes = _ledger.ReadTilesAsync(
            new(Level: 0, first * Digest.Bytes, width * Digest.Bytes),
            CancellationToken.None
        );
        var entries = _ledger.ReadEntriesAsync(indexes[..^1], CancellationToken.None);
        await Task.WhenAll(signing, hashes, entries);

        var newest = await signing;
        var tile = new Tile(await hashes);
        var aboveTile = newest.Path[tile.GetInclusionProof(width - 1, width).Length..];
        return
        [
            .. indexes.Zip(await entries, (index, entry) =>
                new Receipt(
                    index,
                    entry.Leaf,
                    entry.Body,
                    [.. tile.GetInclusionProof(index - first, width), .. aboveTile],
                    newest.Checkpoint
                )
            ),
            newest,
        ];
    }

    private sealed record Waiter(long Index, ActivityContext Trace, TaskCompletionSource<Receipt> Receipt);

    /// <summary>The leaves of one tile, as a tree of their own.</summary>
    private sealed class Tile(ReadOnlyMemory<byte> hashes) : MerkleLog
    {
        protected override Digest ReadHash(int level, long index) =>
            new(hashes.Span.Slice((int)index * Digest.Bytes, Digest.Bytes));

        protected override void AppendHash(int level, in Digest hash) =>
            throw new NotSupportedException("A fetched tile is read-only.");
    }
}
