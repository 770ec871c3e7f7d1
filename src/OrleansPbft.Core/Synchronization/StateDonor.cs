using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>Sends peers the pages that they ask for, and keeps the states that are being read.</summary>
/// <remarks>A peer has at most one lease, so it costs no more disk than one copy of the state.</remarks>
internal sealed class StateDonor(ReplicaContext context, PageStore pages) : ReplicaComponent(context)
{
    /// <summary>How long a lease outlasts the last request. The peer may be verifying its own pages.</summary>
    private static readonly TimeSpan LeaseTime = TimeSpan.FromMinutes(5);

    private readonly Quota<ReplicaId> _served = new(context.Options, 2 * StateTransfer.MaxRequests);
    private readonly (StateSnapshot? State, Instant Until)[] _leases = new (StateSnapshot?, Instant)[
        context.Options.Cluster.Replicas
    ];

    /// <summary>The states that the host is reading, each as often as it has leased it.</summary>
    public List<StateSnapshot> LeasedByHost { get; } = [];

    /// <inheritdoc cref="IReplicaState.LeasedStates"/>
    public IEnumerable<StateSnapshot> Leased =>
        _leases
            .Where(one => one.Until > Now)
            .Select(static one => one.State)
            .OfType<StateSnapshot>()
            .Concat(LeasedByHost);

    public void OnFetchChunks(FetchChunks fetch)
    {
        if (!_served.TryUse(fetch.Sender, Now))
        {
            Ignore(IgnoreReason.TooSoon, fetch.Sender);
            return;
        }

        ref var lease = ref _leases[fetch.Sender.Index];
        var state =
            Replica.IsDiverged ? null
            : lease.State?.Sequence == fetch.Sequence && lease.Until > Now ? lease.State
            : Replica.FindSnapshot(fetch.Sequence);
        lease = (state, Now.Plus(LeaseTime));
        if (state is null && !Replica.IsDiverged && LowWatermark > fetch.Sequence)
            Emit(Effect.Send(fetch.Sender, new StableCheckpoint(Replica.Stable, Self)));

        // A page proves itself, so it is sent whichever state has it here.
        var items = ImmutableArray.CreateBuilder<Chunk>();
        for (var (i, bytes) = (0, 0); i < fetch.Ids.Length && bytes < Chunks.TargetBytes && !Replica.IsDiverged; i++)
        {
            if ((fetch.Ids[i].IsHeader ? state?.Header.Encode() : pages.Find(fetch.Ids[i])?.Bytes) is not { } chunk)
                continue;
            items.Add(new(fetch.Ids[i], chunk));
            bytes += chunk.Length;
        }

        Emit(Effect.Send(fetch.Sender, new Chunks(fetch.Sequence, items.ToImmutable(), Self)));
    }

    /// <summary>Ends the peers' leases, because they may be on the state that was just replaced.</summary>
    public void OnStateRestored() => Array.Clear(_leases);

    /// <summary>Ends the lease of a peer that has got beyond its state.</summary>
    public void OnCheckpoint(Checkpoint checkpoint)
    {
        if (_leases[checkpoint.Sender.Index].State?.Sequence < checkpoint.Sequence)
            _leases[checkpoint.Sender.Index] = default;
    }
}
