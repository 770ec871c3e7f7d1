namespace OrleansPbft.Core;

/// <content>Requests and clients: PBFT 4.1 and 4.2, rules C-3, C-5, C-6.</content>
internal sealed partial class Replica
{
    /// <summary>After this many expired timers of one request, the primary is suspected even if it serves the request's client (ADR 0015).</summary>
    private const int ExpiriesMax = 8;

    /// <summary>After this many expired timers of a client's oldest request, no turns are waited for. A faulty primary has ways to keep their count low (ADR 0031).</summary>
    private const int ExpiriesAsFirstMax = 32;

    private long _idle; // microseconds in which the primary had requests to propose, and nothing to wait for
    private Instant _idleCountedAt;
    private bool _idles; // whether it was idle at that time, and so since then
    private List<RequestId>? _forgotten; // requests that we have yet to tell our leader to drop
    private List<(RequestId, ReplicaId)>? _hurried; // requests that we have yet to tell our leader to propose next
    private readonly Quota<ReplicaId> _hurries;
    private bool _mayHaveDead; // our leader may have requests that can no longer be executed, and would waste their clients' turns
    private readonly Quota<View> _sweeps; // searches for those. They are costly, but only fast batches, which waste little time, use up the quota

    /// <summary>Handles a request, from its client or from a backup that passed it on.</summary>
    /// <remarks>A request that was executed is answered from the cache, without a timer (LESSONS B19, B20). A new one is ordered if we are the
    /// primary; a backup passes it on to the primary and starts a timer. If there is no room, it is refused and gets no timer (B21).
    /// A faulty replica can repeat whatever clients once sent. So what a replica passes on is not answered from the cache: that would take up the
    /// client's connection, and a client that lacks an answer asks all replicas itself.</remarks>
    private void OnRequest(Request request, ReplicaId? passedOnBy, Outbox outbox)
    {
        if (_diverged) return; // K-3: neither votes nor replies

        if (request.Id.Number < 1 || request.Operations.Length > _options.OperationsMax || request.OpensSession != request.Operations.IsEmpty)
        {
            Ignore(IgnoreReason.OutOfLimits, default, outbox);
            return;
        }

        if (_state.Answer(request, _viewOfReplies, _self) is { } answer)
        {
            if (passedOnBy is { } repeating) Ignore(IgnoreReason.Duplicate, repeating, outbox);
            else Answer(answer, outbox);
            return;
        }

        if (IsPrimary && request.OpensSession && passedOnBy is { } holder) _pending.NoteOnlyOpening(request.Id, holder);
        if (_pending.Contains(request.Id))
        {
            if (IsPrimary && passedOnBy is { } backup && _pending.NotePassedOn(request.Id, backup)) Hurry(request.Id, backup);
            Ignore(IgnoreReason.AlreadyPending, default, outbox);
            return;
        }

        if (request.OpensSession && passedOnBy is { } peer && !(IsPrimary && _openingsTaken.TryUse(peer, _now))) Ignore(IgnoreReason.TooSoon, peer, outbox);
        else if (request.OpensSession && !IsPrimary) LineUp(request, outbox);
        else Take(request, passedOnBy, outbox);
    }

    /// <summary>Begins to wait for a new request and passes it on, if there is room.</summary>
    private void Take(Request request, ReplicaId? passedOnBy, Outbox outbox)
    {
        // A primary never refuses what a correct backup waits for: the backup would blame it for that.
        var hasOwnRoom = IsPrimary && passedOnBy is { } waiting && _pending.HasRoomFor(waiting, request.Envelope.Length);
        while (!hasOwnRoom && !_pending.Admits(request.Id, request.Envelope.Length))
        {
            var inTheWay = _pending.InTheWayOf(request.Id, request.Envelope.Length);
            RefuseBusy(inTheWay ?? request, outbox);
            if (inTheWay is null) return;
            Forget(inTheWay.Id);
        }

        _pending.Add(request, _now, _idle, openedBy: _state.IsYetToOpen(request.Id) ? _log.HighestOpen : null, roomOf: hasOwnRoom ? passedOnBy : null);
        PassOn(request, outbox);
    }

