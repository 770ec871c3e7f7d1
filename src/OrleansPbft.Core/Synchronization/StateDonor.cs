namespace OrleansPbft.Core;

/// <summary>
/// Makes this replica a <em>donor</em>: sends chunks to peers that fetch the state, and tells the storage which old
/// snapshots it may free.
/// </summary>
/// <remarks>
/// A peer's request gives it a lease. The lease keeps the requested state, and the change sets that lead there from the
/// peer's own state. Each peer has at most one lease, which bounds what a faulty peer can make us keep.
/// </remarks>
internal sealed class StateDonor(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    /// <summary>How long a lease outlasts the last request.</summary>
    public static readonly TimeSpan LeaseTime = TimeSpan.FromMinutes(5);

    private readonly Lease?[] _leases = new Lease?[context.Options.Cluster.Replicas];

    // For each peer, the background job that reads its chunks, and its newest request that waits for that job to end.
    private readonly (Job<Chunks>? Job, FetchChunks? Next)[] _reading = new (Job<Chunks>?, FetchChunks?)[
        context.Options.Cluster.Replicas
    ];
    private (CheckpointId? Stored, Instant Until) _retained;

    /// <summary>
    /// The snapshots that code outside the replica is reading (<see cref="Replica.Lease"/>). A snapshot appears once
    /// for each lease.
    /// </summary>
    public List<StateSnapshot> LeasedByHost { get; } = [];

    private StateStore Store => state.Store;

    public void OnFetchChunks(FetchChunks fetch)
    {
        if (_reading[fetch.Sender.Index].Job is not null && !fetch.Ids.IsEmpty)
        {
            _reading[fetch.Sender.Index].Next = fetch;
            return;
        }

        var lease = _leases[fetch.Sender.Index] = Renew(_leases[fetch.Sender.Index], fetch);
        UpdateHistory();
        if (lease.State is null && !Replica.IsDiverged && LowWatermark > fetch.Sequence)
            Emit(Effect.Send(fetch.Sender, new StableCheckpoint(Replica.Stable, Self)));
        if (fetch.Ids.IsEmpty)
            return;
        if (fetch.Ids[0].Kind is ChunkKind.Index or ChunkKind.Range && lease.State is { } leased)
        {
            // Read in a background job, because the time is unbounded: in an old snapshot, the storage steps over every
            // row that was written since.
            var isVerified = lease.IsVerified && !state.IsLost;
            _reading[fetch.Sender.Index].Job = Context.StartJob(
                leased,
                rows =>
                    Answer(
                        fetch,
                        Collect(fetch, (id, offset, _) =>
                            lease.Read(id, offset, () => Load(id, leased, rows, isVerified))
                        )
                    ),
                fetch.Sender
            );
            return;
        }

        var chunks =
            Replica.IsDiverged ? []
            : fetch.Ids[0].Kind == ChunkKind.Header ? ReadHeaders(fetch, lease)
            : Collect(fetch, ReadChanges);
        Emit(Effect.Send(fetch.Sender, Answer(fetch, chunks)));
    }

    /// <summary>
    /// Ends all leases of peers, because they may refer to the state that was just replaced. The next poll frees that
    /// state.
    /// </summary>
    public void OnStateRestored()
    {
        Array.Clear(_leases);
        _retained = default;
    }

    /// <summary>Ends the lease of a peer that has signed a later checkpoint than the leased state.</summary>
    public void OnCheckpoint(Checkpoint checkpoint)
    {
        if (_leases[checkpoint.Sender.Index]?.Sequence < checkpoint.Sequence)
            _leases[checkpoint.Sender.Index] = null;
    }

    /// <summary>Sends what the jobs have read, and frees old states after each checkpoint and once a second.</summary>
    public override void Poll()
    {
        for (var peer = 0; peer < _reading.Length; peer++)
        {
            if (_reading[peer] is not ({ IsDone: true } job, var next))
                continue;
            _reading[peer] = default;
            if (!Replica.IsDiverged)
                Emit(Effect.Send(new(peer), job.Result));
            if (next is not null)
                OnFetchChunks(next);
        }

        Context.Jobs.RemoveAll(static job => job.IsDone);
        if (Replica.RunningJob is null && (Now >= _retained.Until || Store.Id != _retained.Stored))
            FreeOldStates();
    }

    private void FreeOldStates()
    {
        _retained = (Store.Id, Now.Plus(TimeSpan.FromSeconds(1)));
        for (var i = 0; i < _leases.Length; i++)
            _leases[i] = _leases[i]?.Until > Now ? _leases[i] : null;
        UpdateHistory();
        StateSnapshot?[] needed =
        [
            state.Checkpoint,
            Store.State,
            .. Replica.KeptStates,
            .. LeasedByHost,
            .. _leases.Select(static lease => lease?.State),
        ];
        Store.Storage.Retain([
            .. needed.OfType<StateSnapshot>().Select(static snapshot => snapshot.Rows),
            .. Context.Jobs.Select(static job => job.Rows),
        ]);
    }

    private void UpdateHistory() => Store.History.NeededAfter = _leases.Min(static lease => lease?.Since);

    private Lease Renew(Lease? old, FetchChunks fetch)
    {
        var lease = old?.Sequence == fetch.Sequence ? old : new(fetch.Sequence);
        (lease.Since, lease.Until) = (fetch.Since, Now.Plus(LeaseTime));
        if (Store.Id?.Sequence == fetch.Sequence && Store.Ranges is not null)
            (lease.State, lease.IsVerified) = (Store.State ?? Store.UnverifiedState, Store.State is not null);
        else if (lease.State is null)
            (lease.State, lease.IsVerified) = (Replica.FindSnapshot(fetch.Sequence), true);
        lease.State = Replica.IsDiverged ? null : lease.State;
        return lease;
    }

    private Chunks Answer(FetchChunks fetch, IEnumerable<Chunk> chunks)
    {
        var items = ImmutableArray.CreateBuilder<Chunk>();
        try
        {
            foreach (var chunk in chunks)
                items.Add(chunk);
        }
        catch (DamagedStateException)
        {
            // The storage has noted the damage. Send the chunks so far, and the peer asks other replicas for the rest.
        }

        return new(fetch.Sequence, items.ToImmutable(), Self);
    }

    /// <summary>Reads as many of the requested chunks as one answer holds.</summary>
    private IEnumerable<Chunk> Collect(FetchChunks fetch, ChunkReader read)
    {
        var room = Options.ChunkBytes;
        for (var i = 0; i < fetch.Ids.Length && room > 0; i++)
        {
            var offset = i == 0 ? fetch.Offset : 0;
            var bytes = read(fetch.Ids[i], offset, room);
            if (!bytes.IsEmpty)
                yield return new(fetch.Ids[i], bytes[..Math.Min(room, bytes.Length)], offset);
            room -= bytes.Length;
        }
    }

    /// <summary>
    /// Reads the requested header, and then the headers of earlier checkpoints, as far back as the peer needs and one
    /// answer holds.
    /// </summary>
    private IEnumerable<Chunk> ReadHeaders(FetchChunks fetch, Lease lease)
    {
        var (sequence, room) = (new SequenceNumber(fetch.Ids[0].Number), Chunks.MaxBytes);
        for (var i = 0; i < FetchChunks.MaxIds && (i == 0 || sequence > fetch.Since); i++)
        {
            var bytes =
                sequence == lease.State?.Sequence ? lease.State.Header.Encode()
                : sequence == Store.Id?.Sequence ? Store.Header.Encode()
                : Store.History.ReadHeader(sequence.Value);
            if ((room -= bytes.Length) < 0 || !StateHeader.TryRead(bytes, out var header))
                yield break;
            yield return new(ChunkId.Header(sequence), bytes);
            if (header.Previous.Sequence >= sequence)
                yield break;
            sequence = header.Previous.Sequence;
        }
    }

    /// <inheritdoc cref="ChunkReader"/>
    private ReadOnlyMemory<byte> ReadChanges(ChunkId id, int offset, int minBytes) =>
        id.Kind == ChunkKind.Changes ? Store.History.ReadChanges(id.Number, offset, minBytes) : default;

    private static byte[]? Load(ChunkId id, StateSnapshot leased, IRowReader reader, bool isVerified)
    {
        if (id == ChunkId.Index)
            return StateRange.EncodeIndex(leased.Ranges);
        if (
            id.Kind != ChunkKind.Range
            || id.Number >= leased.Ranges.Length
            || leased.Ranges[(int)id.Number] is not { Count: > 0 } range
        )
            return null;

        // The peer reports a replica as faulty if a key range from it does not match the certified digest. Our own data
        // may be wrong during a transfer or repair, so in that case verify the range before sending it.
        var rows = range.TryRead(reader);
        return rows is not null && (isVerified || range.Verify(rows) is not null) ? Row.EncodeAll(rows) : null;
    }

    /// <returns>
    /// A chunk's bytes from <paramref name="offset"/> on: all the rest, or at least <paramref name="minBytes"/>. Empty
    /// if this replica lacks the chunk.
    /// </returns>
    private delegate ReadOnlyMemory<byte> ChunkReader(ChunkId id, int offset, int minBytes);

    private sealed class Lease(SequenceNumber sequence)
    {
        private (ChunkId Id, byte[]? Bytes) _lastRead;

        public SequenceNumber Sequence => sequence;

        /// <inheritdoc cref="FetchChunks.Since"/>
        public SequenceNumber Since { get; set; }

        public Instant Until { get; set; }

        /// <summary>The leased state; null if this replica does not have it.</summary>
        public StateSnapshot? State { get; set; }

        public bool IsVerified { get; set; }

        /// <summary>
        /// Returns a chunk from an offset on, and caches the chunk for the peer's next request. Only the peer's
        /// background job may call this method.
        /// </summary>
        public ReadOnlyMemory<byte> Read(ChunkId id, int offset, Func<byte[]?> load)
        {
            if (_lastRead.Id != id || _lastRead.Bytes is null)
                _lastRead = (id, load());
            return _lastRead.Bytes?.Length > offset ? _lastRead.Bytes.AsMemory(offset) : default;
        }
    }
}
