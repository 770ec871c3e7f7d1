namespace OrleansPbft.Core;

/// <summary>
/// The primary's queue of requests that wait to be ordered. Clients take turns, and so do the sessions of each client.
/// So a client that sends many requests cannot starve the others.
/// </summary>
/// <remarks>
/// <para>The scheduling is deficit round robin. In each turn a client gets one request into a batch. A request larger
/// than <see cref="TurnBytes"/> puts its client in debt, and the client skips turns until the debt is paid. So clients
/// also share the bytes evenly. Each operation after a request's first counts as <see cref="OperationBytes"/> more
/// bytes, because even a short operation takes time.</para>
/// <para>A client has at most <see cref="Share"/> requests in flight (proposed and not yet executed), so a flooding
/// client cannot fill every batch and slow down light clients. The queue has no limit of its own: the replica hands
/// over only the requests that it has admitted.</para>
/// </remarks>
internal sealed class RequestQueue
{
    /// <summary>How many bytes a turn is worth. Requests up to this size all count the same.</summary>
    public const int TurnBytes = 4096;

    /// <summary>
    /// The bytes charged for an operation, in addition to its own size. So a turn is worth about 30 short operations,
    /// and a batch holds about 6,000.
    /// </summary>
    public const int OperationBytes = 128;

    /// <summary>The fixed overhead of agreeing on a batch, expressed as the number of requests that cost as much.</summary>
    public const int BatchCost = 8;

    private readonly Dictionary<ClientId, ClientQueue> _byClient = [];
    private readonly Queue<ClientQueue> _turns = [];
    private readonly List<ClientQueue> _idle = [];

    public int Count { get; private set; }

    /// <summary>
    /// How many requests a client may have in flight, as last computed by <see cref="ComputeShares"/>. It is unlimited
    /// before the first call.
    /// </summary>
    /// <remarks>
    /// Picture rounds in which every client takes one turn, and a client that has run out of requests skips its turn.
    /// The share is the number of rounds in which at most <see cref="BatchCost"/> turns are skipped in total. A lone
    /// client is unlimited. Beside one client that sends one request at a time, the share is 9. Beside nine or more
    /// such clients, it is 1. If all clients send many requests, the share is large.
    /// </remarks>
    public int Share { get; private set; } = int.MaxValue;

    /// <summary>How many waiting requests are within their client's share, as last found by <see cref="ComputeShares"/>.</summary>
    public int Ready { get; private set; }

    /// <summary>How many requests will be ready soon; see <see cref="Expect"/>.</summary>
    public int Expected { get; private set; }

    public long ReadyBytes { get; private set; }

    /// <summary>
    /// When the oldest ready request arrived, or came within its client's share if that was later. Only clients that
    /// ask for no more than their share count. <see cref="Instant.Never"/> if there is none.
    /// </summary>
    public Instant ReadySince { get; private set; } = Instant.Never;

    /// <summary>When the first <see cref="Pause"/> of a waiting client ends, as last found by <see cref="ComputeShares"/>.</summary>
    public Instant PausedUntil { get; private set; } = Instant.Never;

    /// <summary>Holds back a client's requests until a time. Then the client starts again with one request in flight.</summary>
    public void Pause(ClientId client, Instant until)
    {
        if (_byClient.TryGetValue(client, out var queue))
            (queue.PausedUntil, queue.MaxInFlight) = (until, 1);
    }

    /// <summary>
    /// Adds a request at the end of its session's queue. With <paramref name="goesFirst"/>, the request goes before all
    /// other requests of its client.
    /// </summary>
    public void Add(Request request, Instant now, bool goesFirst = false)
    {
        var queue = QueueOf(request.Id.Client);
        queue.Add(new(request, now), goesFirst);
        CountFollowUp(queue, request);
        Count++;
        if (queue.HasTurn)
            return;
        queue.HasTurn = true;
        _turns.Enqueue(queue);
    }

