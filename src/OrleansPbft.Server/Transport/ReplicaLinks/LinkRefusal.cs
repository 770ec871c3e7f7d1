using System.Collections.Immutable;

namespace OrleansPbft.Server;

/// <summary>Why a silo refuses a link. Both sides log the reason, and the names appear in metrics.</summary>
internal enum LinkRefusal
{
    /// <summary>The request does not open a WebSocket.</summary>
    NotWebSocket,

    /// <summary>The peer does not support this silo's version of the protocol.</summary>
    Version,

    /// <summary>The peer belongs to another cluster: other keys, service or options.</summary>
    Cluster,

    /// <summary>The peer expects another replica here, or does not say that it is one of the others.</summary>
    Replica,

    /// <summary>The peer shows no certificate.</summary>
    NoCertificate,

    /// <summary>The peer's certificate has another key than the cluster file.</summary>
    Key,

    /// <summary>It is in another epoch, or this silo runs no replica.</summary>
    Epoch,

    /// <summary>An earlier link of the peer was closed for misconduct, and it has to wait.</summary>
    Penalty,

    /// <summary>The silo is stopping.</summary>
    Stopping,
}

/// <summary>Refusals as HTTP status codes and as sentences.</summary>
internal static class LinkRefusals
{
    private static readonly ImmutableArray<LinkRefusal> All = [.. Enum.GetValues<LinkRefusal>()];

    public static int Status(this LinkRefusal refusal) =>
        refusal switch
        {
            LinkRefusal.NotWebSocket or LinkRefusal.Version => StatusCodes.Status400BadRequest,
            LinkRefusal.Cluster or LinkRefusal.Replica => StatusCodes.Status421MisdirectedRequest,
            LinkRefusal.Penalty or LinkRefusal.Stopping or LinkRefusal.Epoch => StatusCodes.Status503ServiceUnavailable,
            _ => StatusCodes.Status403Forbidden,
        };

    /// <summary>
    /// Says in a sentence why a peer refused this silo. Null if the reason is unknown. The peer's own words are never
    /// logged.
    /// </summary>
    /// <param name="reason">The reason in the peer's header. It may be any text.</param>
    /// <param name="peer">For example <c>replica 2 at example.org:7002</c>.</param>
    /// <param name="self">The silo's replica, for example <c>replica 1</c>.</param>
    public static string? Describe(string? reason, string peer, string self)
    {
        var index = All.IndexOf(All.FirstOrDefault(one => one.ToString() == reason, (LinkRefusal)(-1)));
        return index < 0
            ? null
            : All[index] switch
            {
                LinkRefusal.Version =>
                    $"{peer} speaks no version of the protocol that this silo supports ({ReplicaProtocol.Subprotocol}). Update the older of the two.",
                LinkRefusal.Cluster =>
                    $"{peer} belongs to another cluster: it has another founding document. Compare the cluster.json of both.",
                LinkRefusal.Replica => $"{peer} says that it is another replica. Is its address in cluster.json right?",
                LinkRefusal.NoCertificate => $"{peer} got no certificate from this silo.",
                LinkRefusal.Key =>
                    $"{peer} does not accept this silo's key: its cluster.json has another one for {self}.",
                LinkRefusal.Epoch =>
                    $"{peer} is in another epoch than this silo, or runs no replica. Whoever is behind follows by itself.",
                LinkRefusal.Penalty =>
                    $"{peer} closed the last link because of what this silo sent, and accepts no new one for a while.",
                LinkRefusal.Stopping => $"{peer} is stopping.",
                _ => null,
            };
    }
}
