using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>Sends peers the chunks that they ask for, and has the storage keep only the states that are read.</summary>
/// <remarks>A peer has at most one lease: on one state, and on the change sets that follow its own.</remarks>
internal sealed class StateDonor(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    /// <summary>How long a lease outlasts the last request.</summary>
    public static readonly TimeSpan LeaseTime = TimeSpan.FromMinutes(5);

    private readonly Quota<ReplicaId> _served = new(context.Options, 2 * StateTransfer.MaxRequests);

    // In answers. A range is read whole for its first piece.
    private readonly Quota<ReplicaId> _read = new(context.Options, 4 * StateTransfer.MaxRequests);
    private readonly Lease?[] _leases = new Lease?[context.Options.Cluster.Replicas];
    private (CheckpointId? Stored, Instant Until) _retained;

    /// <summary>The states that the host is reading, each as often as it has leased it.</summary>
    public List<StateSnapshot> LeasedByHost { get; } = [];

    private StateStore Store => state.Store;

    public void OnFetchChunks(FetchChunks fetch)
    {
        if (!_served.TryUse(fetch.Sender, Now))
        {
            Ignore(IgnoreReason.TooSoon, fetch.Sender);
            return;
        }

        var lease = _leases[fetch.Sender.Index] = Renew(_leases[fetch.Sender.Index], fetch);
        UpdateHistory();
        if (lease.State is null && !Replica.IsDiverged && LowWatermark > fetch.Sequence)
            Emit(Effect.Send(fetch.Sender, new StableCheckpoint(Replica.Stable, Self)));
        if (!fetch.Ids.IsEmpty)
            Emit(
                Effect.Send(
                    fetch.Sender,
                    new Chunks(fetch.Sequence, Replica.IsDiverged ? [] : Collect(fetch, lease), Self)
                )
            );
    }

    /// <summary>Ends the peers' leases, because they may be on the state that was just replaced, and frees that.</summary>
    public void OnStateRestored()
    {
        Array.Clear(_leases);
        _retained = default;
    }

    /// <summary>Ends the lease of a peer that has got beyond its state.</summary>
    public void OnCheckpoint(Checkpoint checkpoint)
    {
        if (_leases[checkpoint.Sender.Index]?.Sequence < checkpoint.Sequence)
            _leases[checkpoint.Sender.Index] = null;
    }

    /// <summary>Frees old states, after each checkpoint and once a second. It has no timer.</summary>
    public override void Poll()
    {
        if (Now < _retained.Until && Store.Id == _retained.Stored)
            return;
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
            .. _leases.Select(static one => one?.State),
        ];
        Store.Storage.Retain(needed.OfType<StateSnapshot>().Select(static one => one.Rows));
    }

    private void UpdateHistory() => Store.History.NeededAfter = _leases.Min(static one => one?.Since);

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

    private ImmutableArray<Chunk> Collect(FetchChunks fetch, Lease lease)
    {
        var items = ImmutableArray.CreateBuilder<Chunk>();
        var room = Options.ChunkBytes;
        try
        {
            if (fetch.Ids[0].Kind == ChunkKind.Header)
                return [.. ReadHeaders(fetch, lease)];
            for (var i = 0; i < fetch.Ids.Length && room > 0; i++)
            {
                var offset = i == 0 ? fetch.Offset : 0;
                var bytes = Read(fetch.Ids[i], offset, room, fetch.Sender, lease);
                if (!bytes.IsEmpty)
                    items.Add(new(fetch.Ids[i], bytes[..Math.Min(room, bytes.Length)], offset));
                room -= bytes.Length;
            }
        }
        catch (DamagedStateException)
        {
            // The storage has counted it. The peer asks the others for the rest.
        }

        return items.ToImmutable();
    }

    /// <summary>Reads a header, and as many of those before it as the peer needs and one answer holds.</summary>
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

    /// <returns>The bytes from the offset on, or at least so many of them. Empty if it does not have them.</returns>
    private ReadOnlyMemory<byte> Read(ChunkId id, int offset, int minBytes, ReplicaId peer, Lease lease)
    {
        if (id.Kind == ChunkKind.Changes)
            return Store.History.ReadChanges(id.Number, offset, minBytes);
        if (lease.LastRead.Id != id || lease.LastRead.Bytes is null)
            lease.LastRead = (
                id,
                lease.State is { } leased ? Load(id, leased, peer, lease.IsVerified && !state.IsLost) : null
            );
        return lease.LastRead.Bytes?.Length > offset ? lease.LastRead.Bytes.AsMemory(offset) : default;
    }

    private byte[]? Load(ChunkId id, StateSnapshot leased, ReplicaId peer, bool isVerified)
    {
        var range =
            id.Kind == ChunkKind.Range && id.Number < leased.Ranges.Length ? leased.Ranges[(int)id.Number] : null;
        var answers = (int)
            Math.Min((range?.Size ?? leased.Header.Index.Bytes) / Chunks.MaxBytes, StateTransfer.MaxRequests);
        if ((range is null && id != ChunkId.Index) || !_read.TryUse(peer, Now, answers))
            return null;
        if (range is null)
            return StateRange.EncodeIndex(leased.Ranges);
        // A wrong range gets its sender accused, so it hashes what it has reason to doubt.
        var rows = range.TryRead(leased.Rows);
        return rows is not null && (isVerified || range.Verify(rows) is not null) ? Row.EncodeAll(rows) : null;
    }

    private sealed class Lease(SequenceNumber sequence)
    {
        public SequenceNumber Sequence => sequence;

        /// <inheritdoc cref="FetchChunks.Since"/>
        public SequenceNumber Since { get; set; }

        public Instant Until { get; set; }

        /// <summary>Null if this replica does not have it.</summary>
        public StateSnapshot? State { get; set; }

        public bool IsVerified { get; set; }

        /// <summary>The chunk of which the peer probably wants more.</summary>
        public (ChunkId Id, byte[]? Bytes) LastRead { get; set; }
    }
}