    /// <summary>Finds each client's share, and which requests are ready within it.</summary>
    /// <param name="areShared">True if the shares apply. Otherwise a client may have any number of requests in flight.</param>
    public void ComputeShares(Instant now, bool areShared)
    {
        RemoveIdleQueues(now);
        Share = areShared && _byClient.Count > 1 ? FindShare() : int.MaxValue;
        Ready = 0;
        ReadyBytes = 0;
        ReadySince = Instant.Never;
        PausedUntil = Instant.Never;
        foreach (var queue in _byClient.Values)
        {
            if (queue.PausedUntil <= now)
                queue.PausedUntil = null;
            if (queue.IsEmpty)
                continue;
            PausedUntil = Instant.Min(PausedUntil, queue.PausedUntil ?? Instant.Never);
            var ready = (int)Math.Clamp((long)ShareOf(queue) - queue.InFlight, 0, queue.Count);
            if (ready == 0)
            {
                queue.ThrottledAt = now;
                continue;
            }

            Ready += ready;
            ReadyBytes += queue.Bytes * ready / queue.Count;
            // This client wants more than its share. Its requests join batches that are proposed anyway, and do not
            // count for ReadySince, so their age never causes an extra batch.
            if (ready < queue.Count)
                continue;
            var since = Instant.Max(queue.OldestArrival, queue.ThrottledAt);
            ReadySince = Instant.Min(ReadySince, since);
        }
    }

    /// <summary>The request whose turn it is. Null if none waits within its client's share.</summary>
    public Request? Peek()
    {
        if (Count == 0)
        {
            // A deficit only matters while other clients wait.
            foreach (var queue in _turns)
                (queue.Credit, queue.HasTurn) = (1, false);
            _turns.Clear();
            return null;
        }

        for (var throttled = 0; throttled < _turns.Count; )
        {
            var queue = _turns.Peek();
            var isThrottled = !queue.IsEmpty && queue.InFlight >= ShareOf(queue);
            if (queue is { Credit: > 0, IsEmpty: false } && !isThrottled)
                return queue.Peek().Request;
            _turns.Dequeue();
            if (queue is { Credit: > 0, IsEmpty: true })
            {
                queue.HasTurn = false;
                continue;
            }

            throttled = isThrottled ? throttled + 1 : 0;
            if (!isThrottled)
                queue.Credit += TurnBytes;
            _turns.Enqueue(queue);
        }

        return null;
    }

    /// <summary>Takes the request whose turn it is. It is in flight until <see cref="Finish"/>.</summary>
    public Request Take()
    {
        Invariant.Require(Peek() is not null, "a request is taken only within its client's share");
        var queue = _turns.Peek();
        var request = queue.Take().Request;
        Count--;
        queue.Credit -= Math.Max(0, BytesOf(request) - TurnBytes);
        _turns.Dequeue();
        queue.HasTurn = !queue.IsEmpty || queue.Credit <= 0;
        if (queue.HasTurn)
            _turns.Enqueue(queue);
        return request;
    }

    /// <summary>Counts a request as in flight that an earlier leader has taken from its own queue.</summary>
    public void AddInFlight(RequestId id) => QueueOf(id.Client).InFlight++;

    /// <summary>
    /// Notes that a taken request was executed. Until <paramref name="until"/>, its client counts in the computation of
    /// the shares even if it has no requests, because it will probably send another.
    /// </summary>
    public void Finish(Request request, Instant until)
    {
        var queue = _byClient[request.Id.Client]; // a queue is never removed while it has requests in flight
        Invariant.RequireAbove(queue.InFlight, 0, "only a request in flight is finished");
        queue.InFlight--;
        queue.Answered = (queue.Answered.Requests + 1, queue.Answered.Operations + request.Operations.Length);
        if (queue.MaxInFlight < int.MaxValue)
            queue.MaxInFlight++;
        queue.Until = Instant.Max(queue.Until, until);
    }

    /// <summary>
    /// Requeues a deferred request, ahead of all others of its client. A request is deferred if its batch has
    /// committed, but the replicas skipped the request because a limit on execution cost or memory was reached. It must
    /// then be proposed again.
    /// </summary>
    public void Requeue(Request request, Instant now) => Add(request, now, goesFirst: true);

