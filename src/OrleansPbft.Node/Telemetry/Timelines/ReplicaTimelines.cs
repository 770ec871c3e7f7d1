namespace OrleansPbft.Node;

/// <summary>
/// Keeps the <see cref="Timeline"/>s of one replica's recent slots, view changes and checkpoints. Spans, metrics and
/// diagrams are made from the timelines.
/// </summary>
/// <remarks>
/// The replica's loop writes the timelines, and the HTTP API reads copies. One lock guards all timelines, and is held
/// only briefly. All memory is allocated at the start. Inputs are authentic but may be lies, so each input is recorded
/// under its sender.
/// </remarks>
internal sealed class ReplicaTimelines
{
    public const int SlotsKept = 256;

    public const int ViewChangesKept = 32;

    public const int CheckpointsKept = 64;

    // If more requests than this wait, the arrival times of some are forgotten.
    private const int RequestsKept = 4096;

    // Results are compared by a hash of their first bytes. Hashing this many takes a few microseconds.
    private const int MaxHashedBytes = 4096;

    private readonly ClusterSize _cluster;
    private readonly int _checkpointInterval;
    private readonly TimeSpan _requestTimeout;
    private readonly ActivitySource _source;

    // Guarded by _gate, as are all fields below.
    private readonly TokenBucket _budget = TraceSampling.CreateLimiter();
    private readonly Lock _gate = new();
    private readonly TimelineRing<SlotTimeline> _slots;
    private readonly TimelineRing<ViewTimeline> _views;
    private readonly TimelineRing<CheckpointTimeline> _checkpoints;
    private readonly RequestArrivals? _requests;
    private long _view; // the replica's view when it last handled an input
    private long _executed;
    private long _reportedView; // the view in the replica's last event about a view change

    /// <summary>Allocates the timelines.</summary>
    /// <param name="forDiagrams">
    /// Whether to record messages and rates too. Otherwise there are only the times of phases, for spans and metrics.
    /// </param>
    public ReplicaTimelines(ReplicaId replica, ProtocolOptions options, bool forDiagrams)
    {
        Replica = replica;
        _cluster = options.Cluster;
        _checkpointInterval = options.CheckpointInterval;
        _requestTimeout = options.RequestTimeout;
        _source = PbftTelemetry.SourceOf(replica);
        var replicas = forDiagrams ? _cluster.Replicas : 0;
        _slots = new(SlotsKept, 1, () => new(replicas));
        _views = new(ViewChangesKept, 1, () => new(replicas));
        _checkpoints = new(CheckpointsKept, _checkpointInterval, () => new(replicas));
        if (!forDiagrams)
            return;
        _requests = new(RequestsKept);
        Rates = new(replica, _gate);
    }

    public ReplicaId Replica { get; }

    /// <summary>The replica's throughput and latencies; null if the timelines are not for diagrams.</summary>
    public ReplicaRates? Rates { get; }

    /// <summary>The view that the replica is in, or changes to.</summary>
    public long View
    {
        get
        {
            lock (_gate)
                return _view;
        }
    }

    /// <summary>Records an authenticated input that the replica is about to handle.</summary>
    public void OnArrived(in Arrival arrival, View view, SequenceNumber executed)
    {
        var kind = arrival.Input.Kind;
        if (kind != InputKind.PrePrepare && (_requests is null || !IsRecorded(kind)))
            return;
        var at = arrival.At.Microseconds;
        lock (_gate)
        {
            (_view, _executed) = (view.Number, Math.Max(_executed, executed.Value));
            if (kind == InputKind.Request)
            {
                _requests!.OnArrived(arrival.Input.Request.Id, arrival.Origin, at);
                return;
            }

            if (kind == InputKind.PrePrepare && !OnProposed(arrival.Input.PrePrepare, arrival.Trace, at))
                return;
            if (
                kind == InputKind.NewView
                && arrival.Input.NewView.Sender != _cluster.PrimaryOf(arrival.Input.NewView.View)
            )
                return;
            if (_requests is null)
                return;
            var (exchange, sender, about, content) = Find(arrival.Input);
            if (_cluster.Contains(sender) && (sender != Replica || kind == InputKind.PrePrepare))
                exchange?.Peers[sender.Index].OnArrived(at, about, content, arrival.Origin);
        }
    }

