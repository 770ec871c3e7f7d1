using System.Diagnostics;
using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>A client of a cluster. It has its own key, talks to all replicas, and accepts an answer when f + 1 of them give the same one (rule C-4).</summary>
/// <remarks>
/// <see cref="ClientSession"/> makes all decisions of the protocol. Concurrent calls share requests by themselves
/// (<see cref="PbftClientOptions.SharesRequests"/>). A request is sent again until it is answered or its time is over, if necessary over new connections.
/// It is executed only once, because its session and number stay the same. That holds even if the cluster restarts, provided that it keeps its state.
/// If a session is lost, new requests get a new one. Thread-safe.
/// </remarks>
public sealed partial class PbftClient : IPbftClient, IAsyncDisposable
{
    private readonly PbftClientOptions _options;
    private readonly ClientSessionOptions _sessionOptions;
    private readonly IClusterTransport _transport;
    private readonly KeyPair _keyPair;
    private readonly ClientMailboxes _mailboxes;
    private readonly ClientMailbox _mailbox; // shared by all clients with the same key
    private readonly ClientSealer _sealer;
    private readonly ClientClock _clock;
    private readonly ITimer _timer;
    private ClusterConnection? _ownConnection; // disposed with this client, as is its key; null if both belong to the caller

    private readonly Lock _gate = new();
    private readonly LinkedList<PendingCall> _waiting = new(); // guarded by _gate, as are all fields below
    private TimeSpan _ahead; // how much this client's clock is ahead of the agreed time, as far as it was told
    private readonly List<SessionInUse> _draining = [];
    private readonly List<ClientEffect> _effects = [];
    private SessionInUse? _session;
    private Instant _armedAt = Instant.Never;
    private (Exception? Failure, Instant At) _lastFailure;
    private bool _isDisposed;

    /// <summary>Makes a client. It opens its session with the first request.</summary>
    /// <param name="cluster">The cluster that it talks to.</param>
    /// <param name="keyPair">The key of the client. Not disposed with the client.</param>
    /// <param name="transport">Reaches the replicas. Not disposed with the client.</param>
    /// <param name="verifier">Verifies signatures. If clients share it, a signature under many replies is verified only once.</param>
    /// <param name="options">How it behaves.</param>
    /// <param name="time">The clock and the timers; the system's by default.</param>
    /// <exception cref="ArgumentException">The options contradict themselves. The message lists all problems.</exception>
    internal PbftClient(
        ClusterInfo cluster,
        KeyPair keyPair,
        IClusterTransport transport,
        SignatureVerifier verifier,
        PbftClientOptions? options = null,
        TimeProvider? time = null)
        : this(cluster, keyPair, transport, options, time, new(cluster, transport, verifier, time))
    {
    }

