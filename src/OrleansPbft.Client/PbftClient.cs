namespace OrleansPbft;

/// <summary>
/// A client of a PBFT cluster. The client signs requests with its own key, and accepts an answer when f + 1 replicas
/// send matching replies. At most f replicas are faulty, so at least one of those replies is correct.
/// </summary>
/// <remarks>
/// <para>The client retransmits a request until the request is answered or times out, and reconnects if necessary. A
/// retransmission has the same session and request number, so the cluster executes the request at most once, even if
/// the cluster restarts or its members change.</para>
/// <para>The client is thread-safe. It combines concurrent calls into shared requests
/// (<see cref="PbftClientOptions.SharesRequests"/>), so keep one client for many calls.</para>
/// <para>The client's sessions expire, so this machine's clock must be right to within five minutes.</para>
/// </remarks>
/// <example>
/// <code>
/// await using var client = await PbftClient.ConnectAsync(new() { Endpoints = [new("http://127.0.0.1:5080")] });
/// var store = new KeyValueClient(client);
/// await store.PutAsync("greeting", "hello"u8.ToArray());
/// Console.WriteLine(await store.GetAsync("greeting")); // hello
/// </code>
/// </example>
public sealed class PbftClient : IPbftClient, IAsyncDisposable
{
    private readonly EpochFollower _follower;
    private readonly KeyPair _keyPair;
    private readonly RequestDispatcher _requests;
    private readonly ReadDispatcher _reads;
    private readonly LongPollDispatcher _polls;
    private readonly ReceiptCollector _receipts;

    // The context and the route are replaced in each new epoch, under the lock of the EpochFollower.
    private volatile ClientContext _context;
    private EpochRoute _route;

    // Set only by ConnectAsync. The client then owns the target and the connection, and disposes of both.
    private ClusterTarget? _ownTarget;
    private int _isDisposed;

    /// <summary>
    /// Creates a client that switches to each new epoch that <paramref name="follower"/> verifies. Clients with the
    /// same follower and key share one <see cref="ClientMailbox"/>.
    /// </summary>
    /// <param name="keyPair">The key of the client. Not disposed with the client.</param>
    /// <exception cref="ArgumentException">The options contradict themselves. The message lists all problems.</exception>
    internal PbftClient(EpochFollower follower, KeyPair keyPair, PbftClientOptions? options, TimeProvider? time)
    {
        ArgumentNullException.ThrowIfNull(keyPair);
        options ??= new();
        if (options.Problems() is { Count: > 0 } problems)
            throw new ArgumentException(string.Join(' ', problems), nameof(options));

        _follower = follower;
        _keyPair = keyPair;
        _route = follower.Current;
        _context = new(_route, keyPair, options, new(time ?? TimeProvider.System));
        var slowUsers = new SlowUsers();
        _requests = new(_context, slowUsers);
        _reads = new(_context, slowUsers);
        _polls = new(_context);
        _receipts = new(this, () => _context);
        follower.Add(Enter);
    }

    /// <summary>A host replaces this with the instance that all its routes share.</summary>
    internal SkippedMembers Skipped { get; set; } = new();

    SkippedMembers IPbftClient.Skipped => Skipped;

    IPbftClient IPbftClient.Signer => this;

    ClusterInfo IPbftClient.Cluster => Cluster;

    Sealer IPbftClient.Sealer => field ??= new(_keyPair);

    ReceiptBatcher IPbftClient.OwnReceipts => field ??= new(this);

