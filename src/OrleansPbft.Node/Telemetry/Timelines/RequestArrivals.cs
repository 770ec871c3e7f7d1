namespace OrleansPbft.Node;

/// <summary>How one request reached one replica. Times are in microseconds since 1970; 0 means never.</summary>
internal struct RequestArrival
{
    public RequestId Id;

    public long FromClientAt;

    /// <summary>When the first copy came from another replica.</summary>
    public long ForwardedAt;

    public ReplicaSet ForwardedBy;

    /// <summary>When this replica forwarded the request.</summary>
    public long RelayedAt;

    public int RelayedTo;

    /// <summary>When the request first arrived, from any sender; 0 if it has not arrived.</summary>
    public readonly long ArrivedAt => DiagramScope.Earlier(FromClientAt, ForwardedAt);
}

/// <summary>
/// Remembers how recent requests reached one replica. The table has a fixed size, and a newer request may overwrite an
/// older one.
/// </summary>
/// <remarks>So a flooding client can hide when the requests of others arrived, but can do no other harm here.</remarks>
/// <param name="capacity">How many requests are kept; a power of two.</param>
internal sealed class RequestArrivals(int capacity)
{
    private readonly RequestArrival[] _arrivals = new RequestArrival[capacity];

    /// <summary>Records the arrival of a request. The origin is the replica that forwarded it, or below 0 for the client.</summary>
    public void OnArrived(in RequestId id, int origin, long at)
    {
        ref var arrival = ref GetOrReplace(id);
        if (origin < 0)
        {
            if (arrival.FromClientAt == 0)
                arrival.FromClientAt = at;
            return;
        }

        if (arrival.ForwardedAt == 0)
            arrival.ForwardedAt = at;
        arrival.ForwardedBy = arrival.ForwardedBy.With(new(origin));
    }

    /// <summary>Records that this replica forwarded a request.</summary>
    public void OnRelayed(in RequestId id, int to, long at)
    {
        ref var arrival = ref GetOrReplace(id);
        if (arrival.RelayedAt == 0)
            (arrival.RelayedAt, arrival.RelayedTo) = (at, to);
    }

    /// <summary>Finds how a request arrived. The times are 0 if that is not known.</summary>
    public RequestArrival Find(in RequestId id)
    {
        ref readonly var arrival = ref _arrivals[IndexOf(id)];
        return arrival.Id == id ? arrival : new() { Id = id };
    }

    private ref RequestArrival GetOrReplace(in RequestId id)
    {
        ref var arrival = ref _arrivals[IndexOf(id)];
        if (arrival.Id != id)
            arrival = new() { Id = id };
        return ref arrival;
    }

    // A client's id is part of a digest and so already random. Sessions and numbers are consecutive, so they are
    // multiplied to spread them.
    private int IndexOf(in RequestId id) =>
        (int)(
            ((ulong)id.Client.Value + ((ulong)id.Session.Value * 0x9E3779B1) + ((ulong)id.Number * 0x85EBCA77))
            & (ulong)(_arrivals.Length - 1)
        );
}
