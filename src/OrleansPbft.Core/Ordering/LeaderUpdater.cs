namespace OrleansPbft.Core;

/// <summary>Tells the replica's own <see cref="Leader"/> whether it leads, and what became of its proposals.</summary>
internal sealed class LeaderUpdater(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    private SequenceNumber _firstFree; // the leader proposes from here on

    // It cannot know what it proposed while its state was wrong, so it no longer leads that view.
    private View? _divergedIn;
    private LeaderUpdate? _sent;
    private List<RequestId>? _evicted;
    private HashSet<RequestId>? _deferred;

    private bool Leads =>
        IsPrimary && Replica.IsActive && !Replica.IsDiverged && _divergedIn != Replica.View && !Replica.HasEnded;

    /// <summary>
    /// Has the leader continue after what it proposed before a restart, so that no number is proposed twice.
    /// </summary>
    public void Start() => _firstFree = SequenceNumber.Max(Replica.HighestOpen, Replica.LastExecuted).Next;

    public void OnViewEntered() =>
        _firstFree = SequenceNumber.Max(Replica.LastNewView!.Decision.Last, LowWatermark).Next;

    public void OnStateDiverged() => _divergedIn = Replica.View;

    public void OnExecuted(ReplicaEvent.BatchExecuted executed)
    {
        if (!Leads)
            return;
        if (executed.Deferred.Count > 0)
            (_deferred ??= []).UnionWith(executed.Deferred);
        if (executed.Sequence >= _firstFree)
            return;

        // The leader did not propose this batch, so its requests may still be in the leader's queue.
        foreach (var request in executed.Batch.Requests)
        {
            if (!executed.Deferred.Contains(request.Id))
                OnEvicted(request.Id);
        }
    }

    public void OnEvicted(RequestId id)
    {
        if (Leads)
            (_evicted ??= []).Add(id);
    }

    /// <summary>Repeats the last update, in case the leader missed that it leads.</summary>
    public void OnStalled()
    {
        if (Leads)
            _sent = null;
    }

    public override void Poll()
    {
        var leads = Leads;
        var isKnown =
            _sent is { } sent
            && sent.View == Replica.View
            && sent.IsPrimary == leads
            && (!leads || (sent.LastExecuted == Replica.LastExecuted && sent.StableCheckpoint == LowWatermark));
        if (isKnown && _evicted is null)
            return;
        Invariant.Require(!(_sent?.View > Replica.View), "the leader is told of views in order");
        Invariant.Require(!leads || _firstFree > SequenceNumber.Zero, "the leader knows where to begin");
        _sent = new(Replica.View, leads, leads ? _firstFree : SequenceNumber.Zero, Replica.LastExecuted, LowWatermark)
        {
            Evicted = _evicted,
            Deferred = _deferred,
            RequestedCheckpoint = state.RequestedCheckpoint,
            DefersUntil = state.DefersUntil,
        };
        (_evicted, _deferred) = (null, null);
        Emit(Effect.InformLeader(_sent));
    }
}
