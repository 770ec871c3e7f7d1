using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <content>Handles replies, and ends requests with an answer or an exception.</content>
public sealed partial class PbftClient
{
    // The longest time that the timer is set for. If nothing is due then, it is set again.
    private static readonly TimeSpan TimerMax = TimeSpan.FromDays(1);

    /// <summary>True if the client needs the reply to this request, or to this read.</summary>
    internal bool Wants(MessageKind kind, RequestId request)
    {
        lock (_gate)
        {
            return kind == MessageKind.ReadReply ? _reads.ContainsKey(request.Number) : _options.Observer is not null || FindSession(request) is not null;
        }
    }

    /// <summary>Reports a reply that does not prove its sender.</summary>
    internal void OnRejected(RequestId request, RejectReason reason) => _options.Observer?.OnRejected(request, reason);

    /// <summary>Handles a reply whose sender is proven.</summary>
    internal void OnOpened(in Input input)
    {
        if (input.Kind == InputKind.ReadReply && input.ReadReply.Client == Id)
        {
            OnReadReply(input.ReadReply);
        }
        else if (input.Kind == InputKind.Reply && input.Reply.Request.Client == Id && Wants(MessageKind.Reply, input.Reply.Request))
        {
            _options.Observer?.OnReply(input.Reply);
            var now = _clock.Now;
            lock (_gate)
            {
                if (FindSession(input.Reply.Request) is { } session) OnReply(now, session, input.Reply);
            }
        }
    }

    /// <summary>Sends unanswered requests again over a new connection, because earlier messages may be lost.</summary>
    internal void OnConnected(ReplicaSet replicas)
    {
        List<OpenRequest> inFlight = [];
        PendingRead[] reads;
        SessionInUse? opening;
        lock (_gate)
        {
            reads = [.. _reads.Values];
            opening = _session is { IsOpening: true } ? _session : null;
            ForEachSession(session => inFlight.AddRange(session.InFlight.Values));
        }

        // A request that was sent before may be executed already. Then f + 1 replicas must repeat their replies, so it goes to all replicas of this connection.
        // Others still have the request, and slow down clients that repeat themselves. A request that was not sent goes to its first destination.
        if (opening is not null) Send(opening, Reached(opening.WasSent, opening.To));
        foreach (var pending in inFlight) Send(pending, Reached(pending.WasSent, pending.To));
        foreach (var pending in reads) Send(pending, replicas);

        ReplicaSet Reached(bool wasSent, ReplicaSet to) => wasSent ? replicas : new(replicas.Bits & to.Bits);
    }

    /// <summary>Sends unanswered requests to all replicas if the primary is among those that cannot be reached (C-8).</summary>
    internal void OnLost() => Drive((machine, now) => machine.OnLost(now, _mailbox.Lost, _effects));

    /// <summary>Remembers an exception in handling a message, so that a time-out can name it as the cause.</summary>
    internal void OnFailed(Exception failure)
    {
        lock (_gate) _lastFailure = (failure, _clock.Now);
    }

    /// <summary>Fails all requests, because the cluster does not serve this client.</summary>
    internal void OnNotListed()
    {
        lock (_gate)
        {
            FailAll(pending => new PbftNotListedException(Id, pending.WasSent));
            EndReads(() => new PbftNotListedException(Id, mayHaveExecuted: false));
        }
    }

    /// <summary>Fails all requests, because the transport will not connect again.</summary>
    internal void OnClosed()
    {
        lock (_gate)
        {
            FailAll(pending => new PbftConnectionException(_transport.Problem ?? "The connection was closed.", pending.WasSent));
            EndReads(cause: null); // they are then ordered, which fails with the same exception
        }
    }

    /// <summary>Sends overdue requests again, and gives up those whose time is over.</summary>
    private void OnTimer()
    {
        lock (_gate) _armedAt = Instant.Never;
        Drive((machine, now) => machine.Tick(now, _effects), isTick: true);
    }

    /// <summary>Tells all sessions something, and sends again what they say.</summary>
    private void Drive(Action<ClientSession, Instant> tell, bool isTick = false)
    {
        var now = _clock.Now;
        List<(OpenRequest Request, ReplicaSet To)>? again = null;
        List<PendingRead>? askAgain = null;
        (SessionInUse Session, ReplicaSet To)? openAgain = null;
        lock (_gate)
        {
            if (_isDisposed) return;
            ForEachSession(session =>
            {
                tell(session.Machine, now);
                foreach (var effect in _effects)
                {
                    if (effect.Kind == ClientEffectKind.WakeAt) ArmBy(effect.At, now);
                    else if (effect.Kind != ClientEffectKind.Send) continue;
                    else if (session.IsOpening) openAgain = (session, session.To = effect.To);
                    else if (session.InFlight.TryGetValue(effect.Number, out var request)) (again ??= []).Add((request, request.To = effect.To));
                }

                _effects.Clear();
            });
            if (isTick)
            {
                GiveUpOverdue(now);
                askAgain = TickReads(now);
            }
        }

        if (openAgain is { } opening) Send(opening.Session, opening.To);
        foreach (var (request, to) in again ?? []) Send(request, to);
        foreach (var pending in askAgain ?? []) Send(pending, Cluster.Cluster.All);
    }

