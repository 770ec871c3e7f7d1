namespace OrleansPbft.Server;

/// <summary>The log messages of connections. The 3100s are about clients, and the 3200s about links.</summary>
/// <remarks>
/// A closed link is usually not a warning, because every restart of a peer closes links. <see cref="HealthMonitor"/>
/// warns if a peer stays away.
/// </remarks>
internal static partial class TransportLog
{
    [LoggerMessage(3101, LogLevel.Debug, "Client connection {Connection} opened; {Open} are open")]
    public static partial void ConnectionOpened(this ILogger log, string connection, int open);

    [LoggerMessage(3102, LogLevel.Debug, "Client connection {Connection} closed: {Cause}")]
    public static partial void ConnectionClosed(this ILogger log, string connection, CloseCause cause);

    [LoggerMessage(3103, LogLevel.Debug, "Client connection refused: {Reason}")]
    public static partial void ConnectionRefused(this ILogger log, ClientRefusal reason);

    [LoggerMessage(3201, LogLevel.Information, "The link to {Peer} is open ({Protocol}, {Sockets} sockets)")]
    public static partial void LinkOpened(
        this ILogger log,
        string peer,
        System.Security.Authentication.SslProtocols protocol,
        string sockets
    );

    /// <summary>A link to a peer cannot be opened. The level depends on the cause.</summary>
    [LoggerMessage(EventId = 3202, Message = "{Problem}")]
    public static partial void NoLink(this ILogger log, LogLevel level, string problem);

    /// <summary>A link to a peer has ended. The level depends on the cause.</summary>
    [LoggerMessage(EventId = 3204, Message = "{Problem}")]
    public static partial void LinkEnded(this ILogger log, LogLevel level, string problem);

    [LoggerMessage(
        3205,
        LogLevel.Warning,
        "Disconnected replica {Peer}: {Detail} ({Reason}). Reconnects are refused for {Seconds} s"
    )]
    public static partial void PeerMisconduct(
        this ILogger log,
        int peer,
        string detail,
        LinkEnd reason,
        double seconds
    );

    [LoggerMessage(
        3206,
        LogLevel.Warning,
        "Refused a link from {Who} at {Address} ({Reason}): {Detail} {Unsaid} similar refusals were not logged"
    )]
    public static partial void PeerRefused(
        this ILogger log,
        string who,
        System.Net.IPAddress? address,
        LinkRefusal reason,
        string detail,
        long unsaid
    );

    [LoggerMessage(
        3207,
        LogLevel.Information,
        "A connection from {Address} ended before its first request. {Cause} {Unsaid} similar connections were not logged"
    )]
    public static partial void NothingAsked(this ILogger log, System.Net.EndPoint? address, string cause, long unsaid);

    /// <summary>Two processes run as the same peer.</summary>
    [LoggerMessage(3208, LogLevel.Error, "{Problem}")]
    public static partial void PeerRunsTwice(this ILogger log, string problem);
}
