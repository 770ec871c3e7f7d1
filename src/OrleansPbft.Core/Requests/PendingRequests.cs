namespace OrleansPbft.Core;

/// <summary>
/// The requests that a replica has received and not executed. Clients share its capacity fairly
/// (docs/internals/fairness.md#admission-under-overload).
/// </summary>
internal sealed class PendingRequests(ProtocolOptions options)
{
    private readonly Dictionary<RequestId, PendingRequest> _byId = [];
    private readonly Dictionary<ClientId, Client> _byClient = [];
    private long _bytes;

    public int Count => _byId.Count;

    public IEnumerable<ClientId> Clients => _byClient.Keys;

    public bool Contains(RequestId id) => _byId.ContainsKey(id);

    /// <summary>Returns true when there is room for one more request of a client.</summary>
    /// <remarks>
    /// A client's request is admitted only while that client has fewer requests waiting than the pool has free places.
    /// So one client that floods gets half of the capacity, and two get a third each. The same rule divides a client's
    /// share among its sessions.
    /// </remarks>
    public bool HasRoom(RequestId id, int bytes)
    {
        var places = options.MaxPendingRequests - Count;
        var room = options.MaxPendingBytes - _bytes;
        if (places < 1 || room < bytes)
            return false;
        if (!_byClient.TryGetValue(id.Client, out var client))
            return true;
        if (client.Requests.Count >= places || client.Bytes + bytes > room)
            return false;

        var ofSession = client.Sessions.GetValueOrDefault(id.Session);
        return ofSession == 0 || ofSession < places - client.Requests.Count;
    }

    /// <summary>
    /// Chooses a request to evict, so that a client with no waiting requests is admitted. The victim is the newest
    /// request of the client that uses the most capacity.
    /// </summary>
    /// <returns>
    /// Null if the new request's client already has a request waiting, or if no client uses more than the new request
    /// needs.
    /// </returns>
    public Request? FindEvictionCandidate(RequestId id, int bytes)
    {
        if (_byClient.ContainsKey(id.Client))
            return null;
        var lacksPlaces = Count >= options.MaxPendingRequests;
        var largest = _byClient
            .Values.Where(client => lacksPlaces ? client.Requests.Count > 1 : client.Bytes > bytes)
            .MaxBy(client => (lacksPlaces ? client.Requests.Count : client.Bytes, client.Requests.Last!.Value.Arrived));
        return largest?.Requests.Last!.Value.Request;
    }

    public PendingRequest Add(Request request, Instant now)
    {
        if (!_byClient.TryGetValue(request.Id.Client, out var client))
            _byClient.Add(request.Id.Client, client = new());
        client.Sessions[request.Id.Session] = client.Sessions.GetValueOrDefault(request.Id.Session) + 1;
        var pending = new PendingRequest(request, now);
        _byId.Add(request.Id, pending);
        client.Requests.AddLast(pending.ClientNode);
        _bytes += request.Envelope.Length;
        client.Bytes += request.Envelope.Length;
        Invariant.RequireAtMost(Count, options.MaxPendingRequests, "the pool has at most MaxPendingRequests");
        Invariant.RequireAtMost(_bytes, options.MaxPendingBytes, "the pool has at most MaxPendingBytes");
        return pending;
    }

    /// <summary>Removes a request and returns it. Returns null if it did not wait.</summary>
    public PendingRequest? Remove(RequestId id)
    {
        if (!_byId.Remove(id, out var pending))
            return null;
        var client = _byClient[id.Client];
        client.Requests.Remove(pending.ClientNode);
        _bytes -= pending.Request.Envelope.Length;
        client.Bytes -= pending.Request.Envelope.Length;
        if (--client.Sessions[id.Session] == 0)
            client.Sessions.Remove(id.Session);
        if (client.Requests.Count == 0)
            _byClient.Remove(id.Client);
        Invariant.Require(Count > 0 || (_bytes == 0 && _byClient.Count == 0), "an empty pool has nothing in use");
        return pending;
    }

    /// <summary>Returns all requests. Those of each client are in the order in which they arrived.</summary>
    public PendingRequest[] ToArray() => [.. _byClient.Values.SelectMany(static client => client.Requests)];

    private sealed class Client
    {
        public LinkedList<PendingRequest> Requests { get; } = [];

        public long Bytes { get; set; }

        /// <summary>How many requests of each session wait.</summary>
        public Dictionary<SessionId, int> Sessions { get; } = [];
    }
}