    /// <summary>Makes a client that shares its mailbox with other clients of the same key.</summary>
    internal PbftClient(
        ClusterInfo cluster,
        KeyPair keyPair,
        IClusterTransport transport,
        PbftClientOptions? options,
        TimeProvider? time,
        ClientMailboxes mailboxes)
    {
        ArgumentNullException.ThrowIfNull(keyPair);
        time ??= TimeProvider.System;
        _options = options ?? new();
        if (_options.Problems() is { Count: > 0 } problems) throw new ArgumentException(string.Join(' ', problems), nameof(options));

        Cluster = cluster;
        _transport = transport;
        _keyPair = keyPair;
        _mailboxes = mailboxes;
        _mailbox = mailboxes.Take(keyPair);
        _sealer = new(cluster.Id, keyPair, _mailbox.Limits, sessions: _mailbox.Sessions);
        _sessionOptions = new()
        {
            Cluster = cluster.Cluster,
            Window = cluster.Options.SessionWindow,
            RetransmitAfter = _options.RetransmitAfter,
            RetransmitAfterMax = _options.RetransmitAfterMax,
        };
        _shareMax = _mailbox.Limits.OperationsMax;
        _clock = new(time);
        _timer = time.CreateTimer(static client => ((PbftClient)client!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _mailbox.Add(this);
    }

    /// <summary>Connects to a cluster.</summary>
    /// <param name="where">The address of a silo, such as http://127.0.0.1:5080, or several of one Orleans cluster with commas. For a federation, the path of
    /// the client's folder, which <c>pbft keys init</c> or <c>pbft keys client</c> made. Its key is used, and a new one for a silo.</param>
    /// <param name="options">How the client behaves.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentException">There is neither an address nor such a folder.</exception>
    /// <exception cref="PbftConnectionException">Nobody answers there, or the answer does not describe a cluster.</exception>
    public static async Task<PbftClient> ConnectAsync(string where, PbftClientOptions? options = null, CancellationToken cancellationToken = default)
    {
        var target = ClusterTarget.Parse(where);
        var keys = target.CreateKeys();
        ClusterConnection? connection = null;
        try
        {
            connection = target.Connect(await target.DescribeAsync(cancellationToken), keys);
            var client = connection.CreateClient(keys, options);
            client._ownConnection = connection;
            return client;
        }
        catch
        {
            if (connection is not null) await connection.DisposeAsync();
            keys.Dispose();
            throw;
        }
    }

    /// <summary>The id of this client.</summary>
    public ClientId Id => _sealer.Client;

    /// <summary>The cluster that it talks to.</summary>
    public ClusterInfo Cluster { get; }

    /// <summary>True if any request is unanswered.</summary>
    internal bool IsWaiting
    {
        get
        {
            lock (_gate) return _waiting.Count > 0 || _reads.Count > 0 || _session is { InFlight.Count: > 0 } || _draining.Count > 0;
        }
    }

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">The cluster has no such service.</exception>
    public IPbftClient For(string service) => new OfService(this, Cluster.PlaceOf(service));

    /// <summary>Has one operation ordered and executed.</summary>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<OperationOutcome> SubmitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken = default) =>
        SubmitAsync(operation, _options.RequestTimeout, cancellationToken);

    /// <summary>Has one operation ordered and executed, with a time-out of its own.</summary>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, TimeSpan, CancellationToken)"/>
    public async Task<OperationOutcome> SubmitAsync(ReadOnlyMemory<byte> operation, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        var outcome = await SubmitAsync([operation], timeout, cancellationToken);
        return new(outcome.Results[0], outcome.View, outcome.Sequence, outcome.Replicas);
    }

    /// <summary>Has a bundle of operations ordered and executed, one after another with nothing in between.</summary>
    /// <param name="operations">1 to B operations, together at most RequestBytesMax long. Do not change them before the task ends.</param>
    /// <param name="cancellationToken">Stops waiting. Operations that were already sent may still be executed, once.</param>
    /// <exception cref="ArgumentException">There are no operations, too many, or they are too long.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled.</exception>
    /// <exception cref="PbftTimeoutException">Fewer than f + 1 equal answers came within <see cref="PbftClientOptions.RequestTimeout"/>. The outcome is unknown if
    /// <see cref="PbftException.MayHaveExecuted"/> is true.</exception>
    /// <exception cref="PbftBusyException">The cluster was too busy all that time, or too many requests wait in this client.</exception>
    /// <exception cref="PbftConnectionException">There was no connection to the cluster, or the client was disposed while the request waited.</exception>
    /// <exception cref="PbftSessionLostException">The cluster had forgotten the session.</exception>
    /// <exception cref="PbftResultDroppedException">The operations were executed, but the cluster no longer keeps their results.</exception>
    /// <exception cref="ObjectDisposedException">The client was already disposed.</exception>
    public Task<BundleOutcome> SubmitAsync(IReadOnlyList<ReadOnlyMemory<byte>> operations, CancellationToken cancellationToken = default) =>
        SubmitAsync(operations, _options.RequestTimeout, cancellationToken);

    /// <summary>Has a bundle of operations ordered and executed, with a time-out of its own. Until then it waits through restarts and outages.</summary>
    /// <param name="operations">1 to B operations, together at most RequestBytesMax long. Do not change them before the task ends.</param>
    /// <param name="timeout">How long it may take in all, instead of <see cref="PbftClientOptions.RequestTimeout"/>.
    /// <see cref="Timeout.InfiniteTimeSpan"/> for ever.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time-out is neither above 0 nor infinite.</exception>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<BundleOutcome> SubmitAsync(IReadOnlyList<ReadOnlyMemory<byte>> operations, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        SubmitAsync(service: 0, operations, timeout, cancellationToken);

    private Task<BundleOutcome> SubmitAsync(int service, IReadOnlyList<ReadOnlyMemory<byte>> operations, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(operations);
        if (ExecutionScope.Current is { } scope) throw scope.Refuse("a PbftClient");
        if (timeout != Timeout.InfiniteTimeSpan) ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeout, TimeSpan.Zero);
        var bundle = Cluster.Address(operations, service);
        RequireAcceptable(bundle);
        return SubmitAcceptableAsync(bundle, _clock.Now, timeout, cancellationToken);
    }

    /// <summary>Has operations ordered. The time-out counts from <paramref name="submitted"/>, because a read may have used a part of it.</summary>
    private Task<BundleOutcome> SubmitAcceptableAsync(
        ReadOnlyMemory<byte>[] bundle, Instant submitted, TimeSpan timeout, CancellationToken cancellationToken, Activity? parent = null)
    {
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled<BundleOutcome>(cancellationToken);

        var now = _clock.Now;
        var pending = new PendingCall(this, bundle, submitted, timeout, StartSpan(SpanNames.Client, bundle.Length, parent));
        OpenRequest? sealHere;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            pending.Place = _waiting.AddLast(pending);
            if (_transport.State == TransportState.Closed)
            {
                Fail(pending, new PbftConnectionException(_transport.Problem ?? "The connection was closed.", mayHaveExecuted: false));
                return pending.Task;
            }

            if (pending.Deadline <= now)
            {
                Fail(pending, ReasonToGiveUp(pending));
                return pending.Task;
            }

            if (!_isGathering) StartWaiting(now, sealedByCaller: pending);
            sealHere = pending.Request;
            if (_waiting.Count > _options.WaitingMax)
            {
                Fail(pending, new PbftBusyException(
                    $"This client already has {_options.WaitingMax} requests waiting.", _options.RetransmitAfter, mayHaveExecuted: false));
                return pending.Task;
            }

            ArmBy(pending.Deadline, now);
            if (cancellationToken.CanBeCanceled)
            {
                pending.Cancellation = cancellationToken.UnsafeRegister(
                    static (pending, token) => ((PendingCall)pending!).Client.Cancel((PendingCall)pending, token), pending);
            }
        }

        if (sealHere is not null) SealAndSend(sealHere);
        return pending.Task;
    }

