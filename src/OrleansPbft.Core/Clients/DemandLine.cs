namespace OrleansPbft.Core;

/// <summary>What a backup demands of the primary, and the line of requests that wait for that (rule C-9, ADR 0036).</summary>
/// <remarks>A request is demanded as soon as it finds places in the current <see cref="Round"/>. The next round begins when nothing of this one waits any more,
/// and its time is over. Clients take turns in the line, and a request that costs more waits longer for its turn (fair queueing).</remarks>
internal sealed class DemandLine(ProtocolOptions options)
{
    private const long TicksPerCost = 1 << 20;

    private readonly Dictionary<ClientId, Waiting> _byClient = [];
    private readonly Dictionary<RequestId, LinkedListNode<PendingRequest>> _places = [];
    private readonly SortedSet<Waiting> _turns = new(Comparer<Waiting>.Create(static (left, right) => left.Turn.CompareTo(right.Turn)));
    private readonly List<PendingRequest> _demanded = [];
    private long _clock; // how much each client in line would have had by now, if all were served evenly
    private long _tickets;
    private int _taken; // places of this round
    private Instant _endsAt = new(long.MinValue);

    /// <summary>What is demanded and still waits, the oldest first.</summary>
    public List<PendingRequest> Demanded => _demanded;

    /// <summary>The request whose turn is next, or null.</summary>
    public PendingRequest? Next => _turns.Min?.Requests.First!.Value;

    /// <summary>From when on <see cref="Next"/> may be demanded. <see cref="Instant.Never"/> if there is none, or if it must wait for other requests.</summary>
    public Instant Due => Next is not { } next ? Instant.Never : Fits(next) ? new(long.MinValue) : _demanded.Count == 0 ? _endsAt : Instant.Never;

    /// <summary>The opening of a client that stands in line, or null.</summary>
    public Request? OpeningOf(ClientId client) => _byClient.GetValueOrDefault(client)?.Opening;

    /// <summary>Puts a request in line, behind the others of its client or before them.</summary>
    public void Add(PendingRequest pending, bool goesFirst = false)
    {
        var id = pending.Request.Id;
        if (!_byClient.TryGetValue(id.Client, out var client)) _byClient.Add(id.Client, client = new());
        _places.Add(id, goesFirst ? client.Requests.AddFirst(pending) : client.Requests.AddLast(pending));
        if (pending.Request.OpensSession) client.Opening = pending.Request;
        if (client.Requests.Count == 1) GiveTurn(client);
        KeepTurn();
    }

    /// <summary>Demands <see cref="Next"/>. It must be <see cref="Due"/>.</summary>
    public void DemandNext(Instant now)
    {
        var next = Next!;
        if (_demanded.Count == 0 && now >= _endsAt) _taken = 0;
        _taken += Round.PlacesOf(next.Request, options);
        Replica.Require(_taken <= Round.Places(options), "a backup demands no more than a primary keeps for it");
        _clock += TicksPerCost * Round.CostOf(next.Request) / _turns.Count;
        Remove(next);
        _demanded.Add(next);
        Prolong(next.Request, now);
    }

    /// <summary>Makes the round last longer, because a request is passed on.</summary>
    public void Prolong(Request request, Instant now) => _endsAt = (_endsAt > now ? _endsAt : now).Plus(Round.TimeOf(request, options));

    /// <summary>Removes a request that no longer waits. If it was demanded, its places stay taken: the primary may still have it.</summary>
    public void Remove(PendingRequest pending)
    {
        var id = pending.Request.Id;
        if (!_places.Remove(id, out var place))
        {
            _demanded.Remove(pending);
            return;
        }

        var client = _byClient[id.Client];
        var wasFirst = place.Previous is null;
        client.Requests.Remove(place);
        if (client.Opening?.Id == id) client.Opening = null;
        if (!wasFirst) return;
        _turns.Remove(client);
        if (client.Requests.Count > 0) GiveTurn(client);
        else _byClient.Remove(id.Client);
        KeepTurn();
    }

    /// <summary>Empties the line and ends the round, because there is another primary.</summary>
    public void Clear()
    {
        _byClient.Clear();
        _places.Clear();
        _turns.Clear();
        _demanded.Clear();
        (_taken, _endsAt) = (0, new(long.MinValue));
    }

    private bool Fits(PendingRequest pending) => _taken + Round.PlacesOf(pending.Request, options) <= Round.Places(options);

    /// <summary>Lets nothing overtake a request that waits only for the next round. Small ones could otherwise come one by one, and each would prolong this round.</summary>
    private void KeepTurn()
    {
        if (_turns.Min is not { } first || Fits(Next!)) return;
        _turns.Remove(first);
        first.Turn = (long.MinValue, 0);
        _turns.Add(first);
    }

    private void GiveTurn(Waiting client)
    {
        client.Turn = (_clock + (TicksPerCost * Round.CostOf(client.Requests.First!.Value.Request)), ++_tickets);
        _turns.Add(client);
    }

    /// <summary>What one client has in line.</summary>
    private sealed class Waiting
    {
        public LinkedList<PendingRequest> Requests { get; } = [];

        public Request? Opening { get; set; }

        public (long Clock, long Ticket) Turn { get; set; }
    }
}
