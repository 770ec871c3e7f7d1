using System.Net.WebSockets;

namespace OrleansPbft.Server;

/// <summary>Why an open link from a peer ended. The names appear in metrics, and the peer is told the name.</summary>
internal enum LinkEnd
{
    /// <summary>The peer closed the link.</summary>
    ByPeer,

    /// <summary>The connection broke, or the peer answered no ping.</summary>
    Lost,

    /// <summary>The peer opened a new link.</summary>
    Replaced,

    /// <summary>The silo is stopping.</summary>
    Shutdown,

    /// <summary>The silo has left the link's epoch.</summary>
    EpochEnded,

    /// <summary>A message was too long.</summary>
    MessageTooLarge,

    /// <summary>A message was text.</summary>
    NotBinary,

    /// <summary>A message did not consist of whole frames for this silo's replica.</summary>
    BadFrame,

    /// <summary>Too many envelopes were invalid.</summary>
    TooManyRejects,
}

/// <summary>What each cause means for the peer.</summary>
internal static class LinkEnds
{
    /// <summary>True if a correct peer never causes this.</summary>
    public static bool IsMisconduct(this LinkEnd end) => end >= LinkEnd.MessageTooLarge;

    public static WebSocketCloseStatus Status(this LinkEnd end) =>
        end switch
        {
            LinkEnd.MessageTooLarge => WebSocketCloseStatus.MessageTooBig,
            LinkEnd.NotBinary => WebSocketCloseStatus.InvalidMessageType,
            LinkEnd.BadFrame => WebSocketCloseStatus.InvalidPayloadData,
            LinkEnd.TooManyRejects => WebSocketCloseStatus.PolicyViolation,
            LinkEnd.Shutdown => WebSocketCloseStatus.EndpointUnavailable,
            _ => WebSocketCloseStatus.NormalClosure,
        };
}