    /// <summary>Records a message that is being broadcast, or sent to one replica.</summary>
    public void OnSent(in Effect effect, Instant now)
    {
        if (_requests is null)
            return;
        var at = now.Microseconds;
        var message = effect.AsInput();
        if (!IsRecorded(message.Kind))
            return;
        lock (_gate)
        {
            if (message.Kind == InputKind.Request)
            {
                _requests.OnRelayed(message.Request.Id, effect.To.Index, at);
                return;
            }

            var (exchange, sender, about, content) = Find(message);
            // A replica sends SUSPECT to ask for a view change. A further SUSPECT renews that request or makes it
            // final, so it is not recorded as a retransmission.
            if (message.Kind == InputKind.Suspect && exchange?.Own.At > 0)
                return;
            if (effect.Kind == EffectKind.Broadcast || message.Kind == InputKind.Endorsement)
                exchange?.Own.OnSent(at, about, content);
            else if (sender == Replica || message.Kind == InputKind.PrePrepare)
                exchange?.Peers[effect.To.Index].OnResent(at);
        }
    }

    /// <summary>Records that the replica begins a draft's trial, for the slot that it will execute next.</summary>
    public void OnTrialStarted(SequenceNumber sequence, Digest draft, Instant now)
    {
        lock (_gate)
            _slots.At(sequence.Value, sequence.Value)?.Trial.OnStarted(draft, now.Microseconds);
    }

    /// <summary>Records the end of a trial. Returns its duration, or null if its start was not recorded.</summary>
    public TimeSpan? OnTrialEnded(SequenceNumber sequence, Instant now)
    {
        lock (_gate)
        {
            if (_slots.Find(sequence.Value)?.Trial is not { BeganAt: not 0, EndedAt: 0 } trial)
                return null;
            trial.EndedAt = now.Microseconds;
            Rates?.AddPhase(
                SlotPhase.IndexOf(ProtocolEventKind.Endorsed),
                trial.EndedAt,
                trial.EndedAt - trial.BeganAt
            );
            return now.Since(new(trial.BeganAt));
        }
    }

    /// <summary>Finds the replica's trial of a slot's batch; null if the replica has finished no such trial.</summary>
    public SlotPhase? FindTrial(SequenceNumber sequence)
    {
        lock (_gate)
        {
            return _slots.Find(sequence.Value) is { Trial: { IsOfOrderedDraft: true, EndedAt: not 0 } trial } slot
                ? slot.PhaseBetween(trial.BeganAt, trial.EndedAt)
                : null;
        }
    }

    /// <summary>Records the end of a phase of a slot.</summary>
    /// <param name="execution">When the slot was executed; default if it was not.</param>
    /// <param name="now">When the observer handled <paramref name="what"/>, which may be after the phase ended.</param>
    /// <returns>The phase; null if the slot was already executed, or is too old or too far ahead.</returns>
    public SlotPhase? OnPhaseEnded(in ProtocolEvent what, in (long Began, long Ended) execution, Instant now)
    {
        lock (_gate)
        {
            if (what.Kind == ProtocolEventKind.Executed)
                _executed = Math.Max(_executed, what.Sequence.Value);

            if (SlotAt(what.Sequence, isOwn: true) is not { ExecutedAt: 0 } slot)
                return null;
            var phase = slot.OnPhaseEnded(what, execution, now.Microseconds);
            if (phase.Began != 0)
                Rates?.AddPhase(SlotPhase.IndexOf(what.Kind), phase.Ended, phase.Ended - phase.Began);
            if (
                _requests is not null
                && what is { Kind: ProtocolEventKind.Executed, Batch: { Requests.IsEmpty: false } batch }
            )
                OnExecuted(slot, batch, now.Microseconds);
            return phase;
        }
    }

