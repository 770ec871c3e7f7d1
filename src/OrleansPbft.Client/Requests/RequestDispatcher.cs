using System.Diagnostics;
using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Submits a client's calls: puts them into requests, signs and sends those, and ends each call. Thread-safe.
/// </summary>
/// <remarks>
/// <see cref="ClientSession"/> makes the decisions of the protocol. Signing and sending happen outside the lock.
/// </remarks>
internal sealed class RequestDispatcher : IReplyHandler, IAsyncDisposable
{
    private readonly Lock _gate = new(); // guards everything below
    private readonly CallQueue<PendingCall> _queue;
    private readonly CallErrors _errors;
    private readonly CallSpans _spans = new();
    private readonly DeadlineTimer _timer;
    private readonly SessionIdSource _sessionIds;

    // The last takes new requests; the others still have some in flight.
    private readonly List<ActiveSession> _sessions = [];
    private readonly List<ClientEffect> _effects = [];
    private volatile ClientContext _context;
    private ClientSessionOptions _sessionOptions;
    private bool _isDisposed;

    public RequestDispatcher(ClientContext context)
    {
        _context = context;
        _sessionOptions = new()
        {
            Cluster = context.Cluster,
            Window = context.Protocol.SessionWindow,
            RetransmitAfter = context.Options.RetransmitAfter,
            MaxRetransmitAfter = context.Options.MaxRetransmitAfter,
        };
        _queue = new(() => _context, _gate, OnResumed);
        _errors = new(() => _context);
        _timer = new(context.Time, OnTimer);
        _sessionIds = new(context.Protocol.MaxSessionLifetime);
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
    /// How far request numbers may run ahead of the oldest unanswered shared request: 2, so that calls gather, or up to
    /// 4 while enough wait to fill a request. It never exceeds the number of largest results that replicas keep for a
    /// session, unless that is 1, so no caller loses its result because of other callers.
    /// </summary>
    private int Window =>
        _queue.IsNearlyFull
            ? Math.Clamp(_context.Protocol.MaxSessionReplyBytes / _context.Protocol.MaxResultBytes, 2, 4)
            : 2;

    private IEnumerable<OpenRequest> Requests => _sessions.SelectMany(static session => session.InFlight.Values);

    private PendingCall[] Calls =>
        [.. _queue.Calls, .. Requests.SelectMany(static request => request.Calls).Where(static call => !call.HasEnded)];

    /// <summary>
    /// Has operations ordered. The time-out counts from <paramref name="submitted"/>, because a read may have used some
    /// of it.
    /// </summary>
    public Task<BundleOutcome> SubmitAsync(
        ReadOnlyMemory<byte>[] operations,
        Instant submitted,
        TimeSpan timeout,
        Activity? parent,
        CancellationToken cancellationToken
    )
    {
        if (cancellationToken.IsCancellationRequested)
            return Task.FromCanceled<BundleOutcome>(cancellationToken);
        var now = _context.Now;
        var call = new PendingCall(
            this,
            operations,
            submitted,
            timeout,
            CallSpans.Start(SpanNames.Client, _context, operations, parent)
        );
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

    /// <summary>Continues in a later epoch. Sessions and numbers stay, so no request is executed twice.</summary>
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

    /// <summary>Signs a request that has a number, and sends it.</summary>
    public void AuthenticateAndSend(OpenRequest request)
    {
        ClientContext context;
        lock (_gate)
        {
            if (request.Waiting == 0)
                return; // it was given up meanwhile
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
                    return; // another thread signs it for the new epoch
                (request.Signed, request.SignedIn) = (signed, context);
            }
        }
        catch (CryptographicException failure)
        {
            // The caller's key cannot sign. Calls that were sent before may still be executed, so they go on waiting.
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
            if (from == _context.Mailbox && Find(reply.Reply.Request) is { } request)
                OnReply(request, reply.Reply, now);
        }
    }

    public void OnRejected(RequestId request, RejectReason reason) =>
        _context.Options.Observer?.OnRejected(request, reason);

    /// <remarks>
    /// A request that was sent before may be executed already. Then f + 1 replicas must repeat their replies, so it
    /// goes to all replicas of this connection. One that was not sent goes to its first destination.
    /// </remarks>
    public void OnConnected(ReplicaSet replicas)
    {
        OpenRequest[] requests;
        lock (_gate)
        {
            // A request that waited for the connection until its session expired would be refused, perhaps with an
            // unknown outcome.
            var wallTime = ReadWallClock(_context.Now);
            var stale = Requests.Where(one =>
                !one.WasSent && _sessionIds.IsAboutToExpire(one.Session.Machine.Id, wallTime)
            );
            foreach (var request in stale.Reverse().ToArray())
                Abandon(request);
            requests = [.. Requests];
            StartRequests(_context.Now);
        }

        foreach (var request in requests)
            Send(request, request.WasSent ? replicas : new(replicas.Bits & request.To.Bits));
    }

    public void OnLost() => StepSessions((machine, now) => machine.OnLost(now, _context.Mailbox.Lost, _effects));

    public void OnFailed(Exception failure)
    {
        lock (_gate)
            _errors.LastFailure = (failure, _context.Now);
    }

    public void OnNotListed() => FailAll(call => new PbftNotListedException(_context.Signer.Client, call.WasSent));

    public void OnClosed() => FailAll(call => _errors.Closed(call.WasSent));

    public ValueTask DisposeAsync()
    {
        lock (_gate)
            _isDisposed = true;
        FailAll(static call => new PbftConnectionException(
            "The client was closed before the answer came.",
            call.WasSent
        ));
        _context.Mailbox.Remove(this);
        return _timer.DisposeAsync();
    }

    /// <summary>Makes requests of the waiting calls, as far as there is room.</summary>
    private void StartRequests(Instant now, PendingCall? authenticatedByCaller = null)
    {
        while (_queue.Count > 0)
        {
            var session = CurrentSession(now);
            if (!session.HasRoom(Window))
                return;
            var calls = _queue.Take(out var isShared);
            var request = new OpenRequest(session, session.Machine.Begin(now, _effects), calls);
            session.Add(request, isShared);
            TakeEffects(session, now, resend: null);
            if (authenticatedByCaller?.Request != request)
                ThreadPool.UnsafeQueueUserWorkItem(request, preferLocal: false);
        }
    }

    /// <summary>
    /// Returns the session for new requests. Begins another one if the last is refused, used up or about to expire.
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
    /// Sends a request. It counts as sent just before it leaves, so no caller is told wrongly that nothing was
    /// executed.
    /// </summary>
    /// <param name="to">The replicas that get it; null for those that its session chose last.</param>
    private void Send(OpenRequest request, ReplicaSet? to)
    {
        ReplicaSet replicas;
        ClientContext context;
        Request signed;
        lock (_gate)
        {
            context = _context;
            replicas = new((to ?? request.To).Bits & context.Cluster.All.Bits);

            // If it is not signed yet, another thread is signing it now and will send it.
            if (replicas == ReplicaSet.Empty || request.Waiting == 0 || request.SignedIn != context)
                return;
            if (request.WasSent)
                CallSpans.OnRetransmitted(request, replicas);
            request.TimesSent++;
            signed = request.Signed!;
        }

        signed = context.SignerOf(request.Operations).Renew(signed);
        context.Options.Observer?.OnSent(signed.Id, replicas); // before sending, because replies may come at once
        if (context.Transport.Send(replicas, signed.Envelope, request.TraceParent))
            return;
        lock (_gate)
            request.TimesSent--;
    }

    /// <summary>Gives up the calls whose time is over, and sends overdue requests again.</summary>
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

    /// <summary>Steps all sessions, and retransmits the requests that they name.</summary>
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

    /// <summary>Handles the effects of a session's last step. Returns the reply that it has accepted, if any.</summary>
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

    private Task<BundleOutcome> TimeOut(PendingCall call) =>
        Fail(call, _errors.TimedOut(call, (call.Request ?? Requests.FirstOrDefault())?.RetryAfter ?? default));

    private void FailAll(Func<PendingCall, Exception> causeOf)
    {
        lock (_gate)
        {
            foreach (var call in Calls)
                Fail(call, causeOf(call));
        }
    }

    private Task<BundleOutcome> Fail(PendingCall call, Exception cause)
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
    /// Removes an ended call from the queue or from its request. The number of a request that is given up is never used
    /// again.
    /// </summary>
    /// <remarks>
    /// If the request was not sent yet, this caller is told that nothing was executed. So if it is signed already, it
    /// must never be sent, and its other calls wait for the next one.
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
    /// Gives up a request. Its calls that have not ended wait for another one, so it must not have been sent if there
    /// are any.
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
