namespace OrleansPbft.Core;

/// <content>Requests and clients: PBFT 4.1 and 4.2, rules C-3, C-5, C-6.</content>
internal sealed partial class Replica
{
    private readonly ReadAdmission _answersAgain;
    private long _idle; // microseconds in which the primary had requests to propose, and nothing to wait for
    private long _idleAtLastBatch;
    private Instant _idleCountedAt;
    private bool _idles; // whether it was idle at that time, and so since then
    private List<RequestId>? _forgotten; // requests that we have yet to tell our leader to drop
    private List<RequestId>? _putOff; // by the batches that are being executed

    /// <summary>Handles a request, from its client or from a backup that passed it on.</summary>
    /// <remarks>A request that was executed is answered from the cache, without a timer (LESSONS B19, B20). A new one is ordered if we are the
    /// primary; a backup puts it in line, to demand it of the primary. If there is no room, it is refused and gets no timer (B21).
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
            else AnswerAgain(answer, outbox);
            return;
        }

        if (!IsPrimary && _pending.OpenedBy(request.Id) is not null && !_state.IsYetToOpen(request.Id)) Forget(request.Id); // this copy can be demanded
        if (IsPrimary && _isActive && passedOnBy is { } backup) OnDemand(request, backup, outbox);
        else if (_pending.Contains(request.Id)) Ignore(IgnoreReason.AlreadyPending, default, outbox);
        else if (request.OpensSession && passedOnBy is { } peer) Ignore(IgnoreReason.TooSoon, peer, outbox);
        else if (!request.OpensSession || FindsPlace(request, outbox)) Take(request, outbox);
    }

    /// <summary>Answers from the cache. A short request can fetch a large result, so those are limited as reads are. Beyond that the client has to ask again.</summary>
    /// <remarks>Its first one in a period is always answered. It has no other way to that result, so others must not be able to keep it out.</remarks>
    private void AnswerAgain(Reply answer, Outbox outbox)
    {
        if (answer.Results.Length > ReadAdmission.OperationCost)
        {
            if (!_answersAgain.HasRoom(answer.Request.Client, _now) && _answersAgain.HasCharged(answer.Request.Client))
            {
                Ignore(IgnoreReason.TooSoon, default, outbox);
                return;
            }

            _answersAgain.Charge(answer.Request.Client, answer.Results.Length);
        }

        Answer(answer, outbox);
    }

    /// <summary>Begins to wait for a new request, if there is room.</summary>
    private void Take(Request request, Outbox outbox)
    {
        while (!_pending.Admits(request.Id, request.Envelope.Length))
        {
            var inTheWay = _pending.InTheWayOf(request.Id, request.Envelope.Length);
            RefuseBusy(inTheWay ?? request, outbox);
            if (inTheWay is null) return;
            Forget(inTheWay.Id);
        }

        var pending = _pending.Add(request, _now, openedBy: _state.IsYetToOpen(request.Id) ? _log.HighestOpen : null);
        if (!IsPrimary && pending.OpenedBy is null)
        {
            _pending.Line.Add(pending);
            return;
        }

        _pending.StartTimer(pending, _now, _idle);
        PassOn(request, outbox);
    }

    /// <summary>Has waiting requests ordered again that were put off (C-11). The primary did order them, so a backup does not blame it for their wait so far.</summary>
    private void AskAgain(List<RequestId> putOff, Outbox outbox)
    {
        for (var i = 0; i < putOff.Count; i++)
        {
            if (!IsPrimary) _pending.PutBack(putOff[^(i + 1)]); // from the last one on, so that they keep their order
            else if (_pending.Find(putOff[i]) is { } request) PassOn(request, outbox); // the leader has taken back only what came from its queue
        }
    }

    private void RefuseBusy(Request request, Outbox outbox)
    {
        outbox.Add(Effect.Report(ProtocolEventKind.RefusedBusy, _view, default, amount: _pending.Count));
        var retryHint = RetryHint.Encode(_options.BusyRetryAfter);
        Answer(Reply.To(request, _viewOfReplies, request.Id.Session, SequenceNumber.Zero, ReplyStatus.Busy, retryHint, _self), outbox);
    }

    /// <summary>Handles a request whose own timer expired. A primary that is busy with others is not blamed here, but once it has passed the request over (VC-10).</summary>
    private void OnOverdue(PendingRequest overdue, Outbox outbox)
    {
        if (IsSettled(overdue.Request, outbox)) return;

        // While a state is fetched, we do not see what is ordered. A faulty primary can cause that, so it is an excuse only once for each request.
        _pending.StartAgain(overdue, _now, isBlamed: !IsForBusyness(overdue) && !IsSilent && !IsWindowFull && (!IsTransferring || overdue.WasFetchedFor));
        outbox.Add(Effect.Report(
            ProtocolEventKind.RequestOverdue, _view, default, amount: _now.Microseconds - overdue.Arrived.Microseconds));

        PassOn(overdue.Request, outbox); // the network or the leader may have lost it
    }

    /// <summary>Answers waiting requests that no future batch will execute. The primary has refused them too, and is to blame for nothing.</summary>
    /// <remarks>A faulty client can cause this at any time: it ends its session while another of its requests is on the way from here to the primary.</remarks>
    private void AnswerSettled(Outbox outbox)
    {
        foreach (var pending in _pending.ToArray()) IsSettled(pending.Request, outbox);
    }

    /// <summary>Returns true when a waiting request was executed, or never will be. It is then removed, and its client is answered.</summary>
    /// <remarks>A client that was removed gets no answer. The primary no longer takes its requests, and is not to blame for that.</remarks>
    private bool IsSettled(Request waiting, Outbox outbox)
    {
        var answer = _state.Answer(waiting, _viewOfReplies, _self);
        var mayBeOpened = IsPrimary || !NamesNoSession(waiting.Id); // until then all replicas refuse it in the same batch
        if (answer is null && mayBeOpened && _state.Allows(waiting.Id.Client)) return false;
        Forget(waiting.Id);
        if (answer is not null) Answer(answer, outbox);
        return true;
    }

    /// <summary>Removes a waiting request, and has our leader drop it too. There it would waste its client's turns and the leader's room (C-6).</summary>
    private void Forget(RequestId id)
    {
        if (_pending.Remove(id) && IsPrimary && !IsLearner) (_forgotten ??= []).Add(id);
    }

    /// <summary>Returns true when a request named a session that was not open here when it came, and everything is executed that was proposed by then.</summary>
    /// <remarks>Until then the request shows that this backup may be stuck. It is never demanded, because the client may have made the session up.
    /// If we were only behind, the client asks again.</remarks>
    private bool NamesNoSession(RequestId id) => _pending.OpenedBy(id) <= LastExecuted;

    /// <summary>Returns true when a primary that is correct, but busy, may have let this request wait so long (ADR 0036).</summary>
    /// <remarks>Such a primary always has something proposed, and its proposals are executed.</remarks>
    private bool IsForBusyness(PendingRequest overdue) => _orderedAt > overdue.Started && !WasIdleFor(overdue);

    /// <summary>Returns true when the primary was idle for three quarters of the time that the request has waited.</summary>
    /// <remarks>A correct primary may wait for more requests as long as the last batch took (N-7). From here it then looks idle for two thirds of the
    /// time: a batch takes three messages one after another, and the next one comes with a fourth.</remarks>
    private bool WasIdleFor(PendingRequest pending) => 4 * (_idle - pending.IdleBefore) >= 3 * (_now.Microseconds - pending.Since.Microseconds);

    /// <summary>True while the primary could propose and has requests, but has not proposed anything.</summary>
    /// <remarks>Proposals that we do not vote for count too: our own clock may be wrong. A primary does not judge itself in this way: it would count the time in which it
    /// executes, and its requests wait for their turns behind any number of batches.</remarks>
    private bool IsPrimaryIdle =>
        _isActive && !IsPrimary && _pending.HasTimers && !IsWindowFull && _log.Find(LastExecuted.Next) is not ({ Proposal: not null } or { Candidate: not null });

    /// <summary>Counts the time since the last input. Nothing changed here meanwhile.</summary>
    /// <remarks>After each batch, a correct primary may wait for <see cref="ProtocolOptions.BatchDelayMax"/> while requests stream in. That time counts as two
    /// thirds idle, which is what a correct primary is otherwise. If it counted as busy, it would excuse three times as much.</remarks>
    private void CountIdleTime()
    {
        var excused = Math.Max(0, Earliest(_now, _orderedAt.Plus(_options.BatchDelayMax)).Microseconds - _idleCountedAt.Microseconds);
        if (_idles) _idle += _now.Microseconds - _idleCountedAt.Microseconds - (excused / 3);
        _idleCountedAt = _now;
    }

    /// <summary>Takes back the idle time before an executed batch, as far as its bytes explain it. A primary looks idle while its proposal is on the way (ADR 0038).</summary>
    private void ExcuseTransit(Batch batch)
    {
        var transit = BytesInFlight.TransitMax(batch.Encoding.Length, _options);
        _idle = _idleAtLastBatch = Math.Max(_idleAtLastBatch, _idle - (long)transit.TotalMicroseconds);
    }

    /// <summary>Passes a request on to the primary, or to our own leader. If no view is active, the next primary learns of it when its view begins.</summary>
    private void PassOn(Request request, Outbox outbox)
    {
        if (!_isActive) return;
        if (IsPrimary) outbox.Add(Effect.Order(request, _self));
        else if (_pending.OpenedBy(request.Id) is null) outbox.Add(Effect.Relay(_cluster.PrimaryOf(_view), request));
    }
}