    /// <summary>The same client, for one of the cluster's services.</summary>
    private sealed class OfService(PbftClient client, int service) : IPbftClient
    {
        public IPbftClient For(string service) => client.For(service);

        public Task<BundleOutcome> SubmitAsync(IReadOnlyList<ReadOnlyMemory<byte>> operations, CancellationToken cancellationToken) =>
            client.SubmitAsync(service, operations, client._options.RequestTimeout, cancellationToken);

        public Task<BundleOutcome> QueryAsync(IReadOnlyList<ReadOnlyMemory<byte>> operations, CancellationToken cancellationToken) =>
            client.QueryAsync(service, operations, client._options.RequestTimeout, cancellationToken);
    }

    /// <summary>Gives up all requests and stops. A key and a transport that were given to the client stay open for their owners.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            if (_isDisposed) return;
            _isDisposed = true;
            FailAll(static pending => new PbftConnectionException("The client was closed before the answer came.", pending.WasSent));
            EndReads(static () => new PbftConnectionException("The client was closed before the answer came.", mayHaveExecuted: false));
        }

        _mailbox.Remove(this);
        _mailboxes.Return(_keyPair);
        await _timer.DisposeAsync();
        if (_ownConnection is null) return;
        await _ownConnection.DisposeAsync();
        _keyPair.Dispose();
    }

    /// <summary>Seals a request that has a number, and sends it.</summary>
    internal void SealAndSend(OpenRequest request)
    {
        SessionId session;
        lock (_gate)
        {
            if (request.Waiting == 0) return; // it was given up meanwhile
            session = request.Session.Machine.Id;
            request.Close();
        }

        try
        {
            request.Signed = _sealer.SealRequest(session, request.Number, request.Operations);
        }
        catch (CryptographicException failure)
        {
            lock (_gate) FailAll(_ => failure); // the caller's key cannot sign
            return;
        }

        Send(request, to: null);
    }

    /// <summary>Seals the request that opens a session, and sends it.</summary>
    internal void SealAndSend(SessionInUse session)
    {
        try
        {
            session.Signed = _sealer.SealOpenSession(session.Machine.Nonce);
        }
        catch (CryptographicException failure)
        {
            lock (_gate) FailAll(_ => failure);
            return;
        }

        Send(session, session.To);
    }

    /// <summary>Sends a request. No other method does. It counts as sent just before it leaves, so a caller is never told wrongly that nothing was
    /// executed.</summary>
    /// <param name="request">The request.</param>
    /// <param name="to">The replicas that get it; null for those that its session chose last.</param>
    private void Send(OpenRequest request, ReplicaSet? to)
    {
        ReplicaSet replicas;
        lock (_gate)
        {
            replicas = to ?? request.To;

            // If it is not signed yet, another thread is signing it now and will send it.
            if (replicas == ReplicaSet.Empty || request.Waiting == 0 || request.Signed is null) return;
            if (request.WasSent) NoteRetransmission(request, replicas);
            request.TimesSent++;
        }

        var signed = request.Signed = _sealer.Renew(request.Signed);
        _options.Observer?.OnSent(signed.Id, replicas); // before sending, because replies may come at once
        if (_transport.Send(replicas, signed.Envelope, request.TraceParent)) return;
        lock (_gate) request.TimesSent--;
    }

    private void Send(SessionInUse opening, ReplicaSet to)
    {
        if (opening.Signed is null || to == ReplicaSet.Empty) return;
        var request = opening.Signed = _sealer.Renew(opening.Signed);
        _options.Observer?.OnSent(request.Id, to);
        if (_transport.Send(to, request.Envelope, Spans.TraceParentOf(opening.Activity))) opening.WasSent = true;
    }

    private long BytesOf(int operations, long operationBytes) => MessageEncoding.RequestEnvelopeBytes(operations, operationBytes) + _sealer.AuthenticatorBytes;

    private void RequireAcceptable(ReadOnlyMemory<byte>[] operations)
    {
        var limits = _mailbox.Limits;
        if (operations.Length < 1 || operations.Length > limits.OperationsMax)
        {
            throw new ArgumentException($"A request has 1 to {limits.OperationsMax} operations, not {operations.Length}.", nameof(operations));
        }

        var operationBytes = 0L;
        foreach (var operation in operations) operationBytes += operation.Length;
        var bytes = BytesOf(operations.Length, operationBytes);
        if (bytes <= limits.RequestBytesMax) return;
        throw new ArgumentException($"The request takes {bytes} bytes; this cluster allows {limits.RequestBytesMax}.", nameof(operations));
    }

    /// <summary>True if the cluster may have forgotten the session, or if the session has no numbers left.</summary>
    private bool IsWornOut(SessionInUse session, Instant now) => session.Machine.IsUsedUp || now.Since(session.LastUsed) > _options.SessionIdleMax;

    private void OpenSession(Instant now)
    {
        if (_session is { } wornOut) _mailbox.Close(wornOut.Machine.Id);
        var nonce = SessionNonce.Draw(now.Plus(-_ahead), BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))));
        _session = new(this, new(Id, _sessionOptions, nonce), now);
        _session.Machine.OnLost(now, _mailbox.Lost, _effects);
        if (_waiting.First?.Value.Activity is { } needing) _session.Activity = StartSpan(SpanNames.OpenSession, operations: 0, needing);
        _session.Machine.Open(now, _effects);
        _session.To = TakeSendEffect(now);
        ThreadPool.UnsafeQueueUserWorkItem(_session, preferLocal: false);
    }

    /// <summary>Handles the effects of starting one request: returns where it goes first, and sets the timer for sending it again.</summary>
    private ReplicaSet TakeSendEffect(Instant now)
    {
        var to = ReplicaSet.Empty;
        foreach (var effect in _effects)
        {
            if (effect.Kind == ClientEffectKind.Send) to = effect.To;
            else if (effect.Kind == ClientEffectKind.WakeAt) ArmBy(effect.At, now);
        }

        _effects.Clear();
        return to;
    }
}
