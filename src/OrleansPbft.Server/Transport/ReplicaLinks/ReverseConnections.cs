namespace OrleansPbft.Server;

/// <summary>
/// Gives this silo connections to peers that it cannot dial. A <em>reverse connection</em> begins as a peer's greeting
/// that opens no link. The peer then serves the connection as if its own TLS port had accepted it. Thread-safe.
/// </summary>
internal sealed class ReverseConnections(TimeProvider time, IHostApplicationLifetime lifetime)
{
    /// <summary>A peer without a link dials at least every 7.5 s, so after twice that time it has stopped.</summary>
    private static readonly TimeSpan DialsWithin = TimeSpan.FromSeconds(15);

    private readonly Lock _gate = new(); // guards the fields below
    private readonly List<(ClientId Peer, TaskCompletionSource<Stream> Opened)> _waiting = [];
    private readonly Dictionary<ClientId, long> _greetedAt = [];

    /// <summary>Completes <paramref name="opened"/> with the next reverse connection of a peer.</summary>
    /// <returns>True if the peer keeps dialing by itself, because one of the two sides is not in the other's epoch.</returns>
    public bool Expect(PublicKey peer, TaskCompletionSource<Stream> opened)
    {
        lock (_gate)
        {
            _waiting.RemoveAll(static waiting => waiting.Opened.Task.IsCompleted);
            _waiting.Add((peer.ClientId, opened));
            return _greetedAt.TryGetValue(peer.ClientId, out var at) && time.GetElapsedTime(at) < DialsWithin;
        }
    }

    /// <summary>Reverses the connection of a refused greeting, and serves it to its end.</summary>
    /// <returns>False if nothing waits for this peer. No response has been sent in that case.</returns>
    public async Task<bool> TryReverseAsync(HttpContext context, LinkRefusal reason)
    {
        if (
            reason is not (LinkRefusal.Epoch or LinkRefusal.Duplicate)
            || Take(Caller.Of(context), reason) is not { } far
        )
            return false;
        await using var end = far;
        context.Response.Headers.Upgrade = ReplicaProtocol.Version;
        context.Response.Headers[ReplicaProtocol.RefusedHeader] = reason.ToString();
        var (tcp, tls) = await TlsConnection.UpgradeAsync(context);
        Task[] copies = [tls.CopyToAsync(far), far.CopyToAsync(tls)];
        Task ended = Task.WhenAny(copies).WaitAsync(lifetime.ApplicationStopping);
        await ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await tcp.DisposeAsync();
        await far.DisposeAsync();
        // The user of the other end sees the connection end, and reports that.
        await Task.WhenAll(copies).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return true;
    }

    /// <summary>Passes one end of a new stream to the oldest waiter for this caller, and returns the other.</summary>
    private Stream? Take(Caller caller, LinkRefusal reason)
    {
        if (caller.Client is not { } key)
            return null;
        lock (_gate)
        {
            if (reason == LinkRefusal.Epoch && caller.Kind == CallerKind.Replica)
                _greetedAt[key] = time.GetTimestamp();
            var (near, far) = InProcessStream.CreatePair();
            return _waiting.Exists(waiting => waiting.Peer == key && waiting.Opened.TrySetResult(near)) ? far : null;
        }
    }
}