    private void OnReply(Instant now, SessionInUse session, Reply reply)
    {
        var wasOpening = session.IsOpening;
        session.Machine.OnReply(now, reply, _effects);
        var completed = default(ClientEffect);
        foreach (var effect in _effects)
        {
            if (effect.Kind == ClientEffectKind.WakeAt) ArmBy(effect.At, now);
            else if (effect.Kind == ClientEffectKind.Complete) completed = effect;
        }

        _effects.Clear();
        if (reply.Status == ReplyStatus.Busy) NoteBusy(session, reply);
        if (completed.Accepted is not { } accepted)
        {
            if (session.Machine.FindDisagreement(reply.Request.Number, out var isFinal) is { } operation && isFinal
                && session.InFlight.TryGetValue(reply.Request.Number, out var hopeless))
            {
                Fail(hopeless, () => new PbftFaultyClusterException(Say(operation)));
                StartWaiting(now);
            }

            return;
        }

        if (session.Machine.AgreedTime is { } agreed) _ahead = now.Since(agreed);
        if (wasOpening) EndOpening(session, session.Machine.View, accepted.Reply.Sequence);
        if (wasOpening && !session.IsOpening) _mailbox.Open(session.Machine.Id, this);

        if (!wasOpening && session.InFlight.TryGetValue(completed.Number, out var request))
        {
            session.LastUsed = now;
            session.Remove(request);
            Finish(request, accepted, session.Machine.View, now);
        }

        Settle(session);
        if (!_isGathering) StartWaiting(now);
    }

    private void NoteBusy(SessionInUse session, Reply reply)
    {
        if (!session.Machine.IsRefusedBusy(reply.Request.Number)) return;
        var after = RetryHint.Decode(reply.Results.Span, otherwise: _options.RetransmitAfter);
        if (session.IsOpening) session.RetryAfter = after;
        else if (session.InFlight.TryGetValue(reply.Request.Number, out var pending)) pending.RetryAfter = after;
    }

    private void Finish(OpenRequest request, AcceptedReply accepted, View view, Instant now)
    {
        var reply = accepted.Reply;
        switch (reply.Status)
        {
            case ReplyStatus.Executed or ReplyStatus.ResultDropped when reply.RequestDigest != request.Signed?.ComputeDigest():
                request.Session.Machine.Lose();
                Fail(request, static () => new PbftSessionLostException(
                    "The cluster executed another request under this one's number, as happens after it was restored from a backup. "
                    + "Read what the operations would have changed before you repeat them."));
                break;
            case ReplyStatus.Executed when OperationResults.TryRead(reply.Results, out var results) && results.Length == request.Operations.Length:
                var outcome = new BundleOutcome(results, view, reply.Sequence, accepted.Agreed);
                if (request.Calls is [var only])
                {
                    Accept(only, outcome, now);
                    break;
                }

                Distribute(request, outcome, now);
                Gather();
                break;
            case ReplyStatus.ResultDropped:
                Fail(request, () => new PbftResultDroppedException(reply.Sequence));
                break;
            case ReplyStatus.SessionUnknown or ReplyStatus.BelowWindow or ReplyStatus.AboveWindow:
                Fail(request, () => new PbftSessionLostException(
                    $"The cluster answered {reply.Status}: whether the operations were executed is unknown. Read what they would have changed."));
                break;
            default:
                Fail(request, () => new PbftFaultyClusterException(
                    $"Replicas {accepted.Agreed} agreed on an answer that no correct replica gives ({reply.Status})."));
                break;
        }
    }

    private static void Accept(PendingCall call, BundleOutcome outcome, Instant now)
    {
        if (call.Task.IsCompleted) return;
        EndAccepted(call.Activity, outcome.View, outcome.Sequence);
        call.Cancellation.Unregister();
        ClientMetrics.OnAccepted(now.Since(call.Submitted));
        call.TrySetResult(outcome);
    }

    /// <summary>Drops a session that the cluster has forgotten. It is kept without new requests as long as those in flight may still be answered.</summary>
    private void Settle(SessionInUse session)
    {
        if (session == _session)
        {
            // If nobody waits for a session that is still opening, it is dropped too.
            if (!session.Machine.IsLost && (!session.IsOpening || _waiting.Count > 0)) return;
            _session = null;
            if (session.InFlight.Count > 0) _draining.Add(session);
            else _mailbox.Close(session.Machine.Id);
        }
        else if (session.InFlight.Count == 0)
        {
            _draining.Remove(session);
            _mailbox.Close(session.Machine.Id);
        }
    }

    private void Cancel(PendingCall pending, CancellationToken token)
    {
        lock (_gate)
        {
            if (pending.Task.IsCompleted) return;
            Withdraw(pending);
            if (pending.Activity is { } span) Spans.End(span.SetTag(PbftTelemetry.Outcome, "cancelled"));
            pending.TrySetCanceled(token);
            StartWaiting(_clock.Now);
        }
    }

