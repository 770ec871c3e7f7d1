using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>
/// A client of a cluster. It has its own key, talks to all replicas, and accepts an answer when f + 1 of them give the
/// same one.
/// </summary>
/// <remarks>
/// Concurrent calls share requests by themselves (<see cref="PbftClientOptions.SharesRequests"/>). A request is sent
/// again until it is answered or its time is over, if necessary over new connections. It is executed only once, because
/// its session and number stay the same. That holds even if the cluster restarts or its members change.
/// This machine's clock must be right to within five minutes. Thread-safe.
/// </remarks>
public sealed class PbftClient : IPbftClient, IAsyncDisposable
{
    private readonly EpochFollower _follower;
    private readonly KeyPair _keyPair;
    private readonly RequestDispatcher _requests;
    private readonly ReadDispatcher _reads;
    private readonly LongPollDispatcher _polls;
    private readonly ReceiptCollector _receipts;

    // Both are replaced with each epoch, under the follower's lock.
    private volatile ClientContext _context;
    private EpochRoute _route;

    // Disposed with this client, as is its key; null if both belong to the caller.
    private ClusterConnection? _ownConnection;
    private int _isDisposed;

    /// <param name="keyPair">The key of the client. Not disposed with the client.</param>
    /// <param name="transport">Reaches the replicas. Not disposed with the client.</param>
    /// <param name="verifier">
    /// Verifies signatures. If clients share it, a signature under many replies is verified only once.
    /// </param>
    /// <exception cref="ArgumentException">
    /// The options contradict themselves. The message lists all problems.
    /// </exception>
    internal PbftClient(
        ClusterInfo cluster,
        KeyPair keyPair,
        IClientTransport transport,
        SignatureVerifier verifier,
        PbftClientOptions? options = null,
        TimeProvider? time = null
    )
        : this(new(cluster, (_, _) => transport, verifier, time), keyPair, options, time) { }

    /// <summary>
    /// Makes a client that follows the epochs, and shares its mailbox with other clients of the same key.
    /// </summary>
    internal PbftClient(EpochFollower follower, KeyPair keyPair, PbftClientOptions? options, TimeProvider? time)
    {
        ArgumentNullException.ThrowIfNull(keyPair);
        options ??= new();
        if (options.Problems() is { Count: > 0 } problems)
            throw new ArgumentException(string.Join(' ', problems), nameof(options));

        (_follower, _keyPair, _route) = (follower, keyPair, follower.Current);
        _context = new(_route, keyPair, options, new(time ?? TimeProvider.System));
        _requests = new(_context);
        _reads = new(_context);
        _polls = new(_context);
        _receipts = new(this, () => _context, follower.Sources);
        follower.Add(Enter);
    }

    /// <summary>Connects to a cluster.</summary>
    /// <param name="where">
    /// The address of a silo, such as http://127.0.0.1:5080, or several of one Orleans cluster with commas. For a
    /// federation, the path of the client's folder, which <c>pbft keys init</c> or <c>pbft keys client</c> made. Its
    /// key is used, and a new one for a silo, unless <see cref="PbftClientOptions.KeyFile"/> is set.
    /// </param>
    /// <param name="options">How the client behaves.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentException">There is neither an address nor such a folder.</exception>
    /// <exception cref="PbftConnectionException">
    /// Nobody answers there, or the answer does not describe a cluster.
    /// </exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// Others than its owner can read the key file, or it has no key.
    /// </exception>
    /// <exception cref="IOException">The key file cannot be read or created.</exception>
    public static async Task<PbftClient> ConnectAsync(
        string where,
        PbftClientOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        var target = ClusterTarget.Parse(where) with { KeyPath = options?.KeyFile };
        var keys = target.CreateKeys();
        ClusterConnection? connection = null;
        try
        {
            connection = target.Connect(await target.DescribeAsync(cancellationToken), keys);
            var client = connection.CreateClient(keys, options is null ? null : options with { KeyFile = null });
            client._ownConnection = connection;
            return client;
        }
        catch
        {
            if (connection is not null)
                await connection.DisposeAsync();
            keys.Dispose();
            throw;
        }
    }

    /// <summary>The id of this client.</summary>
    public ClientId Id => _context.Signer.Client;

    /// <summary>The cluster that it talks to, in the newest epoch that it knows.</summary>
    public ClusterInfo Cluster => _context.Info;

    /// <summary>True if any request or read is unanswered.</summary>
    internal bool IsWaiting => _requests.IsWaiting || _reads.IsWaiting;

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">The cluster has no such service.</exception>
    public IPbftClient For(string service) => new OfService(this, Cluster.IndexOfService(service));