    /// <summary>Records replies, and whether a fault changed or withheld them.</summary>
    /// <returns>The reply phases of slots whose spans are recorded; null if there are none.</returns>
    public List<SlotPhase>? OnReplied(ReadOnlySpan<Reply> replies, ReplyFate fate, Instant now)
    {
        List<SlotPhase>? traced = null;
        lock (_gate)
        {
            foreach (var reply in replies)
            {
                if (_slots.Find(reply.Sequence.Value) is not { RepliedAt: 0 } slot)
                    continue;
                (slot.RepliedAt, slot.ReplyFate) = (now.Microseconds, fate);
                if (_requests is not null)
                    slot.ReplyHash = HashOf(reply);
                if (slot.Trace != default)
                    (traced ??= []).Add(slot.PhaseBetween(slot.ExecutedAt, slot.RepliedAt));
            }
        }

        return traced;
    }

    /// <summary>
    /// Records a stage of a view change: the replica has suspected its view's primary, given up the view, left the
    /// view, or entered the next view.
    /// </summary>
    /// <returns>A copy of the timeline of that view change.</returns>
    public ViewTimeline OnViewChanging(in ProtocolEvent what, Instant now)
    {
        var at = now.Microseconds;
        var isOfOldView = what.Kind is ProtocolEventKind.Suspected or ProtocolEventKind.ViewGivenUp;
        var key = what.View.Number + (isOfOldView ? 1 : 0);
        lock (_gate)
        {
            _view = Math.Max(_view, what.View.Number);
            // Use a throwaway timeline if the view is too old to have one in the ring.
            var change = _views.At(key, _view) ?? new ViewTimeline(0);
            change.Touch(at);
            switch (what.Kind)
            {
                case ProtocolEventKind.Suspected:
                    // The last suspicion counts, because earlier ones may have expired.
                    change.Suspicion = (what.View.Number, what.SuspicionCause, at);
                    break;
                case ProtocolEventKind.ViewGivenUp:
                    // This event has the final cause. The earlier suspicion may have changed or expired since it was
                    // reported.
                    var cause = what.SuspicionCause;
                    var since = change.Suspicion.At != 0 ? change.Suspicion.At : at;
                    change.Suspicion = cause == SuspicionCause.None ? default : (what.View.Number, cause, since);
                    break;
                case ProtocolEventKind.ViewChangeStarted:
                    // The replica may skip views to join peers that are further ahead. The cause is still its suspicion
                    // of the view that it left.
                    if (_views.Find(_reportedView + 1) is { Suspicion.At: not 0 } suspected)
                        change.Suspicion = suspected.Suspicion;
                    if (change.StartedAt == 0)
                        change.StartedAt = at;
                    break;
                case ProtocolEventKind.ViewEntered:
                    if (change.EnteredAt == 0)
                        change.EnteredAt = at;
                    break;
            }

            _reportedView = what.View.Number;
            return (ViewTimeline)change.Copy();
        }
    }

    public void OnCheckpointTaken(SequenceNumber sequence, Batch? batch, Instant now)
    {
        lock (_gate)
        {
            if (_checkpoints.At(sequence.Value, sequence.Value) is not { TakenAt: 0 } checkpoint)
                return;
            (checkpoint.TakenAt, checkpoint.DueAt) = (now.Microseconds, DueAtOf(batch, now));
            checkpoint.Touch(now.Microseconds);
        }
    }

    /// <summary>Records that a checkpoint became stable.</summary>
    /// <returns>
    /// When the replica took the checkpoint, and whether it was catching up; null if it has not taken it, or if the
    /// checkpoint was already stable.
    /// </returns>
    public (Instant Taken, bool IsLate)? OnCheckpointStable(in ProtocolEvent what, Instant now)
    {
        lock (_gate)
        {
            if (
                _checkpoints.At(what.Sequence.Value, Math.Max(_executed, what.Sequence.Value))
                is not { StableAt: 0 } checkpoint
            )
                return null;
            (checkpoint.StableAt, checkpoint.StableDigest) = (now.Microseconds, DigestStart.Of(what.Digest));
            checkpoint.Touch(now.Microseconds);
            return checkpoint.TakenAt == 0 ? null : (new(checkpoint.TakenAt), now.Microseconds > checkpoint.DueAt);
        }
    }

