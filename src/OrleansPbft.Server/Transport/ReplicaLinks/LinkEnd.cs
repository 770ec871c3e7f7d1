namespace OrleansPbft.Server;

/// <summary>Why a link ended. The names appear in metrics, and the numbers in the notice that closes a link.</summary>
internal enum LinkEnd : byte
{
    /// <summary>The peer closed the link.</summary>
    ByPeer = 0,

    /// <summary>The connection broke.</summary>
    Lost = 1,

    /// <summary>Nothing arrived for too long.</summary>
    Silent = 2,

    /// <summary>The peer left a write unread for too long.</summary>
    NotReading = 3,

    /// <summary>The peer opened a new link.</summary>
    Replaced = 4,

    /// <summary>The silo is stopping.</summary>
    Shutdown = 5,

    /// <summary>The silo runs no replica now, or a new epoch changes a key or the address of the link.</summary>
    EpochEnded = 6,

    /// <summary>A frame exceeded the size limit.</summary>
    FrameTooLarge = 7,

    /// <summary>A frame was neither an envelope for this silo's replica nor a valid notice.</summary>
    BadFrame = 8,

    /// <summary>Too many of the peer's messages were invalid.</summary>
    TooManyRejects = 9,
}

/// <summary>Classifies and describes the reasons why a link ends.</summary>
internal static class LinkEnds
{
    /// <summary>True if the connection still works, so that the peer is told the cause.</summary>
    public static bool IsTold(this LinkEnd end) => end >= LinkEnd.Replaced;

    /// <summary>True if a correct peer never causes this.</summary>
    public static bool IsMisconduct(this LinkEnd end) => end >= LinkEnd.FrameTooLarge;

    /// <summary>Explains the cause with which the peer has closed a link.</summary>
    public static string DescribeAsTold(this LinkEnd end) =>
        end switch
        {
            LinkEnd.Replaced =>
                "the peer has accepted another connection with this silo's identity key. If that repeats, two processes use it",
            LinkEnd.Shutdown => "the peer is stopping",
            LinkEnd.EpochEnded => "the peer has left this epoch",
            _ when end.IsMisconduct() => $"the peer closed it because of what this silo sent ({end})",
            _ => "the peer closed it",
        };
}
