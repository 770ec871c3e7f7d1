namespace OrleansPbft.Server;

/// <summary>
/// Records the origin of each read and each session, so that a reply reaches the right one of several processes
/// that share a client key. Bounded and thread-safe.
/// </summary>
/// <remarks>
/// <para>Such processes sign their requests and add no MACs
/// (docs/internals/requests.md#one-client-key-for-an-application), so only those requests create routes. A missing or
/// wrong route costs only time: the client's retransmission replaces the route, and is answered from the reply
/// cache.</para>
/// <para>The client port adds a route only for a verified request, and over TLS only if the connection has proven that
/// client's key. A request that a replica forwards adds none. Unverified requests come only through Orleans' own ports,
/// whose callers can stop the silo anyway.</para>
/// </remarks>
internal sealed class RequestRoutes<TListener>
    where TListener : class
{
    /// <summary>The heap of a full table, with the spare capacity of its dictionaries and weak references.</summary>
    public const long MaxBytes = MaxRoutes * 128L;

    // At least half of the routes survive an eviction. So the route of a long poll, which takes up to 10 s, lasts
    // through 6,500 other reads a second.
    private const int MaxRoutes = 131_072;

    private readonly GenerationalMap<(ClientId Client, long SessionOrRead), TListener> _routes = new(MaxRoutes);
    private volatile bool _isUsed; // saves other clients the look-up while no process shares its key

    /// <summary>Routes the replies to an encoded REQUEST or READ, if it needs a route of its own.</summary>
    /// <param name="listenerOf">Makes the listener from <paramref name="source"/>, only if a route is stored.</param>
    /// <returns>False if the replies must be routed by the client's id alone.</returns>
    public bool TryAdd<TSource>(ReadOnlyMemory<byte> request, TSource source, Func<TSource, TListener> listenerOf)
    {
        if (EnvelopeEncoding.OriginOf(request) is not var (key, sessionOrRead, hasMacs) || (hasMacs && !_isUsed))
            return false;

        // A request with MACs replaces an existing route. Otherwise one copy without MACs would divert all replies.
        var id = (ClientId.Of(key.Span), sessionOrRead);
        if (hasMacs && !_routes.TryGet(id, out _))
            return false;
        _routes.Set(id, listenerOf(source));
        _isUsed = true;
        return !hasMacs;
    }

    /// <summary>Finds the listener for an encoded REPLY or READ-REPLY; null if there is no route.</summary>
    public TListener? Find(ReadOnlyMemory<byte> reply) =>
        _isUsed && EnvelopeEncoding.DestinationOf(reply) is { } id && _routes.TryGet(id, out var listener)
            ? listener
            : null;
}