    /// <summary>Creates a client. In a web server or a silo, call <c>AddPbftClient</c> with the same options.</summary>
    /// <remarks>
    /// With a <see cref="PbftClientOptions.Folder"/> or a <see cref="PbftClientOptions.Cluster"/>, no silo is contacted
    /// before the first call. Otherwise a silo is asked for the replicas' keys.
    /// </remarks>
    /// <param name="options">Where the cluster is, and optionally the client's key and limits.</param>
    /// <param name="cancellationToken">Cancels the wait for the silo.</param>
    /// <returns>A client that has its own connection. Dispose of the client to close it.</returns>
    /// <exception cref="ArgumentException">The options are invalid, or do not specify the cluster.</exception>
    /// <exception cref="PbftConnectionException">
    /// No silo answers at the address, or the response does not describe a cluster.
    /// </exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// Users other than the owner can read the key file, or the file contains no key.
    /// </exception>
    /// <exception cref="InvalidDataException">The cluster file in the folder is invalid.</exception>
    /// <exception cref="IOException">A file cannot be read, or the key file cannot be created.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled.</exception>
    /// <example>
    /// A key file gives the client the same id in every run:
    /// <code>
    /// var options = new PbftClientOptions { Endpoints = [new("http://127.0.0.1:5080")], KeyFile = "client.key" };
    /// await using var client = await PbftClient.ConnectAsync(options);
    /// </code>
    /// </example>
    public static async Task<PbftClient> ConnectAsync(
        PbftClientOptions options,
        CancellationToken cancellationToken = default
    )
    {
        var target = ClusterTarget.Load(options);
        try
        {
            var connection = await target.ConnectAsync(cancellationToken);
            return new(connection, target.Key, target.Options, time: null) { _ownTarget = target };
        }
        catch
        {
            target.Dispose();
            throw;
        }
    }

    /// <inheritdoc/>
    public ClientId Id => _context.Signer.Client;

    /// <summary>Describes the cluster, as of the newest configuration that this client has verified.</summary>
    public ClusterInfo Cluster => _context.Info;

    /// <summary>True if any request or read is unanswered.</summary>
    internal bool IsWaiting => _requests.IsWaiting || _reads.IsWaiting;

    /// <summary>True if the connection has ended permanently, as when the silo now serves another cluster.</summary>
    internal bool IsClosed => _context.Transport.State == TransportState.Closed;

    /// <inheritdoc/>
    /// <exception cref="ArgumentException">The cluster has no such service.</exception>
    public IPbftClient For(string service) => new OfService(this, Cluster.IndexOfService(service));

