using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// Keeps a replica that has no journal from voting, until no vote can contradict one that it has forgotten (ADR 0014).
/// </summary>
/// <remarks>
/// Each journal is one incarnation, with a random number. A replica votes at once if its peers have heard of no other
/// incarnation of it. Otherwise it waits until the cluster is beyond everything that it could have voted on.
/// </remarks>
internal sealed class IncarnationTracker(ReplicaContext context) : ReplicaComponent(context)
{
    private readonly IncarnationReports _reports = new(context.Options.Cluster, context.Self);

    // The first incarnation heard of each peer, or 0.
    private readonly long[] _known = new long[context.Options.Cluster.Replicas];
    private IncarnationStage _stage;
    private long _own;

    /// <inheritdoc cref="IReplicaState.IsRecovering"/>
    public bool IsRecovering => _stage == IncarnationStage.Recovering;

    /// <summary>The number of this incarnation while it is recovering; otherwise 0.</summary>
    public long RecoveringIncarnation => IsRecovering ? _own : 0;

    /// <summary>Whether this replica may begin a new cluster together with others that have no journal.</summary>
    /// <remarks>
    /// The host sets it before the start. If it were always true, q empty disks would begin a second history.
    /// </remarks>
    public bool IsFounder { get; set; } = true;

    /// <summary>The last sequence number that a lost incarnation may have voted on. Null until that is known.</summary>
    public SequenceNumber? SilentUpTo { get; private set; }

    /// <inheritdoc cref="IReplicaState.IsPastOldVotes"/>
    public bool IsPastOldVotes => IsRecovering && LowWatermark >= SilentUpTo && !Replica.NeedsState;

    public override bool HasOpenWork => IsRecovering;

    /// <summary>The incarnations that this replica knows, with its own.</summary>
    private ImmutableArray<long> Incarnations => ImmutableArray.Create(_known).SetItem(Self.Index, _own);

    /// <summary>False if this replica does not know what a lost incarnation of it has heard.</summary>
    private bool MayVouch => _stage is IncarnationStage.Recovering or IncarnationStage.Original;

    /// <summary>Begins an incarnation. The host calls it once before the start, if the journal is empty.</summary>
    /// <param name="incarnation">
    /// A random number from 1 to <see cref="WireLimits.MaxNumber"/> that this replica never had.
    /// </param>
    public void Join(long incarnation)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(incarnation, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(incarnation, WireLimits.MaxNumber);
        (_own, _stage) = (incarnation, IncarnationStage.Recovering);
    }

    public void Recover(in JournalRecord record)
    {
        var saved = (KnownIncarnations)record.Subject!;
        if (saved.Known.Length != Cluster.Replicas)
        {
            throw new ArgumentException(
                $"The journal is of {saved.Known.Length} replicas, not of {Cluster.Replicas}.",
                nameof(record)
            );
        }

        (_own, _stage) = (saved.Own, saved.Stage);
        saved.Known.CopyTo(_known);
    }

    /// <summary>
    /// Asks the peers at once. In a new cluster all replicas are recovering, and wait for each other.
    /// </summary>
    public void Start()
    {
        if (!IsRecovering)
            return;
        Persist(); // first, so that no peer knows of an incarnation that we could forget
        Report(ProtocolEventKind.RecoveryStarted, Replica.LastExecuted);
        if (IsFounder && _reports.IsOriginal(Incarnations))
            CompleteRecovery(IncarnationStage.Original); // n = 1
        else
            Emit(Effect.Broadcast(Replica.Status));
    }

    /// <summary>
    /// Notes a peer's answer to this very incarnation. An older answer could be from before what was lost.
    /// </summary>
    public void OnStatus(Status answer)
    {
        if (!IsRecovering || answer.Echo != _own)
            return;
        _reports.Note(answer);
        if (answer.Incarnations.Length == Cluster.Replicas)
            Remember(answer.Sender, answer.Incarnations[answer.Sender.Index]);
        if (IsFounder && _reports.IsOriginal(Incarnations))
        {
            CompleteRecovery(IncarnationStage.Original);
        }
        else if (SilentUpTo is null && _reports.HighestExecuted is { } executed)
        {
            SilentUpTo = executed.Plus(Options.LogWindow);
            Report(ProtocolEventKind.RecoveryBounded, SilentUpTo.Value);
        }
    }

    /// <summary>Tells a recovering peer how far we are, and whether we know of another incarnation of it.</summary>
    public void Answer(Status peer)
    {
        if (peer.Incarnation != 0 && !Remember(peer.Sender, peer.Incarnation))
            SendAnswer(peer.Sender, peer.Incarnation);
    }

    /// <summary>Ends the recovery, in a view that no lost incarnation can have left.</summary>
    /// <remarks>A Byzantine replica could keep a lost incarnation's VIEW-CHANGE, and use it to deny later votes. That
    /// incarnation may also have given up the current view, and others may yet leave for that.</remarks>
    public override void Poll()
    {
        if (!IsPastOldVotes || !Replica.IsActive || _reports.HighestView is not { } highest || Replica.View < highest)
            return;
        if (Replica.WantedView == highest)
            Raise(new ReplicaEvent.ViewForfeited());
        else
            CompleteRecovery(IncarnationStage.Returned);
    }

    /// <summary>
    /// Keeps the first incarnation that we hear of a peer. Returns true if that made us answer all peers.
    /// </summary>
    /// <remarks>
    /// Once all incarnations are known a new cluster can begin, so the others should hear of it at once.
    /// </remarks>
    private bool Remember(ReplicaId peer, long incarnation)
    {
        if (_known[peer.Index] != 0 || incarnation == 0 || !MayVouch)
            return false;
        _known[peer.Index] = incarnation;
        Persist();
        if (!IsRecovering || Incarnations.Contains(0))
            return false;
        foreach (var other in Cluster.All.Without(Self))
            SendAnswer(other, _known[other.Index]);
        return true;
    }

    private void SendAnswer(ReplicaId peer, long incarnation)
    {
        var vouches = _known[peer.Index] == incarnation && MayVouch && (IsFounder || !IsRecovering);
        Emit(
            Effect.Send(
                peer,
                Replica.Status with
                {
                    Echo = incarnation,
                    Vouches = vouches,
                    Incarnations = vouches ? Incarnations : [],
                }
            )
        );
    }

    private void CompleteRecovery(IncarnationStage stage)
    {
        _stage = stage;
        Persist();
        Report(ProtocolEventKind.RecoveryCompleted, LowWatermark, amount: (long)stage);
        Raise(new ReplicaEvent.RecoveryCompleted());
    }

    private void Persist() =>
        Emit(
            Effect.Persist(
                JournalRecordKind.Incarnations,
                View.Initial,
                SequenceNumber.Zero,
                Digest.Zero,
                new KnownIncarnations(_own, _stage, [.. _known])
            )
        );
}