    /// <summary>Has one operation ordered and executed.</summary>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<OperationOutcome> SubmitAsync(
        ReadOnlyMemory<byte> operation,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(operation, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>Has one operation ordered and executed, with a time-out of its own.</summary>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, TimeSpan, CancellationToken)"/>
    public async Task<OperationOutcome> SubmitAsync(
        ReadOnlyMemory<byte> operation,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    )
    {
        var outcome = await SubmitAsync([operation], timeout, cancellationToken);
        return new(outcome.Results[0], outcome.View, outcome.Sequence, outcome.Replicas);
    }

    /// <summary>Has a bundle of operations ordered and executed, one after another with nothing in between.</summary>
    /// <param name="operations">
    /// 1 to B operations, together at most MaxRequestBytes long. Do not change them before the task ends.
    /// </param>
    /// <param name="cancellationToken">
    /// Stops waiting. Operations that were already sent may still be executed, once.
    /// </param>
    /// <exception cref="ArgumentException">There are no operations, too many, or they are too long.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled.</exception>
    /// <exception cref="PbftTimeoutException">
    /// Fewer than f + 1 equal answers came within <see cref="PbftClientOptions.RequestTimeout"/>. The outcome is
    /// unknown if <see cref="PbftException.MayHaveExecuted"/> is true.
    /// </exception>
    /// <exception cref="PbftBusyException">
    /// The cluster was too busy all that time, or too many requests wait in this client.
    /// </exception>
    /// <exception cref="PbftConnectionException">
    /// There was no connection to the cluster, or the client was disposed while the request waited.
    /// </exception>
    /// <exception cref="PbftSessionLostException">
    /// The cluster cannot say whether the operations were executed, or this machine's clock is wrong.
    /// </exception>
    /// <exception cref="PbftResultDroppedException">
    /// The operations were executed, but the cluster no longer keeps their results.
    /// </exception>
    /// <exception cref="ObjectDisposedException">The client was already disposed.</exception>
    public Task<BundleOutcome> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(operations, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>
    /// Has a bundle of operations ordered and executed, with a time-out of its own. Until then it waits through
    /// restarts and outages.
    /// </summary>
    /// <param name="operations">
    /// 1 to B operations, together at most MaxRequestBytes long. Do not change them before the task ends.
    /// </param>
    /// <param name="timeout">How long it may take in all, instead of <see cref="PbftClientOptions.RequestTimeout"/>.
    /// <see cref="Timeout.InfiniteTimeSpan"/> for ever.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time-out is neither above 0 nor infinite.</exception>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<BundleOutcome> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(service: 0, operations, timeout, cancellationToken);

    /// <summary>Answers one read-only operation, without ordering it if possible.</summary>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<OperationOutcome> QueryAsync(
        ReadOnlyMemory<byte> operation,
        CancellationToken cancellationToken = default
    ) => QueryAsync(operation, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>Answers one read-only operation, with a time-out of its own.</summary>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, TimeSpan, CancellationToken)"/>
    public async Task<OperationOutcome> QueryAsync(
        ReadOnlyMemory<byte> operation,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    )
    {
        var outcome = await QueryAsync([operation], timeout, cancellationToken);
        return new(outcome.Results[0], outcome.View, outcome.Sequence, outcome.Replicas) { Path = outcome.Path };
    }

    /// <summary>
    /// Answers read-only operations from one state of the service, without ordering them if possible.
    /// </summary>
    /// <remarks>
    /// The client asks all replicas. The answer is as new as if it had been ordered. The replicas may not agree in
    /// time, because a write is under way, one of them lies, or too many are silent. Then the operations are ordered
    /// like any others. So are operations that the service does not answer as a query, so an operation that writes does
    /// write.
    /// </remarks>
    /// <param name="operations">
    /// 1 to B read-only operations, together at most MaxRequestBytes long. Do not change them before the task ends.
    /// </param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentException">There are no operations, too many, or they are too long.</exception>
    /// <exception cref="PbftException">The operations had to be ordered, and
    /// <see cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> failed.</exception>
    public Task<BundleOutcome> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => QueryAsync(operations, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>Answers read-only operations from one state of the service, with a time-out of its own.</summary>
    /// <param name="operations">
    /// 1 to B read-only operations, together at most MaxRequestBytes long. Do not change them before the task ends.
    /// </param>
    /// <param name="timeout">
    /// How long it may take in all, including ordering. <see cref="Timeout.InfiniteTimeSpan"/> for ever.
    /// </param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time-out is neither above 0 nor infinite.</exception>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<BundleOutcome> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    ) => QueryAsync(service: 0, operations, timeout, cancellationToken);

    /// <summary>Has a quorum of replicas sign the receipt of an ordered operation (docs/guides/receipts.md).</summary>
    /// <param name="ledgerIndex">Its <see cref="OperationResult.LedgerIndex"/>, or an index from a history.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <returns>
    /// A verified receipt. It has the call and its result if this client's key made the call or may read it, unless
    /// they were erased.
    /// </returns>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    /// <exception cref="PbftOperationException">
    /// There is no such entry, or the replicas no longer retain it.
    /// </exception>
    /// <exception cref="PbftTimeoutException">
    /// No quorum signed within <see cref="PbftClientOptions.RequestTimeout"/>. It is safe to ask again.
    /// </exception>
    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default) =>
        _receipts.CollectAsync(ledgerIndex, cancellationToken);