    private void Fail(PendingCall pending, Exception cause)
    {
        if (pending.Task.IsCompleted) return;
        Withdraw(pending);
        pending.Cancellation.Unregister(); // Dispose would wait for a callback, which may wait for _gate
        EndFailed(pending, cause);
        ClientMetrics.OnFailed(cause);
        pending.TrySetException(cause);
    }

    /// <summary>Fails all calls of a request, each with an exception of its own.</summary>
    private void Fail(OpenRequest request, Func<Exception> cause)
    {
        foreach (var call in request.Calls) Fail(call, cause());
    }

    /// <summary>Removes a call from the queue or from its request. If that request is given up, its number is never used again.</summary>
    /// <remarks>If the request was not sent yet, this caller is told that nothing was executed. So if it is sealed already, it must never be sent, and its other calls
    /// wait for the next one.</remarks>
    private void Withdraw(PendingCall pending)
    {
        if (pending.Request is { } request && (--request.Waiting == 0 || request is { WasSent: false, Operations.Length: > 0 }))
        {
            request.Session.Remove(request);
            request.Session.Machine.Abandon(request.Number);
            WaitAgain(request.Calls);
            Settle(request.Session);
        }

        if (pending.Place is not { } place) return;
        _waiting.Remove(place);
        pending.Place = null;
        if (_session is { IsOpening: true }) Settle(_session);
    }

    private void GiveUpOverdue(Instant now)
    {
        List<PendingCall> overdue = [];
        var next = Instant.Never;
        foreach (var pending in AllCalls())
        {
            if (pending.Deadline <= now) overdue.Add(pending);
            else if (pending.Deadline < next) next = pending.Deadline;
        }

        foreach (var pending in overdue) Fail(pending, ReasonToGiveUp(pending));
        if (overdue.Count > 0) StartWaiting(now);
        ArmBy(next, now);
    }

    private PbftException ReasonToGiveUp(PendingCall pending)
    {
        var seconds = $"{pending.Timeout.TotalSeconds:0.###} s";
        if (_transport.State != TransportState.Connected)
        {
            return new PbftConnectionException(_transport.Problem ?? $"There was no connection to the cluster within {seconds}.", pending.WasSent);
        }

        var retryAfter = (pending.Request ?? _session?.InFlight.Values.FirstOrDefault())?.RetryAfter ?? (_session is { IsOpening: true } opening ? opening.RetryAfter : default);
        if (retryAfter > TimeSpan.Zero)
        {
            return new PbftBusyException($"The cluster was too busy for {seconds}. {FateOf(pending)}", retryAfter, pending.WasSent);
        }

        if (pending.Request?.Session.Machine.FindDisagreement(pending.Request.Number, out _) is { } operation) return new PbftFaultyClusterException(Say(operation));

        return new PbftTimeoutException(
            pending.WasSent
                ? $"Fewer than {Cluster.Cluster.WeakQuorum} replicas gave the same answer within {seconds}. {FateOf(pending)}"
                : $"The request did not get its turn within {seconds}. {FateOf(pending)}",
            pending.WasSent,
            _lastFailure.At >= pending.Submitted ? _lastFailure.Failure : null);
    }

    private string Say(int operation) =>
        $"The replicas give different answers to operation {operation + 1} of this request, which other calls may share, "
        + $"and more of them differ than the {Cluster.Cluster.MaxFaulty} that may be faulty. "
        + "Probably the service is not deterministic: it may use only the command, its state and the context.";

    private static string FateOf(PendingCall pending) =>
        pending.WasSent ? "The outcome is unknown: the operations may have been executed, or may be yet." : "Nothing was executed.";

    private void FailAll(Func<PendingCall, Exception> causeOf)
    {
        foreach (var pending in AllCalls()) Fail(pending, causeOf(pending));
    }

    private List<PendingCall> AllCalls()
    {
        List<PendingCall> all = [.. _waiting];
        ForEachSession(session => all.AddRange(session.InFlight.Values.SelectMany(static request => request.Calls).Where(static call => !call.Task.IsCompleted)));
        return all;
    }

    private SessionInUse? FindSession(RequestId request)
    {
        if (_session is { } current && Holds(current)) return current;
        foreach (var session in _draining)
        {
            if (Holds(session)) return session;
        }

        return null;

        bool Holds(SessionInUse session) => session.IsOpening
            ? request.Session == SessionId.None && request.Number == session.Machine.Nonce
            : request.Session == session.Machine.Id && session.InFlight.ContainsKey(request.Number);
    }

    private void ForEachSession(Action<SessionInUse> action)
    {
        if (_session is { } current) action(current);
        foreach (var session in _draining) action(session);
    }

    private void ArmBy(Instant at, Instant now)
    {
        if (at >= _armedAt) return;
        _armedAt = at;

        // Timers count whole milliseconds and round down. If they fired too early, nothing would be due.
        var milliseconds = Math.Ceiling(at.Since(now).TotalMilliseconds);
        _timer.Change(TimeSpan.FromMilliseconds(Math.Clamp(milliseconds, 0, TimerMax.TotalMilliseconds)), Timeout.InfiniteTimeSpan);
    }
}
