namespace OrleansPbft.Core;

/// <summary>
/// Requests that wait to be ordered. Clients take turns, and so do the sessions of each client, so nobody starves
/// because another asks for much.
/// </summary>
/// <remarks>
/// A turn is one request. Each further operation in it counts as <see cref="OperationBytes"/> more bytes, because it
/// takes time however short it is. A request larger than <see cref="TurnBytes"/> puts its client in debt, and a client
/// in debt skips turns until it has paid. So clients share bytes evenly too (deficit round robin). A client also has no
/// more requests in flight than its <see cref="Share"/>. So one that floods does not fill every batch beside clients
/// that ask for little. The replica bounds the queue: it hands over only what it admitted.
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

    /// <summary>The fixed cost of a batch, in requests (ADR 0017 has the measurement).</summary>
    public const int BatchCost = 8;

    private readonly Dictionary<ClientId, Lane> _byClient = [];
    private readonly Queue<Lane> _turns = [];
    private readonly List<Lane> _idle = [];

    public int Count { get; private set; }

    /// <summary>
    /// How many requests a client may have in flight, as last found by <see cref="ComputeShares"/>. Unlimited before.
    /// </summary>
    /// <remarks>
    /// The share is the number of rounds in which clients with no more demand skip at most <see cref="BatchCost"/>
    /// turns together. So a client alone is unlimited. Beside one client that sends one request at a time, its share is
    /// 9. Beside nine or more of those, it is 1. Clients that all send many requests get large shares.
    /// </remarks>
    public int Share { get; private set; } = int.MaxValue;

    /// <summary>
    /// How many waiting requests are within their client's share, as last found by <see cref="ComputeShares"/>.
    /// </summary>
    public int Ready { get; private set; }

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

    /// <summary>Adds a request behind the others of its session, or else before all others of its client.</summary>
    public void Add(Request request, Instant now, bool goesFirst = false)
    {
        if (!_byClient.TryGetValue(request.Id.Client, out var lane))
            _byClient.Add(request.Id.Client, lane = new(request.Id.Client));
        lane.Add(new(request, now), goesFirst);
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
        (Ready, ReadyBytes, ReadySince) = (0, 0, Instant.Never);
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
            // It asks for more than its share, so its requests go along with those of others.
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

    /// <summary>
    /// Notes that a taken request was executed. Until the given time its client counts among those that share, whether
    /// it asks for more or not.
    /// </summary>
    public void Finish(RequestId id, Instant until)
    {
        var lane = _byClient[id.Client]; // it stays while anything of it is in flight
        Invariant.RequireAbove(lane.InFlight, 0, "only a request in flight is finished");
        lane.InFlight--;
        lane.Answered++;
        if (lane.MaxInFlight < int.MaxValue)
            lane.MaxInFlight++;
        lane.Until = Instant.Max(lane.Until, until);
    }

    /// <summary>Requeues a finished request that was deferred, ahead of all others of its client.</summary>
    /// <remarks>
    /// The client may now have one request in flight, and one more for each that is finished. Otherwise each batch
    /// would be full of its requests, of which one is executed.
    /// </remarks>
    public void Requeue(Request request, Instant now)
    {
        Add(request, now, goesFirst: true);
        _byClient[request.Id.Client].MaxInFlight = 1;
    }

    /// <summary>
    /// How many requests may be ready soon: those that are now, and one more for each that was finished since the last
    /// call, as far as its client's share has room.
    /// </summary>
    public int Expect()
    {
        var expected = Ready;
        foreach (var lane in _byClient.Values)
        {
            expected += (int)Math.Clamp((long)ShareOf(lane) - lane.Demand, 0, lane.Answered);
            lane.Answered = 0;
        }

        return expected;
    }

    /// <summary>Drops waiting requests that were executed or evicted.</summary>
    /// <param name="known">What is dropped is removed from this set.</param>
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
        (Share, Ready, ReadyBytes, ReadySince) = (int.MaxValue, 0, 0, Instant.Never);
    }

    private int ShareOf(Lane lane) => lane.PausedUntil is null ? Math.Min(Share, lane.MaxInFlight) : 0;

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

        // How many clients ask for the least, for one more than that, and so on.
        Span<int> asking = stackalloc int[BatchCost];
        asking.Clear();
        foreach (var lane in _byClient.Values)
        {
            if (lane.Demand - least < BatchCost)
                asking[lane.Demand - least]++;
        }

        // When the share grows by one, every client that asks for no more than the old share lets one more turn pass.
        // The share never exceeds least + BatchCost.
        var (share, passing, passed) = (least, 0, 0);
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
    /// How much of a batch a request takes: its bytes, and something for each operation after the first.
    /// </summary>
    public static int BytesOf(Request request) =>
        BatchEncoding.RequestHeaderBytes
        + request.Envelope.Length
        + (Math.Max(0, request.Operations.Length - 1) * OperationBytes);

    /// <summary>What waits of one client: a queue for each session. The sessions take turns.</summary>
    private sealed class Lane(ClientId client)
    {
        private readonly Dictionary<SessionId, LinkedListNode<LinkedList<Queued>>> _bySession = [];
        private readonly LinkedList<LinkedList<Queued>> _turns = [];
        private readonly LinkedList<Queued> _byArrival = new();

        public ClientId Client => client;

        public int Count => _byArrival.Count;

        public bool IsEmpty => Count == 0;

        /// <summary>The bytes that the waiting requests take in a batch.</summary>
        public long Bytes { get; private set; }

        /// <summary>How many requests were taken and not finished.</summary>
        public int InFlight { get; set; }

        /// <summary>See <see cref="Requeue"/>.</summary>
        public int MaxInFlight { get; set; } = int.MaxValue;

        /// <summary>See <see cref="Pause"/>; null if the client is not paused.</summary>
        public Instant? PausedUntil { get; set; }

        /// <summary>
        /// How many were finished since the last <see cref="Expect"/>. The client may soon ask for as many more.
        /// </summary>
        public int Answered { get; set; }

        /// <summary>How many requests the client has at a time, waiting or in flight.</summary>
        public int Demand => Count + InFlight;

        /// <summary>Above 0 unless the client is in debt.</summary>
        public int Credit { get; set; } = 1;

        /// <summary>True while the client takes turns: something waits, or it is in debt.</summary>
        public bool HasTurn { get; set; }

        /// <summary>Until when the client counts among those that share, although it asks for nothing.</summary>
        public Instant Until { get; set; } = new(long.MinValue);

        /// <summary>When the client was last seen with its whole share in flight.</summary>
        public Instant ThrottledAt { get; set; } = new(long.MinValue);

        public Instant OldestArrival => _byArrival.First!.Value.Arrived;

        public void Add(Queued queued, bool goesFirst)
        {
            var session = queued.Request.Id.Session;
            if (!_bySession.TryGetValue(session, out var turn))
                _bySession.Add(session, turn = _turns.AddLast(new LinkedList<Queued>()));
            if (goesFirst)
            {
                turn.Value.AddFirst(queued.SessionNode);
                _turns.Remove(turn);
                _turns.AddFirst(turn);
            }
            else
            {
                turn.Value.AddLast(queued.SessionNode);
            }

            _byArrival.AddLast(queued.ArrivalNode);
            Bytes += BytesOf(queued.Request);
        }

        public Queued Peek() => _turns.First!.Value.First!.Value;

        public Queued Take()
        {
            var queued = Peek();
            var turn = _turns.First!;
            _turns.RemoveFirst();
            _turns.AddLast(turn);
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
            var line = queued.SessionNode.List!;
            line.Remove(queued.SessionNode);
            if (line.Count == 0 && _bySession.Remove(queued.Request.Id.Session, out var turn))
                _turns.Remove(turn);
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

        /// <summary>Its place among all that waits of its client.</summary>
        public LinkedListNode<Queued> ArrivalNode { get; }

        /// <summary>Its place in its session's queue.</summary>
        public LinkedListNode<Queued> SessionNode { get; }
    }
}
