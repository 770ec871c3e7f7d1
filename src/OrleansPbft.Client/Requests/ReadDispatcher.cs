namespace OrleansPbft.Client;

/// <summary>
/// Sends a client's queries as READ messages. <see cref="QuorumRead"/> decides whether the replies suffice.
/// Thread-safe.
/// </summary>
/// <remarks>
/// Concurrent queries share a READ. A query joins only a READ that has not been sent yet. Otherwise the query could
/// miss a write that completed before the query began, and would not be linearizable.
/// </remarks>
internal sealed class ReadDispatcher : IReplyHandler, IAsyncDisposable
{
    /// <summary>Further READs would only wait at the replicas, until they time out and are executed again in order.</summary>
    private const int FullReadWindow = 4;

    /// <summary>
    /// While this many READs are in flight, further single-operation queries stay queued, so that they are combined
    /// into one READ. They are sent earlier only if they fill more than half of a READ.
    /// </summary>
    private const int SmallReadWindow = 2;

    /// <summary>
    /// From this many grain calls on, only f + 1 replicas execute a READ. With fewer calls, or with the cheap operations of
    /// other services, that saves too little to pay for the probe's signature and for waiting for particular replicas.
    /// </summary>
    private const int LargeReadCalls = 8;

    private readonly Lock _gate = new(); // guards everything below
    private readonly CallQueue<PendingQuery> _queue;
    private readonly Dictionary<long, OpenRead> _reads = [];
    private readonly DeadlineTimer _timer;
    private volatile ClientContext _context;
    private ExecutorRotation _rotation;
    private int _queries; // the number of queries that are queued or in flight
    private bool _isDisposed;

    public ReadDispatcher(ClientContext context, SlowUsers slowUsers)
    {
        _context = context;
        _rotation = new(context.Cluster.All, context.Cluster.WeakQuorum);
        _timer = new(context.Time, OnTimer);
        _queue = new(() => _context, _gate, _timer, slowUsers, isRead: true, StartReads);
        context.Mailbox.Add(this);
    }

    public bool IsWaiting
    {
        get
        {
            lock (_gate)
                return _queries > 0;
        }
    }

    private PendingQuery[] Queries => [.. _queue.Calls, .. _reads.Values.SelectMany(static read => read.Queries)];

    /// <summary>Asks all replicas. The result is null if they do not agree in time, so that the operations must be ordered.</summary>
    /// <exception cref="PbftBusyException">Too many queries are under way.</exception>
    public Task<BundleAnswer?> TryReadAsync(
        ReadOnlyMemory<byte>[] operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var (options, now) = (_context.Options, _context.Now);
        var query = new PendingQuery(this, operations, now, timeout);
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(PbftClient));
            if (_queries >= options.MaxWaitingCalls)
            {
                throw new PbftBusyException(
                    $"This client already has {options.MaxWaitingCalls} reads under way.",
                    options.RetransmitAfter,
                    mayHaveExecuted: false
                );
            }

