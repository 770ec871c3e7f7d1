namespace OrleansPbft;

/// <summary>The time-outs and limits of a client's sockets: <see cref="PbftClientOptions.Transport"/>.</summary>
public sealed record WebSocketTransportOptions
{
    /// <summary>
    /// The addresses of further silos of the same Orleans cluster. When the connection is lost, the client tries the
    /// next silo. Such a failover neither loses a request nor executes a request twice.
    /// </summary>
    /// <value>Empty by default. Ignored for a federation, where the client connects to all replicas at once.</value>
    internal IReadOnlyList<Uri> OtherSilos { get; init; } = [];

    internal string? Token { get; init; }

    /// <summary>How a silo's own client reaches the members of its federation; null in other clients.</summary>
    internal MemberDial? Dial { get; init; }

    /// <summary>How long one attempt to connect may take.</summary>
    /// <value>5 s by default.</value>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long to wait, on average, before the first attempt to connect again. The wait doubles with every failure.
    /// </summary>
    /// <value>100 ms by default.</value>
    public TimeSpan ReconnectAfter { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait between attempts to connect.</summary>
    /// <value>5 s by default.</value>
    public TimeSpan MaxReconnectAfter { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a connection may stay silent before the client closes it and reconnects. A silo sends a keep-alive
    /// every second, even while it is busy.
    /// </summary>
    /// <value>
    /// 5 s by default. The value must be 2 s to 1 h, and should be far below <see cref="PbftClientOptions.RequestTimeout"/>.
    /// </value>
    public TimeSpan MaxSilence { get; set; } = TimeLimits.Silence;

    /// <summary>The size limit of the send queue, in bytes. Further requests are dropped, and retransmitted later.</summary>
    /// <value>16 MiB by default.</value>
    public int MaxOutgoingBytes { get; set; } = 16 << 20;

    /// <summary>The size in bytes up to which queued requests are combined into one WebSocket message.</summary>
    /// <value>64 KiB by default. It must be below the silo's limit for messages.</value>
    public int MessageBytes { get; set; } = 64 << 10;
}