    /// <summary>Adds links to the traced slots that are not executed yet.</summary>
    public void AddLinksTo(List<ActivityLink> links, int maxLinks)
    {
        lock (_gate)
        {
            foreach (var slot in _slots.All)
            {
                if (links.Count >= maxLinks)
                    return;
                if (slot.Key > _executed && slot.Trace != default)
                    links.Add(new(slot.Trace));
            }
        }
    }

    /// <summary>Lists the slots, view changes and checkpoints that can be drawn, and when each began here.</summary>
    public void CollectTo(
        List<(long Key, long Began)> slots,
        List<(long Key, long Began)> views,
        List<(long Key, long Began)> checkpoints
    )
    {
        lock (_gate)
        {
            _slots.CollectTo(slots);
            _views.CollectTo(views);
            _checkpoints.CollectTo(checkpoints);
        }
    }

    /// <summary>Copies the timeline of a slot, with the arrival of its first request; null if there is none.</summary>
    public SlotTimeline? CopySlot(long sequence)
    {
        lock (_gate)
        {
            var copy = _slots.Copy(sequence);
            if (copy is { ExecutedAt: 0, Requests: > 0 })
                copy.First = FindRequest(copy.First.Id);
            return copy;
        }
    }

    /// <summary>Copies the timeline of the change to a view; null if there is none.</summary>
    public ViewTimeline? CopyView(long view)
    {
        lock (_gate)
            return _views.Copy(view);
    }

    /// <summary>Copies the timeline of a checkpoint; null if there is none.</summary>
    public CheckpointTimeline? CopyCheckpoint(long sequence)
    {
        lock (_gate)
            return _checkpoints.Copy(sequence);
    }

    /// <summary>Finds how a request reached this replica, if that is still remembered.</summary>
    public RequestArrival FindRequest(in RequestId id)
    {
        lock (_gate)
            return _requests?.Find(id) ?? default;
    }

    private static bool IsRecorded(InputKind kind) =>
        kind
            is InputKind.Vote
                or InputKind.Request
                or InputKind.Draft
                or InputKind.Endorsement
                or InputKind.PrePrepare
                or InputKind.Checkpoint
                or InputKind.Suspect
                or InputKind.ViewChange
                or InputKind.NewView;

    /// <summary>Gets the timeline of a slot, and begins one only if the replica has not executed that slot.</summary>
    /// <remarks>
    /// A restarted replica executes the slots in its journal again, and each view change repeats their votes. A timeline
    /// would show such a slot as a new request that never ends.
    /// </remarks>
    private SlotTimeline? SlotAt(SequenceNumber sequence, bool isOwn = false) =>
        sequence.Value <= _executed ? _slots.Find(sequence.Value) : _slots.At(sequence.Value, _executed, isOwn);

    /// <summary>
    /// Records a proposal. Returns false if the proposal is not from the primary of the current view, so that the
    /// primary of a later view cannot overwrite the timeline.
    /// </summary>
    private bool OnProposed(PrePrepare proposal, ActivityContext trace, long at)
    {
        if (proposal.View.Number != _view || proposal.Sender != _cluster.PrimaryOf(proposal.View))
            return false;
        if (SlotAt(proposal.Sequence, isOwn: true) is not { } slot)
            return false;
        if (slot.OnProposed(_view, trace, at) && trace.IsSampled() && _source.HasListeners() && _budget.TryTake(at))
            (slot.Trace, slot.TraceDueAt) = (trace, DueAtOf(proposal.Batch, new(at)));
        return true;
    }

    /// <summary>
    /// When the other replicas have either finished a batch that is here now, or have changed the view. A trial comes
    /// between the batch's time and its proposal.
    /// </summary>
    private long DueAtOf(Batch? batch, Instant now)
    {
        var proposed = batch?.Timestamp.Plus(batch.Outcome is null ? TimeSpan.Zero : TimeLimits.LongestJob) ?? now;
        return Instant.Min(proposed, now).Plus(_requestTimeout).Microseconds;
    }

