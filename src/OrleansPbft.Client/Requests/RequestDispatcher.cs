namespace OrleansPbft.Client;

/// <summary>
/// Combines a client's ordered calls into requests, signs and sends the requests, and completes each call with its
/// result or error. Thread-safe.
/// </summary>
/// <remarks>
/// <see cref="ClientSession"/> decides when to retransmit and which reply to accept. Signing and sending happen outside
/// the lock.
/// </remarks>
internal sealed class RequestDispatcher : IReplyHandler, IAsyncDisposable
{
    /// <summary>The shortest time between two requests beyond the <see cref="Window"/>. Each costs a signature and its verification.</summary>
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(15);

    private readonly Lock _gate = new(); // guards everything below
    private readonly CallQueue<PendingCall> _queue;
    private readonly CallErrors _errors;
    private readonly CallSpans _spans = new();
    private readonly DeadlineTimer _timer;
    private readonly DeadlineTimer _pacer;
    private readonly SessionIdSource _sessionIds;

    // New requests use the last session. An earlier session stays in the list while it has requests in flight.
    private readonly List<ActiveSession> _sessions = [];
    private readonly List<ClientEffect> _effects = [];
    private volatile ClientContext _context;
    private ClientSessionOptions _sessionOptions;
    private (ClientContext? Context, SessionId Session) _routed; // the last session that all replicas were told of
    private TimeSpan _latency; // a moving average; zero before the first answer
    private bool _isDisposed;

    public RequestDispatcher(ClientContext context, SlowUsers slowUsers)
    {
        _context = context;
        _sessionOptions = new()
        {
            Cluster = context.Cluster,
            Window = context.Protocol.SessionWindow,
            RetransmitAfter = context.Options.RetransmitAfter,
            MaxRetransmitAfter = context.Options.MaxRetransmitAfter,
        };
        _timer = new(context.Time, OnTimer);
        _pacer = new(context.Time, OnPaced);
        _queue = new(() => _context, _gate, _timer, slowUsers, isRead: false, OnResumed);
        _errors = new(() => _context);
        _sessionIds = new(context.Protocol.MaxSessionLifetime);
        ClientMetrics.Publish();
        context.Mailbox.Add(this);
    }

    public bool IsWaiting
    {
        get
        {
            lock (_gate)
                return _queue.Count > 0 || Requests.Any();
        }
    }

    /// <summary>
    /// How far request numbers may run ahead of the oldest unanswered shared request, which is a request that can
    /// combine several calls. The window is normally 2, so that concurrent calls accumulate into large requests, and up
    /// to 4 while the queue is long.
    /// </summary>
    private int Window => _queue.IsNearlyFull ? Math.Min(4, MaxWindow) : 2;

    /// <summary>
    /// How many results of the maximum size a replica's reply cache holds. With a larger window, the large results of
    /// some callers could evict the result of another caller.
    /// </summary>
    private int MaxWindow =>
        Math.Max(2, _context.Protocol.MaxSessionReplyBytes / _context.Protocol.MaxReplyResultBytes);

    private IEnumerable<OpenRequest> Requests => _sessions.SelectMany(static session => session.InFlight.Values);

    private PendingCall[] Calls =>
        [.. _queue.Calls, .. Requests.SelectMany(static request => request.Calls).Where(static call => !call.HasEnded)];

    /// <summary>
    /// Queues a call for ordering. The time-out counts from <paramref name="submitted"/>, because a failed attempt to
    /// answer the call as an unordered read may have used a part of the time.
    /// </summary>
    public Task<BundleAnswer> SubmitAsync(
        ReadOnlyMemory<byte>[] operations,
        Instant submitted,
        TimeSpan timeout,
        ActivityContext trace,
        CancellationToken cancellationToken
    )
    {
        if (cancellationToken.IsCancellationRequested)
            return Task.FromCanceled<BundleAnswer>(cancellationToken);
        var now = _context.Now;
        var span = CallSpans.Start(SpanNames.Client, _context, operations, ref trace);
        var call = new PendingCall(this, operations, submitted, timeout, span, trace);
        OpenRequest? authenticateHere;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(PbftClient));
            _queue.Add(call);
            if (_context.Transport.State == TransportState.Closed)
                return Fail(call, _errors.Closed(wasSent: false));
            if (call.Deadline <= now)
                return TimeOut(call);
            if (!_queue.IsPaused)
                StartRequests(now, authenticatedByCaller: call);
            authenticateHere = call.Request;
            var isQueued = call.Request is null;
            if (isQueued && _queue.Count > _context.Options.MaxWaitingCalls)
                return Fail(call, _errors.QueueFull());

