namespace OrleansPbft.Core;

/// <summary>
/// The ordering role of a replica as a state machine. It queues requests, forms batches, assigns sequence numbers and
/// proposes.
/// </summary>
/// <remarks>
/// <para>The leader is active only while its replica is the primary of an active view. Like the replica, it is
/// deterministic, synchronous and not thread-safe.</para>
/// <para>The leader's state may be lost at any time. The replica's <see cref="RequestPool"/> keeps each request until
/// it is executed, and hands it over again. The replica also checks the sequence number of each proposal
/// (<see cref="LeaderUpdater.TryAcceptProposals"/>), so a new leader cannot cause an equivocation.</para>
/// </remarks>
internal sealed class Leader(ReplicaId self, ProtocolOptions options)
{
    private readonly ProtocolOptions _options = options;
    private readonly RequestQueue _queue = new();
    private readonly HashSet<RequestId> _known = []; // in the queue, or proposed and not executed
    private readonly Queue<(PrePrepare Proposal, CongestionWindow.Mark Mark)> _outstanding = [];
    private readonly PipelineLoad _load = new(period: options.RequestTimeout / 20);
    private readonly SessionCounter _sessions = new(period: options.RequestTimeout / 20, options.MaxBatchSize);
    private CongestionWindow _window = new(options);
    private CongestionWindow? _lastWindow; // of this replica's last term, if that has ended as planned
    private DraftOrder _draftOrder = new();
    private EndorsedServices _services;
    private Batch? _draft; // the batch for _next while replicas try its calls; nothing else is proposed meanwhile
    private Instant _draftedAt;
    private SequenceNumber _lastSlow; // the last batch whose trial may have had a call of seconds
    private View _view;
    private Instant _viewBeganAt;
    private bool _leads;
    private bool _isResigning;
    private SequenceNumber _next;
    private SequenceNumber _lastProposed; // in this view
    private SequenceNumber _lastEndorsed; // the last proposal of this view that was a draft
    private SequenceNumber _highestPrepared;
    private SequenceNumber _lastExecuted;
    private SequenceNumber _stableCheckpoint;
    private SequenceNumber _requestedCheckpoint;
    private SequenceNumber _nullRequested;
    private SequenceNumber _defersUntil;
    private Instant _mayPadAt; // the earliest time for more empty batches towards a requested checkpoint
    private Instant _now;
    private long _wallOffset; // microseconds that the wall clock is ahead of _now

    // Set while the leader waits for a burst of requests to end. Began is the start of the wait. GrewAt is when the
    // burst last grew by RequestQueue.BatchCost requests, and Ready is how many requests were ready then.
    private (int Ready, Instant Began, Instant GrewAt)? _burst;
    private Instant _executedAt; // when a batch was last executed
    private TimeSpan _lastTook; // how long the last batch took, from its proposal to its execution
    private Instant _wakeAt = Instant.Never;

    /// <summary>How many requests wait to be proposed.</summary>
    public int Queued => _queue.Count;

    /// <summary>How many proposals this replica has not executed yet. An open draft counts as a proposal.</summary>
    public int Outstanding => _outstanding.Count + (_draft is null ? 0 : 1);

    /// <summary>Takes one input, and adds what must be done to <paramref name="output"/>, in order.</summary>
    public void Step(Instant now, in LeaderInput input, EffectBuffer output)
    {
        Take(now, input);
        Poll(now, output);
    }

    /// <summary>
    /// Handles an input without proposing, so that inputs that arrive together can share a batch. Call
    /// <see cref="Poll"/> after the last input.
    /// </summary>
    public void Take(Instant now, in LeaderInput input)
    {
        Advance(now);

        switch (input.Subject)
        {
            case Request request:
                OnOrder(request);
                break;
            case LeaderUpdate update:
                OnUpdate(update);
                break;
            case LeaderInput.Pause pause:
                _queue.Pause(pause.Client, pause.Until);
                break;
            case null when input.WallTime is { } wallTime:
                _wallOffset = wallTime.Microseconds - _now.Microseconds;
                break;
            case null: // a tick
                _wakeAt = Instant.Never;
                break;
        }
    }

