namespace OrleansPbft.Server;

/// <summary>Why a client's connection ended. The names appear in metrics.</summary>
internal enum CloseCause
{
    /// <summary>The client closed the connection.</summary>
    ByClient,

    /// <summary>The connection broke, without a close message.</summary>
    Lost,

    /// <summary>A message was too long.</summary>
    MessageTooLarge,

    /// <summary>A message was text.</summary>
    NotBinary,

    /// <summary>A WebSocket message could not be split into whole length-prefixed frames.</summary>
    BadFrame,

    /// <summary>Too many requests were malformed or failed authentication.</summary>
    TooManyRejects,

    /// <summary>The first or the next authentic request did not come in time.</summary>
    Idle,

    /// <summary>A message was not finished in time.</summary>
    MessageTimeout,

    /// <summary>The client did not read its replies.</summary>
    NotReading,

    /// <summary>The silo is stopping.</summary>
    Shutdown,

    /// <summary>The epoch has ended, so the client must reconnect in the new epoch.</summary>
    EpochEnded,
}

/// <summary>What each cause means for the client.</summary>
internal static class CloseCauses
{
    /// <summary>True if a correct client never causes this.</summary>
    public static bool IsOffence(this CloseCause cause) =>
        cause is CloseCause.MessageTooLarge or CloseCause.NotBinary or CloseCause.BadFrame or CloseCause.TooManyRejects;

    public static WebSocketCloseStatus Status(this CloseCause cause) =>
        cause switch
        {
            CloseCause.ByClient or CloseCause.Lost => WebSocketCloseStatus.NormalClosure,
            CloseCause.MessageTooLarge => WebSocketCloseStatus.MessageTooBig,
            CloseCause.NotBinary => WebSocketCloseStatus.InvalidMessageType,
            CloseCause.BadFrame => WebSocketCloseStatus.InvalidPayloadData,
            CloseCause.Shutdown or CloseCause.EpochEnded => WebSocketCloseStatus.EndpointUnavailable,
            _ => WebSocketCloseStatus.PolicyViolation,
        };

    public static string Reason(this CloseCause cause) =>
        cause switch
        {
            CloseCause.MessageTooLarge => "The message is too long.",
            CloseCause.NotBinary => "Messages must be binary.",
            CloseCause.BadFrame => "The message is not made of whole frames.",
            CloseCause.TooManyRejects => "Too many envelopes were rejected.",
            CloseCause.Idle => "No request came in time.",
            CloseCause.MessageTimeout => "The message took too long.",
            CloseCause.NotReading => "Replies were not read.",
            CloseCause.Shutdown => "The silo is stopping.",
            CloseCause.EpochEnded => Core.LinkFrame.EpochEnded,
            _ => "",
        };
}