    /// <summary>
    /// Limits a client after a deferral, or its costly requests would fill each batch, only to be deferred again. The
    /// limit grows by one for each finished request.
    /// </summary>
    /// <param name="executed">How many of the client's requests the batch has executed.</param>
    /// <remarks>
    /// If several ran, the batch was merely full. The client may then fill the next batch twice over, beside the
    /// requests that are in flight. With only one request, most batches of a distant cluster would be nearly empty.
    /// </remarks>
    public void Limit(ClientId client, int executed)
    {
        var queue = _byClient[client];
        queue.MaxInFlight = executed > 1 ? queue.InFlight + (2 * executed) : 1;
    }

    /// <summary>
    /// Estimates how many requests will be ready soon: the ready requests, plus a follow-up for each request that
    /// finished since the last call, as far as its client's share allows.
    /// </summary>
    public void Expect()
    {
        Expected = Ready;
        foreach (var queue in _byClient.Values)
        {
            var followUps = (int)Math.Clamp((long)ShareOf(queue) - queue.Demand, 0, queue.Answered.Requests);
            Expected += followUps;
            queue.Awaited = (followUps, queue.Answered.Operations);
            queue.Answered = default;
        }
    }

    /// <summary>Drops waiting requests that were executed or evicted.</summary>
    /// <param name="known">A set from which the ids of the dropped requests are removed.</param>
    public void Drop(IReadOnlyList<RequestId> requests, HashSet<RequestId> known)
    {
        var ids = requests.ToHashSet();
        foreach (var client in requests.Select(static id => id.Client).Distinct())
        {
            if (_byClient.TryGetValue(client, out var queue))
                Count -= queue.Drop(ids, known);
        }
    }

    public void Clear()
    {
        _byClient.Clear();
        _turns.Clear();
        Count = 0;
        Expected = 0;
        Share = int.MaxValue;
        Ready = 0;
        ReadyBytes = 0;
        ReadySince = Instant.Never;
    }

    /// <summary>A client may combine its callers into fewer requests than before. Once all are back, no more will come.</summary>
    private void CountFollowUp(ClientQueue queue, Request request)
    {
        if (queue.Awaited.Requests == 0)
            return;
        queue.Awaited = (queue.Awaited.Requests - 1, queue.Awaited.Operations - request.Operations.Length);
        if (queue.Awaited.Operations > 0)
            return;
        Expected -= queue.Awaited.Requests;
        queue.Awaited = default;
    }

    private int ShareOf(ClientQueue queue) => queue.PausedUntil is null ? Math.Min(Share, queue.MaxInFlight) : 0;

    private ClientQueue QueueOf(ClientId client)
    {
        if (!_byClient.TryGetValue(client, out var queue))
            _byClient.Add(client, queue = new(client));
        return queue;
    }

    private void RemoveIdleQueues(Instant now)
    {
        foreach (var queue in _byClient.Values)
        {
            if (!queue.HasTurn && queue.InFlight == 0 && queue.Until < now)
                _idle.Add(queue);
        }

        foreach (var queue in _idle)
            _byClient.Remove(queue.Client);
        _idle.Clear();
    }

    private int FindShare()
    {
        var least = int.MaxValue;
        foreach (var queue in _byClient.Values)
            least = Math.Min(least, queue.Demand);

        // A histogram: asking[i] is the number of clients whose demand is least + i.
        Span<int> asking = stackalloc int[BatchCost];
        asking.Clear();
        foreach (var queue in _byClient.Values)
        {
            if (queue.Demand - least < BatchCost)
                asking[queue.Demand - least]++;
        }

        // When the share grows by one, every client that asks for no more than the old share lets one more turn pass.
        // The share never exceeds least + BatchCost.
        var share = least;
        var passing = 0;
        var passed = 0;
        while (share - least < BatchCost)
        {
            passing += asking[share - least];
            passed += passing;
            if (passed > BatchCost)
                break;
            share++;
        }

        return Math.Max(1, share);
    }