    public void Poll(Instant now, EffectBuffer output)
    {
        Advance(now);

        if (_draft is { Outcome: not null } endorsed)
        {
            _draft = null;
            _draftOrder.OnEndorsed(endorsed, _services);
            if (_now.Since(_draftedAt) >= 2 * TimeLimits.TrialSlice)
                _lastSlow = _next;
            _lastEndorsed = _next;
            Propose(endorsed, output);
        }

        // The state's changes since the last checkpoint have reached their memory limit. So until the next checkpoint
        // (_defersUntil), execution would skip ("defer") every request. Fill the sequence numbers up to there with
        // empty batches. They ignore the pipeline limit, so the queued requests wait for one round of votes instead of
        // up to CheckpointInterval / Pipeline rounds.
        while (
            _leads
            && _draft is null
            && Queued > 0
            && _next <= _defersUntil
            && _next <= _stableCheckpoint.Plus(_options.LogWindow)
        )
            Propose(Encode([]), output);
        while (IsTimeToPropose(output))
        {
            var requests = TakeBatch(out var limit);
            if (limit != BatchLimit.None)
                output.Add(Effect.Report(ProtocolEventKind.BatchFull, _view, _next, amount: (long)limit));
            if (_services.Index is not null && requests.Any(_services.Includes))
                SendDraft(requests, output);
            else
                Propose(Encode(requests), output);
            Invariant.RequireAtMost(_outstanding.Count, _options.Pipeline, "the pipeline is within its limit");
        }

        Invariant.RequireAtMost(_queue.Count, _known.Count, "a request is queued at most once");
        _load.SetIdle(Outstanding == 0 && (_burst is null || _queue.Count == 0));
    }

    private void Advance(Instant now)
    {
        _now = Instant.Max(_now, now);
        _load.Advance(_now);
    }

    private void OnOrder(Request request)
    {
        // Drop the request if this replica is not the primary, or if the queue is far larger than the replica's pool
        // can be. That loses nothing, because the pool hands over each waiting request again.
        if (!_leads || _queue.Count >= 2L * _options.MaxPendingRequests)
            return;
        if (!_known.Add(request.Id))
            return; // queued or proposed already
        _queue.Add(request, _now);
        _sessions.Count(request.Id.Session, _now);
    }

    /// <summary>
    /// Applies the replica's view and progress. Executed proposals leave the pipeline, and a new view starts with an
    /// empty queue.
    /// </summary>
    private void OnUpdate(LeaderUpdate update)
    {
        if (update.View < _view)
            return;
        if (update.View != _view || update.IsPrimary != _leads)
        {
            // Within a view the next sequence number never goes back. Two proposals for one number would be an
            // equivocation.
            if (update.View != _view || update.NextSequence > _next)
                _next = update.NextSequence;
            if (update.View != _view)
                _lastProposed = _lastEndorsed = SequenceNumber.Zero;
            _view = update.View;
            _viewBeganAt = _now;
            if (_leads)
                _lastWindow = _isResigning ? _window : null;
            _leads = update.IsPrimary;
            _queue.Clear();
            _known.Clear();
            _outstanding.Clear();
            _window = _lastWindow?.Resume(_now) ?? new(_options);
            (_draft, _draftOrder) = (null, new());
            // A slow call ends its term, so the batch before this view is often such a one.
            _lastSlow = update.Services.Index is null ? SequenceNumber.Zero : new(Math.Max(0, _next.Value - 1));
            _burst = null;
            _lastTook = _options.MaxBatchDelay;
        }

        _lastExecuted = SequenceNumber.Max(_lastExecuted, update.LastExecuted);
        _highestPrepared = SequenceNumber.Max(_highestPrepared, update.HighestPrepared);
        _stableCheckpoint = SequenceNumber.Max(_stableCheckpoint, update.StableCheckpoint);
        _requestedCheckpoint = SequenceNumber.Max(_requestedCheckpoint, update.RequestedCheckpoint);
        _nullRequested = SequenceNumber.Max(_nullRequested, update.NullRequested);
        _defersUntil = SequenceNumber.Max(_defersUntil, update.DefersUntil);
        _services = update.Services;
        _isResigning = update.IsResigning;
        if (_leads && update.Draft is { } draft && draft.Sequence == _next)
        {
            // A new leader takes over its predecessor's draft, because backups try only one draft for each slot. The
            // replica sends the draft's requests again, and they must not enter a second batch.
            if (_draft is null)
            {
                List<RequestId> drafted = [.. draft.Batch.Requests.Select(static request => request.Id)];
                _queue.Drop(drafted, _known);
                _known.UnionWith(drafted);
                drafted.ForEach(_queue.AddInFlight);
            }

            _draft = draft.Batch;
        }

        if (update.Evicted is { } evicted)
            _queue.Drop(evicted, _known);
        Finish(update.Deferred);
    }