            _timer.FireBy(call.Deadline, now);
            call.Cancellation = cancellationToken.UnsafeRegister(
                static (call, token) => ((PendingCall)call!).Dispatcher.Cancel((PendingCall)call, token),
                call
            );
        }

        if (authenticateHere is not null)
            AuthenticateAndSend(authenticateHere);
        return call.Task!;
    }

    /// <summary>
    /// Switches to a new epoch, and signs the unanswered requests again. Each request keeps its session and number, so
    /// the replicas recognize a request that the old epoch has executed.
    /// </summary>
    public void Enter(ClientContext context)
    {
        lock (_gate)
        {
            _context.Mailbox.Remove(this);
            (_context, _sessionOptions) = (context, _sessionOptions with { Cluster = context.Cluster });
            context.Mailbox.Add(this);
            foreach (var session in _sessions)
            {
                context.Mailbox.Open(session.Machine.Id, this);
                session.Machine.OnEpoch(context.Now, context.Cluster, _effects);
                TakeEffects(session, context.Now, resend: null);
            }

            foreach (var request in Requests)
                ThreadPool.UnsafeQueueUserWorkItem(request, preferLocal: false);
        }
    }

    public void AuthenticateAndSend(OpenRequest request)
    {
        ClientContext context;
        lock (_gate)
        {
            if (request.Waiting == 0)
                return; // all of the request's calls have ended in the meantime
            request.Seal();
            context = _context;
        }

        try
        {
            var signed = context
                .SignerOf(request.Operations)
                .SignRequest(request.Session.Machine.Id, request.Number, request.Operations);
            lock (_gate)
            {
                if (context != _context)
                    return; // another thread signs the request for the new epoch
                (request.Signed, request.SignedIn) = (signed, context);
            }
        }
        catch (CryptographicException failure)
        {
            // The caller's key cannot sign. Calls that were sent before may still be executed, so they keep waiting.
            lock (_gate)
            {
                foreach (var call in Calls.Where(static call => !call.WasSent).ToArray())
                    Fail(call, failure);
            }

            return;
        }

        Send(request, to: null);
    }

    public bool Wants(MessageKind kind, RequestId request)
    {
        lock (_gate)
            return kind == MessageKind.Reply && (_context.Options.Observer is not null || Find(request) is not null);
    }

    public void OnReply(ClientMailbox from, in Input reply)
    {
        if (reply.Kind != InputKind.Reply || reply.Reply.Request.Client != _context.Signer.Client)
            return;
        _context.Options.Observer?.OnReply(reply.Reply);
        var now = _context.Now;
        lock (_gate)
        {
            // Only replies of the current epoch count. Each epoch may have f faulty replicas of its own, so f + 1
            // matching replies from two epochs could all be false.
            if (from == _context.Mailbox && Find(reply.Reply.Request) is { } request)
                OnReply(request, reply.Reply, now);
        }
    }

    public void OnRejected(RequestId request, RejectReason reason) =>
        _context.Options.Observer?.OnRejected(request, reason);

    /// <remarks>
    /// A request that was sent before may have been executed, in which case f + 1 replicas must repeat their replies.
    /// So such a request goes to all newly connected replicas. An unsent request goes only to its original destination.
    /// </remarks>
    public void OnConnected(ReplicaSet replicas)
    {
        OpenRequest[] requests;
        lock (_gate)
        {
            _routed = default;

            // The session of an unsent request may have nearly expired during the outage. The cluster would refuse the
            // request, perhaps with an unknown outcome, so its calls are requeued for a new session.
            var wallTime = ReadWallClock(_context.Now);
            var stale = Requests.Where(open =>
                !open.WasSent && _sessionIds.IsAboutToExpire(open.Session.Machine.Id, wallTime)
            );
            foreach (var request in stale.Reverse().ToArray())
                Abandon(request);
            requests = [.. Requests];
            StartRequests(_context.Now);
        }

        foreach (var request in requests)
        {
            var isForAll = request.WasSent || _context.Options.SharesKey;
            Send(request, isForAll ? replicas : new(replicas.Bits & request.To.Bits));
        }
    }

    public void OnLost() => StepSessions((machine, now) => machine.OnLost(now, _context.Mailbox.Lost, _effects));

    public void OnFailed(Exception failure)
    {
        lock (_gate)
            _errors.LastFailure = (failure, _context.Now);
    }

    public void OnNotListed() => FailAll(call => new PbftNotListedException(_context.Signer.Client, call.WasSent));

    public void OnClosed() => FailAll(call => _errors.Closed(call.WasSent));

    public async ValueTask DisposeAsync()
    {
        lock (_gate)
            _isDisposed = true;
        FailAll(static call => new PbftConnectionException(
            "The client was closed before the answer came.",
            call.WasSent
        ));
        _context.Mailbox.Remove(this);
        await _pacer.DisposeAsync();
        await _timer.DisposeAsync();
    }

    /// <summary>Turns queued calls into requests while the session's window has room.</summary>
    private void StartRequests(Instant now, PendingCall? authenticatedByCaller = null)
    {
        while (_queue.TryFindTurn(now))
        {
            var session = CurrentSession(now);
            if (!session.HasRoom(Window) && !IsPaced(session, now))
                return;
            var calls = _queue.Take(now, out var isShared);
            var request = new OpenRequest(session, session.Machine.Begin(now, _effects), calls);
            session.Add(request, isShared);
            TakeEffects(session, now, resend: null);
            if (authenticatedByCaller?.Request != request)
                ThreadPool.UnsafeQueueUserWorkItem(request, preferLocal: false);
        }
    }

    /// <summary>Returns true if a request may begin beyond the <see cref="Window"/> now, or else sets the timer.</summary>
    /// <remarks>
    /// At a distant cluster, a call would wait for several message delays until the window opens. So further requests
    /// leave at even intervals. They stop while answers are overdue, so that an outage leaves few calls with an unknown
    /// outcome.
    /// </remarks>
    private bool IsPaced(ActiveSession session, Instant now)
    {
        if (!session.HasRoom(MaxWindow) || now.Since(session.Began.Oldest) >= 2 * _latency)
            return false;
        var interval = _queue.IsFull ? MinInterval : TimeSpans.Max(MinInterval, _latency * 1.5 / MaxWindow);
        var due = session.Began.Newest.Plus(interval);
        if (due > now)
            _pacer.FireBy(due, now);
        return due <= now;
    }

    private void OnPaced()
    {
        lock (_gate)
        {
            _pacer.Reset();
            if (!_isDisposed && !_queue.IsPaused)
                StartRequests(_context.Now);
        }
    }

    /// <summary>
    /// Returns the session for new requests. Opens a new session if the cluster has refused the current session, or if
    /// that session has run out of request numbers or is about to expire.
    /// </summary>
    private ActiveSession CurrentSession(Instant now)
    {
        var (last, wallTime) = (_sessions.LastOrDefault(), ReadWallClock(now));
        if (
            last is { Machine: { IsLost: false, IsUsedUp: false } }
            && !_sessionIds.IsAboutToExpire(last.Machine.Id, wallTime)
        )
            return last;
        var id = _sessionIds.Next(wallTime, RandomNumberGenerator.GetInt32(int.MaxValue));
        var session = new ActiveSession(new(_context.Signer.Client, _sessionOptions, id, last?.Machine));
        session.Machine.OnLost(now, _context.Mailbox.Lost, _effects);
        _context.Mailbox.Open(id, this);
        _sessions.Add(session);
        if (last is not null)
            DropIfDrained(last);
        return session;
    }

    private void DropIfDrained(ActiveSession session)
    {
        if (session.InFlight.Count > 0 || session == _sessions[^1])
            return;
        _sessions.Remove(session);
        _context.Mailbox.Close(session.Machine.Id);
    }

    /// <summary>
    /// Sends a request. The request is marked as sent before the transport gets it. Otherwise a concurrent time-out
    /// could tell the caller that nothing was executed while the request is on its way.
    /// </summary>
    /// <param name="to">The recipients, or null for the replicas that the session chose last.</param>
    private void Send(OpenRequest request, ReplicaSet? to)
    {
        ReplicaSet replicas;
        ClientContext context;
        Request signed;
        lock (_gate)
        {
            context = _context;
            replicas = new((to ?? request.To).Bits & context.Cluster.All.Bits);

            // If the request is not signed for this epoch yet, another thread is signing it and will send it.
            if (replicas == ReplicaSet.Empty || request.Waiting == 0 || request.SignedIn != context)
                return;
            // If processes share a key, a replica learns from a session's requests which process gets the replies.
            // Usually only the primary receives a request directly, so the first on each connection goes to all.
            if (context.Options.SharesKey && to is null && _routed != (context, request.Session.Machine.Id))
            {
                _routed = (context, request.Session.Machine.Id);
                replicas = context.Cluster.All;
            }

            if (request.WasSent)
                CallSpans.OnRetransmitted(request, replicas);
            request.TimesSent++;
            signed = request.Signed!;
        }

        signed = context.SignerOf(request.Operations).Renew(signed);
        context.Options.Observer?.OnSent(signed.Id, replicas); // before sending, because replies may come at once
        if (context.Transport.Send(replicas, signed.Envelope, request.Trace))
            return;
        lock (_gate)
            request.TimesSent--;
    }

    /// <summary>Fails the calls that have timed out, and retransmits overdue requests.</summary>
    private void OnTimer()
    {
        lock (_gate)
        {
            if (_isDisposed)
                return;
            _timer.Reset();
            var now = _context.Now;
            foreach (var call in Calls)
            {
                if (call.Deadline <= now)
                    TimeOut(call);
                else
                    _timer.FireBy(call.Deadline, now);
            }

            if (!_queue.IsPaused)
                StartRequests(now);
        }

        StepSessions((machine, now) => machine.Tick(now, _effects));
    }

    /// <summary>Runs one step of every session's state machine, and performs the resulting retransmissions.</summary>
    private void StepSessions(Action<ClientSession, Instant> step)
    {
        List<(OpenRequest Request, ReplicaSet To)> resend = [];
        lock (_gate)
        {
            if (_isDisposed)
                return;
            var now = _context.Now;
            foreach (var session in _sessions)
            {
                step(session.Machine, now);
                TakeEffects(session, now, resend);
            }
        }

        foreach (var (request, to) in resend)
            Send(request, to);
    }

    /// <summary>
    /// Handles the effects of the last step of a session's state machine, such as requests to resend. Returns the reply
    /// that the session has accepted, if any.
    /// </summary>
    private AcceptedReply? TakeEffects(ActiveSession session, Instant now, List<(OpenRequest, ReplicaSet)>? resend)
    {
        AcceptedReply? accepted = null;
        foreach (var effect in _effects)
        {
            accepted ??= effect.Accepted;
            if (effect.Kind == ClientEffectKind.WakeAt)
                _timer.FireBy(effect.At, now);
            if (effect.Kind != ClientEffectKind.Send || !session.InFlight.TryGetValue(effect.Number, out var request))
                continue;
            request.To = effect.To;
            resend?.Add((request, effect.To));
        }

        _effects.Clear();
        return accepted;
    }

    private void OnReply(OpenRequest request, Reply reply, Instant now)
    {
        var (session, machine) = (request.Session, request.Session.Machine);
        machine.OnReply(now, reply, _effects);
        if (TakeEffects(session, now, resend: null) is { } accepted)
        {
            _latency += (now.Since(request.Calls[0].TakenAt) - _latency) / 4;
            session.Remove(request);
            Complete(request, accepted, now);
            DropIfDrained(session);
        }
        else if (reply.Status == ReplyStatus.Busy && machine.IsRefusedBusy(request.Number))
        {
            request.RetryAfter = RetryHint.Decode(reply.Results.Span, otherwise: _context.Options.RetransmitAfter);
        }
        else if (machine.FindDisagreement(request.Number, out var isFinal) is { } operation && isFinal)
        {
            foreach (var call in request.Calls)
                Fail(call, _errors.Disagreement(operation));
        }

        if (!_queue.IsPaused)
            StartRequests(now);
    }

    /// <summary>Ends the calls of a request with the reply on which f + 1 replicas agree.</summary>
    private void Complete(OpenRequest request, AcceptedReply accepted, Instant now)
    {
        var (reply, calls) = (accepted.Reply, request.Calls);
        // Another process with the same key may have used this session and number. The reply then has the results of
        // that process's request, which must not reach these callers. The digest tells the requests apart.
        var isOfAnotherRequest =
            Reply.IsExecution(reply.Status) && reply.RequestDigest != request.Signed?.ComputeDigest();
        if (isOfAnotherRequest)
            request.Session.Machine.Lose();
        if (
            !isOfAnotherRequest
            && reply.Status == ReplyStatus.Executed
            && OperationResults.TryRead(reply.Results, out var results)
            && results.Length == request.Operations.Length
        )
        {
            _queue.Complete(
                calls,
                new(results, request.Session.Machine.View, reply.Sequence, accepted.Agreed),
                (call, outcome) => call.Accept(outcome, now)
            );
            return;
        }

        _sessionIds.Learn(reply, ReadWallClock(now));
        // SessionExpired guarantees that the request was not executed and never will be, so a retry in a new session
        // cannot execute the calls twice.
        if (reply.Status == ReplyStatus.SessionExpired)
            _queue.Requeue(calls);
        else
            foreach (var call in calls)
                Fail(call, _errors.Refused(accepted, isOfAnotherRequest));
    }

    private void OnResumed()
    {
        lock (_gate)
            StartRequests(_context.Now);
    }

    private void Cancel(PendingCall call, CancellationToken token)
    {
        lock (_gate)
        {
            if (call.HasEnded)
                return;
            CallSpans.OnCancelled(call);
            call.TrySetCanceled(token);
            Withdraw(call);
            StartRequests(_context.Now);
        }
    }

    private Task<BundleAnswer> TimeOut(PendingCall call) =>
        Fail(call, _errors.TimedOut(call, (call.Request ?? Requests.FirstOrDefault())?.RetryAfter ?? default));

    private void FailAll(Func<PendingCall, Exception> causeOf)
    {
        lock (_gate)
        {
            foreach (var call in Calls)
                Fail(call, causeOf(call));
        }
    }

    private Task<BundleAnswer> Fail(PendingCall call, Exception cause)
    {
        if (call.HasEnded)
            return call.Task!;
        call.Cancellation.Unregister(); // Dispose would wait for a callback, which may wait for the lock
        _spans.OnFailed(call, cause, _context);
        call.TrySetException(cause);
        Withdraw(call);
        return call.Task!;
    }

    /// <summary>
    /// Removes an ended call from the queue or from its request. The number of an abandoned request is never reused.
    /// </summary>
    /// <remarks>
    /// If the request was not sent yet, the caller has been told that nothing was executed. A request whose operations
    /// were already frozen for signing still contains the caller's operation, so that request must never be sent. Its
    /// other calls are requeued.
    /// </remarks>
    private void Withdraw(PendingCall call)
    {
        _queue.Remove(call);
        if (call.Request is not { } request)
            return;
        request.Waiting--;
        var isSealedButUnsent = request is { WasSent: false, Operations.Length: > 0 };
        if (request.Waiting == 0 || isSealedButUnsent)
            Abandon(request);
    }

    /// <summary>
    /// Abandons a request, and requeues its pending calls. A request with pending calls must not have been sent, or
    /// those calls could be executed twice.
    /// </summary>
    private void Abandon(OpenRequest request)
    {
        request.Session.Remove(request);
        request.Session.Machine.Abandon(request.Number);
        _queue.Requeue(request.Calls);
        DropIfDrained(request.Session);
    }

    private OpenRequest? Find(RequestId id)
    {
        foreach (var session in _sessions)
        {
            if (session.Machine.Id == id.Session)
                return session.InFlight.GetValueOrDefault(id.Number);
        }

        return null;
    }

    private Instant ReadWallClock(Instant now)
    {
        var wallTime = _context.WallTime;
        _sessionIds.CheckClock(now, wallTime);
        return wallTime;
    }
}