    /// <summary>
    /// The bytes that a request is charged in a batch: its encoded size, plus <see cref="OperationBytes"/> for each
    /// operation after the first.
    /// </summary>
    public static int BytesOf(Request request) =>
        BatchEncoding.RequestHeaderBytes
        + request.Envelope.Length
        + (Math.Max(0, request.Operations.Length - 1) * OperationBytes);

    /// <summary>The waiting requests of one client, in a queue for each session. The sessions take turns.</summary>
    private sealed class ClientQueue(ClientId client)
    {
        private readonly RoundRobin<SessionId, Queued> _sessions = new();
        private readonly LinkedList<Queued> _byArrival = new();

        public ClientId Client => client;

        public int Count => _byArrival.Count;

        public bool IsEmpty => Count == 0;

        /// <summary>The bytes that the waiting requests take in a batch.</summary>
        public long Bytes { get; private set; }

        /// <summary>How many requests were taken and not finished.</summary>
        public int InFlight { get; set; }

        /// <summary>The client's own limit of requests in flight, which <see cref="Limit"/> and <see cref="Pause"/> lower.</summary>
        public int MaxInFlight { get; set; } = int.MaxValue;

        /// <summary>See <see cref="Pause"/>; null if the client is not paused.</summary>
        public Instant? PausedUntil { get; set; }

        /// <summary>
        /// How many requests were finished since the last <see cref="Expect"/>. The client may soon send as many new
        /// requests.
        /// </summary>
        public (int Requests, long Operations) Answered { get; set; }

        /// <summary>The follow-ups that the last <see cref="Expect"/> has counted, and that have not arrived.</summary>
        public (int Requests, long Operations) Awaited { get; set; }

        /// <summary>How many requests the client has at a time, waiting or in flight.</summary>
        public int Demand => Count + InFlight;

        /// <summary>Above 0 unless the client is in debt.</summary>
        public int Credit { get; set; } = 1;

        /// <summary>True while the client is in the round robin: it has waiting requests, or is in debt.</summary>
        public bool HasTurn { get; set; }

        /// <summary>Until when the client counts in the computation of the shares, even without requests.</summary>
        public Instant Until { get; set; } = new(long.MinValue);

        /// <summary>When the client was last seen with its whole share in flight.</summary>
        public Instant ThrottledAt { get; set; } = new(long.MinValue);

        public Instant OldestArrival => _byArrival.First!.Value.Arrived;

        public void Add(Queued queued, bool goesFirst)
        {
            _sessions.Add(queued.Request.Id.Session, queued.SessionNode, goesFirst);
            _byArrival.AddLast(queued.ArrivalNode);
            Bytes += BytesOf(queued.Request);
        }

        public Queued Peek() => _sessions.Next.Item;

        public Queued Take()
        {
            var (session, queued) = _sessions.Next;
            _sessions.EndTurn(session);
            Remove(queued);
            InFlight++;
            return queued;
        }

        /// <summary>Drops requests, and returns how many of them waited.</summary>
        public int Drop(HashSet<RequestId> ids, HashSet<RequestId> known)
        {
            var dropped = _byArrival.Where(queued => ids.Contains(queued.Request.Id)).ToArray();
            foreach (var queued in dropped)
            {
                known.Remove(queued.Request.Id);
                Remove(queued);
            }

            return dropped.Length;
        }

        private void Remove(Queued queued)
        {
            _byArrival.Remove(queued.ArrivalNode);
            Bytes -= BytesOf(queued.Request);
            _sessions.Remove(queued.Request.Id.Session, queued.SessionNode);
        }
    }

    private sealed class Queued(Request request, Instant arrived)
    {
        public Request Request => request;

        public Instant Arrived => arrived;

        public LinkedListNode<Queued> ArrivalNode => field ??= new(this);

        public LinkedListNode<Queued> SessionNode => field ??= new(this);
    }
}