    /// <summary>
    /// Removes the executed proposals from the outstanding ones. Requests that execution has deferred, because a limit
    /// on work or memory was reached, go back into the queue.
    /// </summary>
    private void Finish(IReadOnlySet<RequestId>? deferred)
    {
        var before = _outstanding.Count;
        Stack<Request>? toRequeue = null;
        List<(ClientId Client, int Executed)>? toLimit = null;
        while (_outstanding.TryPeek(out var outstanding) && outstanding.Proposal.Sequence <= _lastExecuted)
        {
            _outstanding.Dequeue();
            _executedAt = _now;
            _lastTook = _now.Since(outstanding.Mark.ProposedAt);
            _window.Finish(outstanding.Mark, _now);
            foreach (var request in outstanding.Proposal.Batch.Requests)
            {
                _known.Remove(request.Id);
                _queue.Finish(request, until: _now.Plus(2 * _lastTook));
                if (deferred?.Contains(request.Id) == true)
                    (toRequeue ??= []).Push(request);
            }

            // No client is to blame if the changes since the last checkpoint have reached their limit.
            if (deferred is not null && outstanding.Proposal.Sequence > _defersUntil)
                (toLimit ??= []).AddRange(CountExecuted(outstanding.Proposal.Batch, deferred));
        }

        while (toRequeue is not null && toRequeue.TryPop(out var request))
        {
            if (_known.Add(request.Id))
                _queue.Requeue(request, _now);
        }

        toLimit?.ForEach(limited => _queue.Limit(limited.Client, limited.Executed));
        if (_outstanding.Count == before)
            return;
        _queue.ComputeShares(_now, areShared: _load.IsBusy);
        _queue.Expect();
    }

    /// <summary>Counts the executed requests of each client of which a batch has deferred any.</summary>
    private static IEnumerable<(ClientId Client, int Executed)> CountExecuted(
        Batch batch,
        IReadOnlySet<RequestId> deferred
    ) =>
        from request in batch.Requests
        group deferred.Contains(request.Id) by request.Id.Client into ofClient
        where ofClient.Contains(true)
        select (ofClient.Key, ofClient.Count(static isDeferred => !isDeferred));