    /// <summary>Submits one operation to the cluster's first service, to be ordered and executed at most once.</summary>
    /// <param name="operation">
    /// The operation in the service's encoding. The signed request must fit in the cluster's <c>MaxRequestBytes</c>
    /// (default 256 KiB). Do not change the bytes before the task completes.
    /// </param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <returns>
    /// The result on which f + 1 replicas agree. If the service refuses the operation, the method does not throw, so
    /// check the result's <see cref="OperationResult.Status"/>.
    /// </returns>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"
    ///     path="/*[not(self::summary or self::param)]"/>
    public Task<OperationAnswer> SubmitAsync(
        ReadOnlyMemory<byte> operation,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(operation, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>Submits one operation to be ordered and executed, with a time-out for this call.</summary>
    /// <returns>The result on which f + 1 replicas agree. Check its <see cref="OperationResult.Status"/>.</returns>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, TimeSpan, CancellationToken)"/>
    public async Task<OperationAnswer> SubmitAsync(
        ReadOnlyMemory<byte> operation,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    )
    {
        var outcome = await SubmitAsync([operation], timeout, cancellationToken);
        return new(outcome.Results[0], outcome.View, outcome.Sequence, outcome.Replicas);
    }

    /// <summary>
    /// Submits a bundle of operations. The replicas execute the operations at most once, in the given order, with no
    /// other operation in between.
    /// </summary>
    /// <remarks>
    /// <para>A bundle is not a transaction. A completed operation stays in effect, even if others fail. The replicas
    /// may end a bundle after any operation, for example at a limit of its batch. The remaining operations are then
    /// <see cref="ExecutionStatus.NotExecuted"/>, and can be sent again.</para>
    /// <para>Calling this method again creates a new request, which the cluster executes again. So after a failure with
    /// <see cref="PbftException.MayHaveExecuted"/>, read the state before you repeat an operation that is not
    /// idempotent.</para>
    /// </remarks>
    /// <param name="operations">
    /// The operations in the service's encoding. The number of operations must be 1 to the cluster's
    /// <c>MaxOperationsPerRequest</c> (default 1,024), and the signed request must fit in <c>MaxRequestBytes</c>
    /// (default 256 KiB). Do not change the bytes before the task completes.
    /// </param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <returns>
    /// The results on which f + 1 replicas agree, in the order of the operations. If the service refuses an operation,
    /// the method does not throw, so check the <see cref="OperationResult.Status"/> of each result.
    /// </returns>
    /// <exception cref="ArgumentException">The bundle is empty, has too many operations, or has too many bytes.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled.</exception>
    /// <exception cref="PbftTimeoutException">
    /// Fewer than f + 1 matching replies arrived before the time-out, which is
    /// <see cref="PbftClientOptions.RequestTimeout"/> by default. The outcome is unknown if
    /// <see cref="PbftException.MayHaveExecuted"/> is true.
    /// </exception>
    /// <exception cref="PbftBusyException">
    /// The cluster was too busy until the time-out, or <see cref="PbftClientOptions.MaxWaitingCalls"/> calls are
    /// already queued in this client.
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
    /// <exception cref="PbftNotListedException">This client is not on the cluster's list of allowed clients.</exception>
    /// <exception cref="PbftFaultyClusterException">The replies show that more than f replicas are faulty.</exception>
    /// <exception cref="OperationRejectedException">
    /// The caller is code that the replicas execute, such as a replicated grain. Such code must not use a client.
    /// </exception>
    /// <exception cref="ObjectDisposedException">The client was already disposed.</exception>
    /// <example>
    /// <code>
    /// BundleAnswer outcome = await client
    ///     .For("KeyValueStore")
    ///     .SubmitAsync([KeyValueOperation.Put("greeting", "hello"u8), KeyValueOperation.Increment("edits")]);
    /// Console.WriteLine(KeyValueAnswer.Of(outcome, index: 1)); // the new number of edits
    /// </code>
    /// </example>
    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(operations, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>
    /// Submits a bundle of operations to be ordered and executed, with a time-out for this call. Until the time-out,
    /// the client keeps retransmitting the request, also through restarts and outages of the cluster.
    /// </summary>
    /// <param name="operations">
    /// The operations in the service's encoding. The number of operations must be 1 to the cluster's
    /// <c>MaxOperationsPerRequest</c> (default 1,024), and the signed request must fit in <c>MaxRequestBytes</c>
    /// (default 256 KiB). Do not change the bytes before the task completes.
    /// </param>
    /// <param name="timeout">
    /// The limit for the whole call, which replaces <see cref="PbftClientOptions.RequestTimeout"/>.
    /// <see cref="Timeout.InfiniteTimeSpan"/> means no limit.
    /// </param>
    /// <param name="cancellationToken">
    /// Cancels the wait. An operation that was already sent may still be executed, at most once.
    /// </param>
    /// <exception cref="ArgumentOutOfRangeException">The time-out is neither above 0 nor infinite.</exception>
    /// <inheritdoc cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"
    ///     path="/*[not(self::summary or self::param)]"/>
    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    ) => SubmitAsync(service: 0, operations, timeout, cancellationToken);

    /// <summary>Runs one read-only operation on the cluster's first service, without ordering if possible.</summary>
    /// <returns>The result on which f + 1 replicas agree. Check its <see cref="OperationResult.Status"/>.</returns>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<OperationAnswer> QueryAsync(
        ReadOnlyMemory<byte> operation,
        CancellationToken cancellationToken = default
    ) => QueryAsync(operation, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>Runs one read-only operation, with a time-out for this call.</summary>
    /// <returns>The result on which f + 1 replicas agree. Check its <see cref="OperationResult.Status"/>.</returns>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, TimeSpan, CancellationToken)"/>
    public async Task<OperationAnswer> QueryAsync(
        ReadOnlyMemory<byte> operation,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    )
    {
        var outcome = await QueryAsync([operation], timeout, cancellationToken);
        return new(outcome.Results[0], outcome.View, outcome.Sequence, outcome.Replicas) { Path = outcome.Path };
    }

    /// <summary>Runs read-only operations against a single state of the service, without ordering them if possible.</summary>
    /// <remarks>
    /// <para>The client asks all replicas directly. The read is linearizable: the results reflect every write that
    /// completed before the call began.</para>
    /// <para>The replies may not match in time, because a write is in progress, a replica lies, or too many replicas
    /// are silent. The client then submits the operations as an ordered request. The client does the same if the
    /// service does not accept an operation as a query, so a write that you pass to this method takes effect.</para>
    /// </remarks>
    /// <param name="operations">
    /// The read-only operations in the service's encoding. The number of operations must be 1 to the cluster's
    /// <c>MaxOperationsPerRequest</c> (default 1,024), and the signed request must fit in <c>MaxRequestBytes</c>
    /// (default 256 KiB). Do not change the bytes before the task completes.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>
    /// The results on which f + 1 replicas agree, in the order of the operations. Check the
    /// <see cref="OperationResult.Status"/> of each result. <see cref="BundleAnswer.Path"/> says whether the read had
    /// to be ordered.
    /// </returns>
    /// <exception cref="ArgumentException">The bundle is empty, has too many operations, or has too many bytes.</exception>
    /// <exception cref="PbftException">
    /// No result was accepted, for one of the reasons that
    /// <see cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> lists.
    /// </exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled.</exception>
    /// <exception cref="ObjectDisposedException">The client was already disposed.</exception>
    /// <example>
    /// Reads two keys with no write in between:
    /// <code>
    /// BundleAnswer outcome = await client
    ///     .For("KeyValueStore")
    ///     .QueryAsync([KeyValueOperation.Get("greeting"), KeyValueOperation.Get("edits")]);
    /// </code>
    /// </example>
    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken = default
    ) => QueryAsync(operations, _context.Options.RequestTimeout, cancellationToken);

    /// <summary>Runs read-only operations against a single state of the service, with a time-out for this call.</summary>
    /// <param name="operations">
    /// The read-only operations in the service's encoding. The number of operations must be 1 to the cluster's
    /// <c>MaxOperationsPerRequest</c> (default 1,024), and the signed request must fit in <c>MaxRequestBytes</c>
    /// (default 256 KiB). Do not change the bytes before the task completes.
    /// </param>
    /// <param name="timeout">
    /// The limit for the whole call, including a fallback to ordering. <see cref="Timeout.InfiniteTimeSpan"/> means no
    /// limit.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time-out is neither above 0 nor infinite.</exception>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"
    ///     path="/*[not(self::summary or self::param)]"/>
    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    ) => QueryAsync(service: 0, operations, timeout, cancellationToken);

