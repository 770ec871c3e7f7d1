using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>Remembers what one connection asked lately, and which replicas refused it. Thread-safe.</summary>
/// <remarks>
/// Replies go to every connection of a client's key, and a lying replica may refuse anything. So a connection is
/// charged only for refusals of what it asked itself. If it asked several replicas, it is charged once f + 1 of them
/// refuse, because one of those is correct.
/// </remarks>
internal sealed class AskedRequests(ClusterSize cluster)
{
    /// <summary>The most requests that are remembered. The oldest is forgotten first.</summary>
    public const int MaxRequests = 4096;

    private readonly Lock _gate = new();
    private readonly Dictionary<RequestId, (ReplicaSet Asked, ReplicaSet Refused)> _requests = []; // gate
    private readonly Queue<RequestId> _order = []; // gate

    /// <summary>Notes that a replica was asked. Asking again clears its earlier refusal.</summary>
    public void Add(in RequestId request, ReplicaId replica)
    {
        lock (_gate)
        {
            if (!_requests.TryGetValue(request, out var known))
            {
                if (_order.Count == MaxRequests)
                    _requests.Remove(_order.Dequeue());
                _order.Enqueue(request);
            }

            _requests[request] = (known.Asked.With(replica), known.Refused.Without(replica));
        }
    }

    /// <summary>
    /// Notes that a replica refused a request. True when this refusal has to be charged to the connection.
    /// </summary>
    public bool Refuse(in RequestId request, ReplicaId replica)
    {
        lock (_gate)
        {
            if (
                !_requests.TryGetValue(request, out var known)
                || !known.Asked.Contains(replica)
                || known.Refused.Contains(replica)
            )
                return false;
            known.Refused = known.Refused.With(replica);
            _requests[request] = known;
            return known.Refused.Count >= Math.Min(known.Asked.Count, cluster.WeakQuorum);
        }
    }
}