    private void OnExecuted(SlotTimeline slot, Batch batch, long at)
    {
        slot.First = _requests!.Find(batch.Requests[0].Id);
        var operations = 0L;
        foreach (var request in batch.Requests)
        {
            operations += request.Operations.Length;
            var arrived = _requests.Find(request.Id).ArrivedAt;
            if (arrived != 0)
                Rates!.AddRequest(at, at - arrived);
        }

        Rates!.AddBatch(slot.Key, at, batch.Requests.Length, operations);
    }

    /// <summary>
    /// Finds where to record a message, with its sender, its view, and the first bytes of its digest or a hash of its
    /// content.
    /// </summary>
    private (MessageExchange? Exchange, ReplicaId Sender, long View, ulong Content) Find(in Input message)
    {
        switch (message.Kind)
        {
            case InputKind.Vote:
                var vote = message.Vote;
                if (SlotAt(vote.Sequence) is not { } slot || slot.IsOverBefore(vote.View.Number))
                    return default;
                return (
                    vote.Phase == VotePhase.Prepare ? slot.Prepares : slot.Commits,
                    vote.Sender,
                    vote.View.Number,
                    DigestStart.Of(vote.Digest)
                );
            case InputKind.PrePrepare:
                var proposal = message.PrePrepare;
                if (
                    SlotAt(proposal.Sequence, isOwn: true) is not { } proposed
                    || proposed.IsOverBefore(proposal.View.Number)
                )
                    return default;
                return (proposed.Proposals, proposal.Sender, proposal.View.Number, DigestStart.Of(proposal.Digest));
            case InputKind.Draft:
                // Only the current primary's draft counts, so that no other replica can overwrite the record.
                var draft = message.Draft;
                if (
                    draft.Sender != _cluster.PrimaryOf(draft.View)
                    || (draft.Sender != Replica && draft.View.Number != _view)
                    || SlotAt(draft.Sequence) is not { } drafted
                    || drafted.IsOverBefore(draft.View.Number)
                )
                    return default;
                drafted.Trial.View = draft.View.Number;
                return (drafted.Trial.Drafts, draft.Sender, draft.View.Number, DigestStart.Of(draft.Batch.Digest));
            case InputKind.Endorsement when _slots.Find(message.Endorsement.Sequence.Value) is { Trial: var trial }:
                var endorsement = message.Endorsement;
                return (trial.Endorsements, endorsement.Sender, trial.View, TrialTimeline.ContentOf(endorsement));
            case InputKind.Checkpoint when message.Checkpoint.Sequence.Value % _checkpointInterval == 0:
                return (
                    _checkpoints.At(message.Checkpoint.Sequence.Value, _executed)?.Checkpoints,
                    message.Checkpoint.Sender,
                    0,
                    DigestStart.Of(message.Checkpoint.Digest)
                );
            case InputKind.Suspect:
                return (_views.At(message.Suspect.View.Number + 1, _view)?.Suspects, message.Suspect.Sender, 0, 0);
            case InputKind.ViewChange:
                return (
                    _views.At(message.ViewChange.View.Number, _view)?.ViewChanges,
                    message.ViewChange.Sender,
                    0,
                    ContentOf(message.ViewChange)
                );
            case InputKind.NewView:
                return (_views.At(message.NewView.View.Number, _view)?.NewViews, message.NewView.Sender, 0, 0);
            default:
                return default;
        }
    }

    /// <summary>
    /// Hashes the content of a VIEW-CHANGE, to notice a replica that tells each peer something different. Hashes are
    /// comparable only within this process.
    /// </summary>
    private static ulong ContentOf(ViewChange viewChange)
    {
        var hash = new HashCode();
        hash.Add(viewChange.StableCheckpoint.Value);
        foreach (var entry in viewChange.Prepared)
            hash.Add(entry);
        hash.Add(viewChange.Prepared.Length);
        foreach (var entry in viewChange.PrePrepared)
            hash.Add(entry);
        return (uint)hash.ToHashCode() | (1UL << 32); // never 0, which means unknown
    }

    private static int HashOf(Reply reply)
    {
        var hash = new HashCode();
        hash.Add(reply.Status);
        hash.Add(reply.Results.Length);
        hash.AddBytes(reply.Results.Span[..Math.Min(reply.Results.Length, MaxHashedBytes)]);
        return hash.ToHashCode();
    }
}