    private void RefuseBusy(Request request, Outbox outbox)
    {
        outbox.Add(Effect.Report(ProtocolEventKind.RefusedBusy, _view, default, amount: _pending.Count));
        var retryHint = RetryHint.Encode(_options.BusyRetryAfter);
        Answer(Reply.To(request, _viewOfReplies, request.Id.Session, SequenceNumber.Zero, ReplyStatus.Busy, retryHint, _self), outbox);
    }

    /// <summary>Handles a request whose own timer expired. The progress of other clients does not restart that timer (C-5, LESSONS B49).</summary>
    private void OnOverdue(PendingRequest overdue, Outbox outbox)
    {
        if (IsSettled(overdue.Request, outbox)) return;

        // While a state is fetched, we do not see what is ordered. A faulty primary can cause that, so it is an excuse only once for each request.
        _pending.StartAgain(overdue, _now, isBlamed: !IsForBusyness(overdue) && !IsSilent && !IsWindowFull && (!IsTransferring || overdue.WasFetchedFor));
        outbox.Add(Effect.Report(
            ProtocolEventKind.RequestOverdue, _view, default, amount: _now.Microseconds - overdue.Arrived.Microseconds));

        // The network or the leader may have lost it. If not, the primary now gives it the client's next turn.
        if (IsPrimary || overdue.HurriedAt is not null || overdue.IsBlamed) PassOn(overdue.Request, outbox);
    }

    /// <summary>Answers waiting requests that no future batch will execute. The primary has refused them too, and is to blame for nothing.</summary>
    /// <remarks>A faulty client can cause this at any time: it ends its session while another of its requests is on the way from here to the primary.</remarks>
    private void AnswerSettled(Outbox outbox)
    {
        var waiting = new List<Request>(_pending.Count);
        _pending.CopyTo(waiting, _pending.Count);
        foreach (var request in waiting) IsSettled(request, outbox);
    }

    /// <summary>Returns true when a waiting request was executed, or never will be. It is then removed, and its client is answered.</summary>
    /// <remarks>A client that was removed gets no answer. The primary no longer takes its requests, and is not to blame for that.</remarks>
    private bool IsSettled(Request waiting, Outbox outbox)
    {
        var answer = _state.Answer(waiting, _viewOfReplies, _self) ?? RefuseUnawaited(waiting);
        var mayBeOpened = IsPrimary || !NamesNoSession(waiting.Id); // until then all replicas refuse it in the same batch
        if (answer is null && mayBeOpened && _state.Allows(waiting.Id.Client)) return false;
        Forget(waiting.Id);
        _pending.Serve(waiting.Id.Client, _now); // the client's other requests wait for their turn from now on
        if (answer is not null) Answer(answer, outbox);
        return true;
    }

    /// <summary>At the primary, refuses an opening that would find no room now, unless a backup waits for it. Many of them would take all their client's turns.</summary>
    private Reply? RefuseUnawaited(Request waiting) =>
        IsPrimary && waiting.OpensSession && !_pending.WasPassedOn(waiting.Id) && !_state.IsNew(waiting.Id) ? _state.RefuseOpening(waiting, _viewOfReplies, _self) : null;

    /// <summary>At the primary, returns true when a request was just refused because its session was not open yet, and must be ordered once more.</summary>
    /// <remarks>A backup that is a little ahead has seen the session open, and waits for another copy. We took that for the one that we had (C-9).</remarks>
    private bool CameTooEarly(Request executed) =>
        IsPrimary && !executed.OpensSession && _pending.WasPassedOn(executed.Id) && _state.IsNew(executed.Id) && _pending.KeepOnce(executed.Id);

    /// <summary>Removes a waiting request, and has our leader drop it too. There it would waste its client's turns (VC-10) and the leader's room (C-6).</summary>
    private void Forget(RequestId id)
    {
        if (_pending.Remove(id) && IsPrimary && !IsLearner) (_forgotten ??= []).Add(id);
    }

    /// <summary>Has our leader propose a request next, because a backup has passed it on again (C-9). The leader of a learner proposes nothing.</summary>
    private void Hurry(RequestId id, ReplicaId backup)
    {
        if (!IsLearner && _hurries.TryUse(backup, _now)) (_hurried ??= []).Add((id, backup));
    }