    /// <summary>
    /// Gives up all requests and stops. A key and a transport that were given to the client stay open for their owners.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 1)
            return;
        _follower.Remove(Enter);
        await _receipts.DisposeAsync();
        await _requests.DisposeAsync();
        await _reads.DisposeAsync();
        _polls.Dispose();
        _route.Mailboxes.Return(_keyPair);
        if (_ownConnection is null)
            return;
        await _ownConnection.DisposeAsync();
        _keyPair.Dispose();
    }

    /// <summary>Continues with the replicas of an epoch. What is under way is sent to them.</summary>
    private void Enter(EpochRoute route)
    {
        if (route == _route)
            return;
        _context = new(route, _keyPair, _context.Options, _context.Clock);
        _requests.Enter(_context);
        _reads.Enter(_context);
        _polls.Enter(_context);
        _route.Mailboxes.Return(_keyPair);
        _route = route;
    }

    private Task<BundleOutcome> SubmitAsync(
        int service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) =>
        _requests.SubmitAsync(
            Prepare(service, operations, timeout),
            _context.Now,
            timeout,
            parent: null,
            cancellationToken
        );

    private async Task<BundleOutcome> QueryAsync(
        int service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var bundle = Prepare(service, operations, timeout);
        cancellationToken.ThrowIfCancellationRequested();
        var began = _context.Now;
        var span = CallSpans.Start(SpanNames.Read, _context, bundle);
        try
        {
            if (await _reads.TryReadAsync(bundle, timeout, cancellationToken) is { } outcome)
            {
                ClientMetrics.OnRead(ReadOutcome.Accepted);
                ClientMetrics.OnAccepted(_context.Now.Since(began));
                span?.SetTag(PbftTelemetry.Sequence, outcome.Sequence.Value).SetTag(PbftTelemetry.Outcome, "accepted");
                return outcome;
            }

            ClientMetrics.OnRead(ReadOutcome.Ordered);
            span?.SetTag(PbftTelemetry.Outcome, "ordered");
            return await _requests.SubmitAsync(bundle, began, timeout, span, cancellationToken);
        }
        catch (Exception failure) when (span is not null && failure is not OperationCanceledException)
        {
            span.SetStatus(ActivityStatusCode.Error, failure.Message)
                .SetTag(PbftTelemetry.ErrorType, failure.GetType().FullName);
            throw;
        }
        finally
        {
            if (span is not null)
                Spans.End(span);
        }
    }

    /// <summary>Checks the arguments of a call, and addresses its operations to their service.</summary>
    private ReadOnlyMemory<byte>[] Prepare(
        int service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout
    )
    {
        ArgumentNullException.ThrowIfNull(operations);
        if (ExecutionScope.Current is { } scope)
            throw scope.Refuse("a PbftClient");
        if (timeout != Timeout.InfiniteTimeSpan)
            ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeout, TimeSpan.Zero);
        var (bundle, limits) = (Cluster.Address(operations, service), _context.Protocol);
        if (bundle.Length < 1 || bundle.Length > limits.MaxOperationsPerRequest)
        {
            throw new ArgumentException(
                $"A request has 1 to {limits.MaxOperationsPerRequest} operations, not {bundle.Length}.",
                nameof(operations)
            );
        }

        var bytes = _context.RequestBytes(bundle.Length, bundle.Sum(static operation => (long)operation.Length));
        return bytes <= limits.MaxRequestBytes
            ? bundle
            : throw new ArgumentException(
                $"The request takes {bytes} bytes; this cluster allows {limits.MaxRequestBytes}.",
                nameof(operations)
            );
    }

    /// <summary>The same client, for one of the cluster's services.</summary>
    private sealed class OfService(PbftClient client, int service) : IPbftClient
    {
        public IPbftClient For(string service) => client.For(service);

        Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
            client._polls.WaitAsync(client.Prepare(service, [operation], Timeout.InfiniteTimeSpan), cancellationToken);

        public Task<BundleOutcome> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => client.SubmitAsync(service, operations, client._context.Options.RequestTimeout, cancellationToken);

        public Task<BundleOutcome> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => client.QueryAsync(service, operations, client._context.Options.RequestTimeout, cancellationToken);

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            client.GetReceiptAsync(ledgerIndex, cancellationToken);
    }
}