            if (_context.Transport.State == TransportState.Closed)
                return Task.FromResult<BundleAnswer?>(null); // the ordered fallback reports the closed connection
            _queries++;
            _queue.Add(query);
            _timer.FireBy(query.Deadline, now);
            query.Cancellation = cancellationToken.UnsafeRegister(
                static (query, token) => ((PendingQuery)query!).Dispatcher.Cancel((PendingQuery)query, token),
                query
            );
        }

        StartReads();
        return query.Task;
    }

    /// <summary>
    /// Returns a random number for a READ. A counter would repeat after a restart, or in another process with the same
    /// key, and an old reply could then match a new READ.
    /// </summary>
    public static long NewNumber() =>
        Math.Max(1, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue);

    /// <summary>Switches to the replicas of a new epoch. Pending queries fall back to ordered requests to those replicas.</summary>
    public void Enter(ClientContext context)
    {
        lock (_gate)
        {
            _context.Mailbox.Remove(this);
            _context = context;
            _rotation = new(context.Cluster.All, context.Cluster.WeakQuorum);
            context.Mailbox.Add(this);
            EndAll(static () => null);
        }
    }

    public bool Wants(MessageKind kind, RequestId request)
    {
        if (kind != MessageKind.ReadReply)
            return false;
        lock (_gate)
            return _reads.ContainsKey(request.Number);
    }

    public void OnReply(ClientMailbox from, in Input reply)
    {
        if (reply.Kind != InputKind.ReadReply || reply.ReadReply.Client != _context.Signer.Client)
            return;
        OpenRead? read;
        ReadAction step;
        lock (_gate)
        {
            var now = _context.Now;
            if (from != _context.Mailbox || !_reads.TryGetValue(reply.ReadReply.Number, out read))
                return;
            step = read.Machine.OnReply(now, reply.ReadReply);
            Advance(read, step, now);
        }

        if (step == ReadAction.Resend)
            Send(read, _context.Cluster.All);
        else if (step != ReadAction.Wait)
            StartReads();
    }

    public void OnConnected(ReplicaSet replicas)
    {
        OpenRead[] reads;
        lock (_gate)
            reads = [.. _reads.Values];
        foreach (var read in reads)
            Send(read, replicas);
    }

    public void OnNotListed() =>
        EndAll(() => new PbftNotListedException(_context.Signer.Client, mayHaveExecuted: false));

    public void OnClosed() => EndAll(static () => null); // the ordered fallback reports the closed connection

    public ValueTask DisposeAsync()
    {
        lock (_gate)
            _isDisposed = true;
        EndAll(static () =>
            new PbftConnectionException("The client was closed before the answer came.", mayHaveExecuted: false)
        );
        _context.Mailbox.Remove(this);
        return _timer.DisposeAsync();
    }

    /// <summary>
    /// Combines queued queries into READs, and signs and sends those READs until no more may be in flight. The caller
    /// must not hold the lock.
    /// </summary>
    private void StartReads()
    {
        while (TakeRead(out var context) is { } read)
        {
            var probed = context.Cluster.All.Except(read.Machine.Executors);
            Read? probe;
            try
            {
                probe = probed.Count == 0 ? null : context.Signer.SignRead(read.Number, []);
                read.Signed = context.SignerOf(read.Operations).SignRead(read.Number, read.Operations);
            }
            catch (Exception failure)
                when (failure is CryptographicException or ObjectDisposedException or ArgumentException)
            {
                lock (_gate)
                    Array.ForEach(read.Queries, query => End(query, failure: failure));
                continue;
            }

            context.Transport.Send(read.Machine.Executors, read.Signed.Envelope, trace: default);
            if (probe is not null)
                context.Transport.Send(probed, probe.Envelope, trace: default);
        }
    }

    private OpenRead? TakeRead(out ClientContext context)
    {
        lock (_gate)
        {
            context = _context;
            var now = context.Now;
            if (
                !_queue.TryFindTurn(now)
                || (_queue is { IsFirstShared: true, HasLargeResults: false } && _reads.Count >= FullReadWindow)
            )
                return null;
            var mayWait = _queue.IsFirstShared && !_queue.IsNearlyFull;
            if (mayWait && (_queue.IsPaused || _reads.Count >= SmallReadWindow))
                return null;
            var number = NewNumber();
            var queries = _queue.Take(now, out _);
            var timeout = context.Options.RetransmitAfter;
            var rotation = IsLarge(queries) ? _rotation : null;
            var machine = new QuorumRead(context.Cluster, context.Signer.Client, number, now, timeout, rotation);
            var read = new OpenRead(number, queries, machine);
            foreach (var query in queries)
                query.Read = read;
            _reads.Add(number, read);
            _timer.FireBy(read.Machine.Due, now);
            return read;
        }
    }

    private bool IsLarge(PendingQuery[] queries)
    {
        var services = _context.Info.Services;
        return queries.Sum(static query => query.Operations.Length) >= LargeReadCalls
            && (services.Count == 1 ? 0 : ServiceAddress.Find(queries[0].Operations[0].Span, services.Count))
                is { } index
            && services[index] == GrainCall.Service;
    }

    private void Send(OpenRead read, ReplicaSet to)
    {
        if (read.Signed is { } signed)
            _context.Transport.Send(to, signed.Envelope, trace: default);
    }

    private void OnTimer()
    {
        OpenRead[] again;
        lock (_gate)
        {
            _timer.Reset();
            var now = _context.Now;
            foreach (var query in Queries)
            {
                if (query.Deadline <= now)
                    End(query);
                else if (!query.HasEnded)
                    _timer.FireBy(query.Deadline, now);
            }

            again = Array.FindAll(_reads.Values.ToArray(), read => Advance(read, read.Machine.Tick(now), now));
        }

        foreach (var read in again)
            Send(read, _context.Cluster.All);
        StartReads();
    }

    /// <summary>Carries out a decision of the read's state machine. Returns true if the read must be sent again.</summary>
    private bool Advance(OpenRead read, ReadAction step, Instant now)
    {
        if (step is not (ReadAction.Accept or ReadAction.Order))
        {
            if (step == ReadAction.Resend)
                ClientMetrics.OnRead(ReadOutcome.AskedAgain);
            _timer.FireBy(read.Machine.Due, now);
            return step == ReadAction.Resend;
        }

        _reads.Remove(read.Number);
        if (read.Machine.Accepted is not { } agreed)
        {
            Array.ForEach(read.Queries, query => End(query));
            if (now.Since(read.Queries[0].TakenAt) >= _context.Options.RetransmitAfter)
                OnTimedOut(read);
        }
        else if (OperationResults.TryRead(agreed.Results, out var results) && results.Length == read.Operations.Length)
        {
            Array.ForEach(read.Queries, static query => query.Read = null);
            _queue.Complete(
                read.Queries,
                new(results, agreed.View, agreed.Sequence, agreed.Agreed) { Path = AnswerPath.Quorum },
                (query, outcome) => End(query, QuorumRead.NeedsOrdering(outcome.Results) ? null : outcome)
            );
        }
        else
        {
            var message = $"Replicas {agreed.Agreed} agreed on an answer to a read that no correct replica gives.";
            Array.ForEach(read.Queries, query => End(query, failure: new PbftFaultyClusterException(message)));
        }

        return false;
    }

    /// <summary>
    /// Submits the queued queries as ordered requests too. The replicas may still be working on the READ, so further
    /// READs would pile up behind it.
    /// </summary>
    private void OnTimedOut(OpenRead read)
    {
        _queue.OnTimedOut(read.Queries);
        foreach (var query in _queue.Calls.ToArray())
            End(query);
    }

    private void Cancel(PendingQuery query, CancellationToken token)
    {
        lock (_gate)
        {
            if (query.TrySetCanceled(token))
                Withdraw(query);
        }

        ThreadPool.UnsafeQueueUserWorkItem(static dispatcher => dispatcher.StartReads(), this, preferLocal: false);
    }

    /// <summary>
    /// Fails all queries. If <paramref name="makeFailure"/> returns null, the queries fall back to ordering instead.
    /// </summary>
    private void EndAll(Func<Exception?> makeFailure)
    {
        lock (_gate)
        {
            foreach (var query in Queries)
                End(query, failure: makeFailure());
        }
    }

    /// <summary>Completes a pending query. With neither an outcome nor a failure, the query falls back to ordering.</summary>
    private void End(PendingQuery query, BundleAnswer? outcome = null, Exception? failure = null)
    {
        if (failure is null ? query.TrySetResult(outcome) : query.TrySetException(failure))
            Withdraw(query);
    }

    private void Withdraw(PendingQuery query)
    {
        _queries--;
        _queue.Remove(query);
        query.Cancellation.Unregister(); // Dispose would wait for a callback, which may wait for the lock
        if (query.Read is { } read && --read.Waiting == 0)
            _reads.Remove(read.Number);
    }
}
