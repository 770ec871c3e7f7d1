namespace OrleansPbft.Core;

/// <summary>
/// The primary's queue of requests that wait to be ordered. Clients take turns, and so do the sessions (independent
/// series of requests) of each client. So a client that sends many requests cannot starve the others.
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
    /// What an operation counts for, beside its own bytes. So a turn is worth about 30 short operations, and a batch
    /// holds about 6,000.
    /// </summary>
    public const int OperationBytes = 128;

    /// <summary>
    /// The fixed overhead of agreeing on a batch, expressed as the number of requests that cost as much (ADR 0017 has
    /// the measurement).
    /// </summary>
    public const int BatchCost = 8;

    private readonly Dictionary<ClientId, Lane> _byClient = [];
    private readonly Queue<Lane> _turns = [];
    private readonly List<Lane> _idle = [];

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

    /// <summary>
    /// How many waiting requests are within their client's share, as last found by <see cref="ComputeShares"/>.
    /// </summary>
    public int Ready { get; private set; }

    /// <summary>How many requests will be ready soon; see <see cref="Expect"/>.</summary>
    public int Expected { get; private set; }

    /// <summary>The bytes that the ready requests take in a batch.</summary>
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
        if (_byClient.TryGetValue(client, out var lane))
            (lane.PausedUntil, lane.MaxInFlight) = (until, 1);
    }

    public void ResumeAll()
    {
        foreach (var lane in _byClient.Values)
            lane.PausedUntil = null;
    }

    /// <summary>
    /// Adds a request at the end of its session's queue. With <paramref name="goesFirst"/>, the request goes before all
    /// other requests of its client.
    /// </summary>
    public void Add(Request request, Instant now, bool goesFirst = false)
    {
        var lane = LaneOf(request.Id.Client);
        lane.Add(new(request, now), goesFirst);
        CountFollowUp(lane, request);
        Count++;
        if (lane.HasTurn)
            return;
        lane.HasTurn = true;
        _turns.Enqueue(lane);
    }

    /// <summary>Finds each client's share, and which requests are ready within it.</summary>
    /// <param name="areShared">
    /// True if the shares apply. Otherwise a client may have any number of requests in flight.
    /// </param>
    public void ComputeShares(Instant now, bool areShared)
    {
        RemoveIdleLanes(now);
        Share = areShared && _byClient.Count > 1 ? FindShare() : int.MaxValue;
        Ready = 0;
        ReadyBytes = 0;
        ReadySince = Instant.Never;
        PausedUntil = Instant.Never;
        foreach (var lane in _byClient.Values)
        {
            if (lane.PausedUntil <= now)
                lane.PausedUntil = null;
            if (lane.IsEmpty)
                continue;
            PausedUntil = Instant.Min(PausedUntil, lane.PausedUntil ?? Instant.Never);
            var ready = (int)Math.Clamp((long)ShareOf(lane) - lane.InFlight, 0, lane.Count);
            if (ready == 0)
            {
                lane.ThrottledAt = now;
                continue;
            }

            Ready += ready;
            ReadyBytes += lane.Bytes * ready / lane.Count;
            // This client wants more than its share. Its requests join batches that are proposed anyway, and do not
            // count for ReadySince, so their age never causes an extra batch.
            if (ready < lane.Count)
                continue;
            var since = Instant.Max(lane.OldestArrival, lane.ThrottledAt);
            ReadySince = Instant.Min(ReadySince, since);
        }
    }

    /// <summary>The request whose turn it is. Null if none waits within its client's share.</summary>
    public Request? Peek()
    {
        if (Count == 0)
        {
            // A deficit only matters while other clients wait.
            foreach (var lane in _turns)
                (lane.Credit, lane.HasTurn) = (1, false);
            _turns.Clear();
            return null;
        }

        for (var throttled = 0; throttled < _turns.Count; )
        {
            var lane = _turns.Peek();
            var isThrottled = !lane.IsEmpty && lane.InFlight >= ShareOf(lane);
            if (lane is { Credit: > 0, IsEmpty: false } && !isThrottled)
                return lane.Peek().Request;
            _turns.Dequeue();
            if (lane is { Credit: > 0, IsEmpty: true })
            {
                lane.HasTurn = false;
                continue;
            }

            throttled = isThrottled ? throttled + 1 : 0;
            if (!isThrottled)
                lane.Credit += TurnBytes;
            _turns.Enqueue(lane);
        }

        return null;
    }

    /// <summary>Takes the request whose turn it is. It is in flight until <see cref="Finish"/>.</summary>
    public Request Take()
    {
        Invariant.Require(Peek() is not null, "a request is taken only within its client's share");
        var lane = _turns.Peek();
        var request = lane.Take().Request;
        Count--;
        lane.Credit -= Math.Max(0, BytesOf(request) - TurnBytes);
        _turns.Dequeue();
        lane.HasTurn = !lane.IsEmpty || lane.Credit <= 0;
        if (lane.HasTurn)
            _turns.Enqueue(lane);
        return request;
    }

    /// <summary>Counts a request as in flight that an earlier leader has taken from its own queue.</summary>
    public void AddInFlight(RequestId id) => LaneOf(id.Client).InFlight++;

    /// <summary>
    /// Notes that a taken request was executed. Until <paramref name="until"/>, its client counts in the computation of
    /// the shares even if it has no requests, because it will probably send another.
    /// </summary>
    public void Finish(Request request, Instant until)
    {
        var lane = _byClient[request.Id.Client]; // a lane is never removed while it has requests in flight
        Invariant.RequireAbove(lane.InFlight, 0, "only a request in flight is finished");
        lane.InFlight--;
        lane.Answered = (lane.Answered.Requests + 1, lane.Answered.Operations + request.Operations.Length);
        if (lane.MaxInFlight < int.MaxValue)
            lane.MaxInFlight++;
        lane.Until = Instant.Max(lane.Until, until);
    }

    /// <summary>
    /// Requeues a deferred request, ahead of all others of its client. A request is deferred if its batch has
    /// committed, but the replicas skipped the request because a limit on execution cost or memory was reached. It must
    /// then be proposed again.
    /// </summary>
    /// <remarks>
    /// The client's limit drops to one request in flight, and grows by one for each finished request. Otherwise the
    /// client's costly requests would fill each batch, only to be deferred again.
    /// </remarks>
    public void Requeue(Request request, Instant now)
    {
        Add(request, now, goesFirst: true);
        _byClient[request.Id.Client].MaxInFlight = 1;
    }

    /// <summary>
    /// Estimates how many requests will be ready soon: the ready requests, plus a follow-up for each request that
    /// finished since the last call, as far as its client's share allows.
    /// </summary>
    public void Expect()
    {
        Expected = Ready;
        foreach (var lane in _byClient.Values)
        {
            var followUps = (int)Math.Clamp((long)ShareOf(lane) - lane.Demand, 0, lane.Answered.Requests);
            Expected += followUps;
            lane.Awaited = (followUps, lane.Answered.Operations);
            lane.Answered = default;
        }
    }

    /// <summary>Drops waiting requests that were executed or evicted.</summary>
    /// <param name="known">A set from which the ids of the dropped requests are removed.</param>
    public void Drop(IReadOnlyList<RequestId> requests, HashSet<RequestId> known)
    {
        var ids = requests.ToHashSet();
        foreach (var client in requests.Select(static id => id.Client).Distinct())
        {
            if (_byClient.TryGetValue(client, out var lane))
                Count -= lane.Drop(ids, known);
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
    private void CountFollowUp(Lane lane, Request request)
    {
        if (lane.Awaited.Requests == 0)
            return;
        lane.Awaited = (lane.Awaited.Requests - 1, lane.Awaited.Operations - request.Operations.Length);
        if (lane.Awaited.Operations > 0)
            return;
        Expected -= lane.Awaited.Requests;
        lane.Awaited = default;
    }

    private int ShareOf(Lane lane) => lane.PausedUntil is null ? Math.Min(Share, lane.MaxInFlight) : 0;

    private Lane LaneOf(ClientId client)
    {
        if (!_byClient.TryGetValue(client, out var lane))
            _byClient.Add(client, lane = new(client));
        return lane;
    }

    private void RemoveIdleLanes(Instant now)
    {
        foreach (var lane in _byClient.Values)
        {
            if (!lane.HasTurn && lane.InFlight == 0 && lane.Until < now)
                _idle.Add(lane);
        }

        foreach (var lane in _idle)
            _byClient.Remove(lane.Client);
        _idle.Clear();
    }

    private int FindShare()
    {
        var least = int.MaxValue;
        foreach (var lane in _byClient.Values)
            least = Math.Min(least, lane.Demand);

        // A histogram: asking[i] is the number of clients whose demand is least + i.
        Span<int> asking = stackalloc int[BatchCost];
        asking.Clear();
        foreach (var lane in _byClient.Values)
        {
            if (lane.Demand - least < BatchCost)
                asking[lane.Demand - least]++;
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
    private sealed class Lane(ClientId client)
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

        /// <summary>
        /// The client's own limit of requests in flight, which <see cref="Requeue"/> and <see cref="Pause"/> lower to
        /// 1.
        /// </summary>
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

    private sealed class Queued
    {
        public Queued(Request request, Instant arrived)
        {
            Request = request;
            Arrived = arrived;
            ArrivalNode = new(this);
            SessionNode = new(this);
        }

        public Request Request { get; }

        public Instant Arrived { get; }

        /// <summary>The request's node in the list of all waiting requests of its client.</summary>
        public LinkedListNode<Queued> ArrivalNode { get; }

        /// <summary>The request's node in its session's queue.</summary>
        public LinkedListNode<Queued> SessionNode { get; }
    }
}