    /// <summary>Gets the <see cref="Receipt"/> of an ordered operation (see <c>pbft docs receipts</c>).</summary>
    /// <param name="ledgerIndex">
    /// The operation's <see cref="OperationResult.LedgerIndex"/>, or the <see cref="LedgerEntry.Index"/> of an entry in
    /// a history.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>
    /// A verified receipt. The receipt includes the call and its result if this client made the call or may read the
    /// call, unless they were erased from the ledger.
    /// </returns>
    /// <exception cref="ArgumentOutOfRangeException">The index is negative.</exception>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    /// <exception cref="PbftOperationException">There is no such entry, or the replicas no longer retain it.</exception>
    /// <exception cref="PbftTimeoutException">
    /// No quorum signed within <see cref="PbftClientOptions.RequestTimeout"/>. It is safe to ask again.
    /// </exception>
    /// <exception cref="PbftException">
    /// Reading the ledger failed for another reason. The derived type indicates the cause.
    /// </exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled.</exception>
    /// <exception cref="ObjectDisposedException">The client was already disposed.</exception>
    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default) =>
        _receipts.CollectAsync(ledgerIndex, cancellationToken);

    /// <summary>
    /// Closes the client. Pending calls fail with a <see cref="PbftConnectionException"/>, but requests that were
    /// already sent may still be executed.
    /// </summary>
    /// <remarks>
    /// A client from <see cref="ConnectAsync"/> also disposes of its connection, and of its key unless that came from
    /// <see cref="PbftClientOptions.Key"/>.
    /// </remarks>
    /// <returns>A task that completes when the client is closed.</returns>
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
        if (_ownTarget is null)
            return;
        await _follower.DisposeAsync();
        _ownTarget.Dispose();
    }

    /// <summary>Switches to the replicas of a new epoch, and sends the unanswered requests to those replicas.</summary>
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

    private Task<BundleAnswer> SubmitAsync(
        int service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) =>
        _requests.SubmitAsync(
            Prepare(service, operations, timeout),
            _context.Now,
            timeout,
            Spans.CallersContext(),
            cancellationToken
        );

    private async Task<BundleAnswer> QueryAsync(
        int service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var bundle = Prepare(service, operations, timeout);
        cancellationToken.ThrowIfCancellationRequested();
        var began = _context.Now;
        var trace = Spans.CallersContext();
        var span = CallSpans.Start(SpanNames.Read, _context, bundle, ref trace);
        try
        {
            if (await _reads.TryReadAsync(bundle, timeout, cancellationToken) is { } outcome)
            {
                ClientMetrics.OnRead(ReadOutcome.Accepted);
                ClientMetrics.OnAccepted(_context.Now.Since(began));
                if (span is not null)
                    CallSpans.SetOutcome(span, outcome).SetTag(PbftTelemetry.Outcome, "accepted");
                return outcome;
            }

            ClientMetrics.OnRead(ReadOutcome.Ordered);
            span?.SetTag(PbftTelemetry.Outcome, "ordered");
            return await _requests.SubmitAsync(bundle, began, timeout, trace, cancellationToken);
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
        if (
            _context.Options.CallIds is { } callIds
            && Cluster.Services[service] == GrainCall.Service
            && operations.Any(GrainCall.UsesOwnId)
        )
            callIds.RequireOneKey();
        var (bundle, limits) = (Cluster.Address(operations, service), _context.Protocol);
        if (bundle.Length < 1 || bundle.Length > limits.MaxOperationsPerRequest)
        {
            throw new ArgumentException(
                $"A request must contain 1 to {limits.MaxOperationsPerRequest} operations, not {bundle.Length}.",
                nameof(operations)
            );
        }

        var bytes = _context.RequestBytes(bundle.Length, bundle.Sum(static operation => (long)operation.Length));
        return bytes <= limits.MaxRequestBytes
            ? bundle
            : throw new ArgumentException(
                $"The request is {bytes} bytes long; this cluster allows {limits.MaxRequestBytes}.",
                nameof(operations)
            );
    }

    /// <summary>A view of the client that addresses every operation to the service with the given index.</summary>
    private sealed class OfService(PbftClient client, int service) : IPbftClient
    {
        public ClientId Id => client.Id;

        public IPbftClient Signer => client;

        public IPbftClient For(string service) => client.For(service);

        Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
            client._polls.WaitAsync(client.Prepare(service, [operation], Timeout.InfiniteTimeSpan), cancellationToken);

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => client.SubmitAsync(service, operations, client._context.Options.RequestTimeout, cancellationToken);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => client.QueryAsync(service, operations, client._context.Options.RequestTimeout, cancellationToken);

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            client.GetReceiptAsync(ledgerIndex, cancellationToken);
    }
}