    /// <summary>
    /// Decides whether to propose now (docs/internals/requests.md#adaptive-batching): when a batch is full, when
    /// nothing is in flight, or when the oldest request has waited as long as the last batch took, but at most
    /// <see cref="ProtocolOptions.MaxBatchDelay"/>. Right after a batch is executed, its clients usually ask again, so
    /// the leader waits briefly for them. While the requests of many sessions stream in, it waits for all of them.
    /// </summary>
    /// <remarks>
    /// Returns false while <see cref="ProtocolOptions.Pipeline"/> proposals are outstanding, while the congestion
    /// window is full, and beyond the log window, where backups would not vote.
    /// </remarks>
    private bool IsTimeToPropose(EffectBuffer output)
    {
        if (!_leads || _draft is not null || _outstanding.Count >= _options.Pipeline || _window.Room == 0)
            return false;
        if (_isResigning || _next > _stableCheckpoint.Plus(_options.LogWindow))
            return false;

        // A trial is charged when its batch is executed. Until then, the same organisation could get the next turn too.
        if (_lastExecuted < _lastSlow)
            return false;
        if (Queued == 0) // pad with empty batches
            return _next <= _nullRequested || (_next <= _requestedCheckpoint && IsDue(_mayPadAt, output));

        _queue.ComputeShares(_now, areShared: _load.IsBusy);
        if (_queue.Ready == 0 && _outstanding.Count == 0)
        {
            // All waiting requests belong to clients that are paused for using too much of the replica's time. If the
            // cluster stays idle, propose an empty batch: backups that see requests wait while nothing is executed would
            // suspect this primary.
            var idleSince = Instant.Max(_executedAt, _viewBeganAt);
            return IsDue(Instant.Min(_queue.PausedUntil, idleSince.Plus(_options.RequestTimeout / 4)), output);
        }

        // Every waiting client is paused or already has as many requests in flight as it may (RequestQueue.Share). No
        // timer is needed, because the replica sends an update when an outstanding batch is executed.
        if (_queue.Ready == 0)
            return false;
        if (_queue.Ready >= _options.MaxBatchSize || _queue.ReadyBytes >= _options.MaxBatchBytes)
            return true;
        // Replicas run a draft only once they have executed the batch before it. A draft that leaves when that batch is
        // prepared arrives with its COMMITs. An earlier draft would only wait there, without the requests of two
        // delays.
        if (_lastEndorsed > SequenceNumber.Max(_highestPrepared, _lastExecuted))
            return false;

        var since = _queue.ReadySince;
        var hold = _lastTook < _options.MaxBatchDelay ? _lastTook : _options.MaxBatchDelay;
        if (Math.Max(_queue.Ready, _queue.Expected) >= RequestQueue.BatchCost && _queue.Ready < _sessions.Size)
            return IsDue(BurstEnds(hold), output);
        if (_outstanding.Count == 0)
        {
            if (_queue.Ready >= _queue.Expected)
                return true;
            if (since == Instant.Never || since < _executedAt)
                since = _executedAt;
            else if (since >= _executedAt.Plus(2 * hold))
                return true; // no more requests are expected
        }
        else if (since == Instant.Never)
        {
            return false; // only clients above their share wait, and they get no extra batch in the pipeline
        }

        return IsDue(since.Plus(hold), output);
    }

    /// <summary>
    /// Returns when to stop waiting for a burst of requests: after <paramref name="hold"/> with fewer than
    /// <see cref="RequestQueue.BatchCost"/> new ones, and at the latest after
    /// <see cref="ProtocolOptions.MaxBatchDelay"/>.
    /// </summary>
    /// <remarks>
    /// Only requests within their client's <see cref="RequestQueue.Share"/> prolong the wait. Shares apply only while
    /// the pipeline is busy, so the wait counts as busy time. One client therefore cannot prolong the wait with more
    /// requests than its share.
    /// </remarks>
    private Instant BurstEnds(TimeSpan hold)
    {
        var burst = _burst ?? (_queue.Ready, _now, _now);
        if (_queue.Ready >= burst.Ready + RequestQueue.BatchCost)
            (burst.Ready, burst.GrewAt) = (_queue.Ready, _now);
        _burst = burst;
        // While batches are outstanding, a lull does not end the burst: their clients will send new requests once they
        // are answered.
        var pause = _outstanding.Count > 0 ? Instant.Never : Instant.Max(burst.GrewAt, _executedAt).Plus(hold);
        return Instant.Min(pause, burst.Began.Plus(_options.MaxBatchDelay));
    }