    /// <summary>Returns true when a request named a session that was not open here when it came, and everything is executed that was proposed by then.</summary>
    /// <remarks>Until then the request shows that this backup may be stuck. It is never passed on: the client may be faulty, and the primary would keep in
    /// our room what we have long dropped. If we were only behind, the client asks again.</remarks>
    private bool NamesNoSession(RequestId id) => _pending.OpenedBy(id) <= LastExecuted;

    /// <summary>Returns true when a primary that is correct, but busy, may have let this request wait so long (ADR 0015).</summary>
    /// <remarks>Such a primary gives every client its turns, always has something proposed, and its proposals are executed. A request may wait
    /// behind many others of its client. But the primary must not withhold a single request for ever. So after <see cref="ExpiriesMax"/> timers
    /// this is no excuse, once the request was hurried and has had its turn. Every backup may hurry one and an opening, and those get every second turn.</remarks>
    private bool IsForBusyness(PendingRequest overdue) =>
        overdue.Client.ServedAt > overdue.Started && _orderedAt > overdue.Started && !WasIdleFor(overdue)
        && overdue.ExpiriesAsFirst < ExpiriesAsFirstMax
        && (overdue.Expiries < ExpiriesMax || overdue.HurriedAt is not { } hurriedAt || overdue.Client.Turns - hurriedAt < (4 * _cluster.Replicas) + _options.Pipeline);

    /// <summary>Returns true when the primary was idle for three quarters of the time that the request has waited.</summary>
    /// <remarks>A correct primary may wait for more requests as long as the last batch took (N-7). From here it then looks idle for two thirds of the
    /// time: a batch takes three messages one after another, and the next one comes with a fourth.</remarks>
    private bool WasIdleFor(PendingRequest pending) => 4 * (_idle - pending.IdleBefore) >= 3 * (_now.Microseconds - pending.Since.Microseconds);

    /// <summary>True while the primary could propose and has requests, but has not proposed anything.</summary>
    /// <remarks>Proposals that we do not vote for count too: our own clock may be wrong.</remarks>
    private bool IsPrimaryIdle =>
        _isActive && _pending.Count > 0 && !IsWindowFull && _log.Find(LastExecuted.Next) is not ({ Proposal: not null } or { Candidate: not null });

    /// <summary>Counts the time since the last input. Nothing changed here meanwhile.</summary>
    /// <remarks>After each batch, a correct primary may wait for <see cref="ProtocolOptions.BatchDelayMax"/> while requests stream in. That time counts as two
    /// thirds idle, which is what a correct primary is otherwise. If it counted as busy, it would excuse three times as much.</remarks>
    private void CountIdleTime()
    {
        var excused = Math.Max(0, Earliest(_now, _orderedAt.Plus(_options.BatchDelayMax)).Microseconds - _idleCountedAt.Microseconds);
        if (_idles) _idle += _now.Microseconds - _idleCountedAt.Microseconds - (excused / 3);
        _idleCountedAt = _now;
    }

    /// <summary>Notes that requests were proposed, so their clients have had their turns. An old request that is proposed again serves nobody.</summary>
    /// <remarks>A request that opens a session serves nobody either, if its client waits for something else. Once that session has ended, nobody can
    /// tell an old opening from a new one. A request that waits here and will be refused does serve: otherwise its client's next one would inherit its wait.
    /// So does one that has just died, because the primary could not know that.</remarks>
    private void NoteServed(SequenceNumber sequence, Batch batch)
    {
        if (_pending.Count == 0) return;
        foreach (var request in batch.Requests)
        {
            var isNew = _state.IsNew(request.Id);
            if (!isNew) _mayHaveDead = true;
            var isTurn = request.OpensSession ? isNew && _pending.OnlyOpens(request.Id.Client) : isNew || _pending.Contains(request.Id) || _state.HasJustDied(request.Id);
            if (isTurn) _pending.Serve(request.Id.Client, _now, sequence);
        }
    }

    /// <summary>Passes a request on to the primary, or to our own leader. If no view is active, the next primary learns of it when its view begins.</summary>
    private void PassOn(Request request, Outbox outbox)
    {
        if (!_isActive) return;
        if (IsPrimary) outbox.Add(Effect.Order(request));
        else if (_pending.OpenedBy(request.Id) is null) outbox.Add(Effect.Relay(_cluster.PrimaryOf(_view), request));
    }
}
