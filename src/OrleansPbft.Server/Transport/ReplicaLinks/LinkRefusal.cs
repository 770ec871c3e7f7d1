namespace OrleansPbft.Server;

/// <summary>Why a silo refuses a link. Both sides log the reason, and the names appear in metrics.</summary>
internal enum LinkRefusal
{
    /// <summary>The request is not an HTTP upgrade.</summary>
    NotUpgrade,

    /// <summary>The peer does not support this silo's version of the protocol.</summary>
    Version,

    /// <summary>The peer belongs to another cluster: other keys, service or options.</summary>
    Cluster,

    /// <summary>The caller expects another replica at this address, or does not name itself as one of this replica's peers.</summary>
    Replica,

    /// <summary>The peer shows no certificate.</summary>
    NoCertificate,

    /// <summary>The key in the peer's certificate differs from the key that the cluster's configuration lists for that peer.</summary>
    Key,

    /// <summary>The peer is in an older or newer epoch, or this silo runs no replica.</summary>
    Epoch,

    /// <summary>
    /// An earlier link was closed because the peer sent invalid or oversized messages, so the peer must wait before it
    /// reconnects.
    /// </summary>
    Penalty,

    /// <summary>The silo is stopping.</summary>
    Stopping,

    /// <summary>Both sides have dialed, and the other connection is used.</summary>
    Duplicate,
}

/// <summary>Refusals as HTTP status codes and as sentences.</summary>
internal static class LinkRefusals
{
    public static int Status(this LinkRefusal refusal) =>
        refusal switch
        {
            LinkRefusal.NotUpgrade or LinkRefusal.Version => StatusCodes.Status400BadRequest,
            LinkRefusal.Cluster or LinkRefusal.Replica => StatusCodes.Status421MisdirectedRequest,
            LinkRefusal.Penalty or LinkRefusal.Stopping or LinkRefusal.Epoch => StatusCodes.Status503ServiceUnavailable,
            LinkRefusal.Duplicate => StatusCodes.Status409Conflict,
            _ => StatusCodes.Status403Forbidden,
        };

    /// <summary>Describes why a peer refused this silo. Returns null for a duplicate connection, which is normal.</summary>
    /// <param name="reason">The reason in the peer's header. It may be any text, so it is never logged.</param>
    public static string? Describe(int status, string? reason, LinkRoute route)
    {
        var peer = route.PeerName;
        return reason switch
        {
            nameof(LinkRefusal.Duplicate) => null,
            nameof(LinkRefusal.Version) =>
                $"{peer} speaks no version of the protocol that this silo supports ({ReplicaProtocol.Version}). Update the older of the two.",
            nameof(LinkRefusal.Cluster) =>
                $"{peer} belongs to another cluster: it has another founding document. Compare the cluster.json of both.",
            nameof(LinkRefusal.Replica) =>
                $"{peer} says that it is another replica. Is its address in cluster.json right?",
            nameof(LinkRefusal.NoCertificate) => $"{peer} received no certificate from this silo.",
            nameof(LinkRefusal.Key) =>
                $"{peer} does not accept this silo's key: its cluster.json has another one for replica {route.Self.Replica.Index}.",
            nameof(LinkRefusal.Epoch) =>
                $"{peer} is in a different epoch than this silo ({route.Epoch}), or runs no replica. The silo that is behind catches up automatically.",
            nameof(LinkRefusal.Penalty) =>
                $"{peer} closed the last link because of what this silo sent, and accepts no new one for a while.",
            nameof(LinkRefusal.Stopping) => $"{peer} is stopping.",
            _ =>
                $"{peer} answers {status} to GET {ReplicaProtocol.Path}: it is not an OrleansPbft silo, or has another version.",
        };
    }
}