    private bool IsDue(Instant due, EffectBuffer output)
    {
        if (due <= _now)
            return true;
        if (due < _wakeAt)
        {
            _wakeAt = due;
            output.Add(Effect.WakeAt(due));
        }

        return false;
    }

    /// <summary>
    /// Proposes the next batch. The proposal is made durable first, then sent to every replica, our own
    /// included.
    /// </summary>
    private void Propose(Batch batch, EffectBuffer output)
    {
        Invariant.Require(_leads, "only the primary of an active view proposes");
        Invariant.RequireAbove(_next, _lastProposed, "no sequence number is proposed twice in a view");
        Invariant.RequireAtMost(_next, _stableCheckpoint.Plus(_options.LogWindow), "a proposal is in the window");

        var proposal = new PrePrepare(_view, _next, batch, self);
        Invariant.RequireAtMost(batch.Requests.Length, _options.MaxBatchSize, "a batch is within its limit");
        if (_next == _requestedCheckpoint)
            _mayPadAt = _now.Plus(_options.CheckpointRequestPause);
        (_lastProposed, _next) = (_next, _next.Next);
        _burst = null;
        _outstanding.Enqueue((proposal, _window.Add(batch.Encoding.Length, _now)));

        var (sequence, requests) = (proposal.Sequence, batch.Requests.Length);
        output.Add(Effect.Report(ProtocolEventKind.Proposed, _view, sequence, batch.Digest, self, requests, batch));
        // Persist before broadcasting. A primary that forgot a proposal in a crash would use its sequence number again
        // for another batch.
        output.Add(Effect.Persist(JournalRecordKind.PrePrepared, _view, sequence, batch.Digest, proposal));
        output.Add(Effect.Broadcast(proposal));
    }

    /// <summary>
    /// Asks the replicas, our own included, to run the grain calls of the next batch. The batch is proposed once a
    /// <see cref="LeaderUpdate"/> brings its endorsed outcome. A large draft goes only to our own replica, whose
    /// <see cref="EndorsementCollector"/> chooses the peers.
    /// </summary>
    private void SendDraft(ImmutableArray<Request> requests, EffectBuffer output)
    {
        (_draft, _draftedAt) = (Encode(_draftOrder.Sort(requests, _services)), _now);
        var draft = new Draft(_view, _next, _draft, self);
        var isLarge = _services.IsLarge(_draft, _options);
        output.Add(isLarge ? Effect.Send(self, draft) : Effect.Broadcast(draft));
    }

    // Take the timestamp from our own clock only. The log may hold any time that a faulty primary invented, and
    // backups would refuse a proposal that continued from there.
    private Batch Encode(ImmutableArray<Request> requests) =>
        BatchEncoding.Encode(new(Math.Clamp(_now.Microseconds + _wallOffset, 0, WireLimits.MaxTimestamp)), requests);

    private ImmutableArray<Request> TakeBatch(out BatchLimit limit)
    {
        var requests = ImmutableArray.CreateBuilder<Request>(Math.Min(_options.MaxBatchSize, _queue.Count));
        var (bytes, room) = (BatchEncoding.HeaderBytes, _window.Room);
        var (envelopeBytes, calls) = (0, 0);
        for (limit = BatchLimit.None; _queue.Peek() is { } request; requests.Add(_queue.Take()))
        {
            bytes += RequestQueue.BytesOf(request);
            calls += _services.Includes(request) ? request.Operations.Length : 0;
            var hasRoom = envelopeBytes < room;
            envelopeBytes += request.Envelope.Length;
            limit =
                requests.Count == 0 ? BatchLimit.None
                : requests.Count == _options.MaxBatchSize || calls > _options.MaxDraftCalls ? BatchLimit.Count
                : bytes > _options.MaxBatchBytes || (calls > 0 && envelopeBytes > _options.MaxDraftBytes)
                    ? BatchLimit.Bytes
                : hasRoom ? BatchLimit.None
                : BatchLimit.Window;
            if (limit != BatchLimit.None)
                break;
        }

        return requests.DrainToImmutable();
    }
}
