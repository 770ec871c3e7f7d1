namespace OrleansPbft.ClientConsole.Demos;

/// <summary>How one replica's reply compares with the answer that the client accepted from f + 1 matching replies.</summary>
internal enum ReplyMatch
{
    /// <summary>The replica did not reply.</summary>
    None = 0,

    /// <summary>The replica replied, but no answer was accepted.</summary>
    Unsettled,

    /// <summary>The reply is the accepted answer.</summary>
    Equal,

    /// <summary>The reply is different.</summary>
    Different,
}
