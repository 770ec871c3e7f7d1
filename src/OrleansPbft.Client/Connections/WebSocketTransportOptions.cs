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

    /// <summary>
    /// How long a silo may stay silent, without even answering a ping, before the client fails over to the next silo.
    /// Applies only if <see cref="PbftClientOptions.Endpoint"/> has several addresses.
    /// </summary>
    /// <value>
    /// 600 ms by default. The time doubles after each short-lived connection, up to <see cref="MaxSilence"/>.
    /// </value>
    public TimeSpan NextSiloAfter { get; set; } = TimeSpan.FromMilliseconds(600);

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
    /// How long the silo may leave a message unread, or a ping unanswered, before the connection counts as lost.
    /// </summary>
    /// <value>15 s by default.</value>
    public TimeSpan MaxSilence { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The size limit of the send queue, in bytes. Further requests are dropped, and retransmitted later.
    /// </summary>
    /// <value>16 MiB by default.</value>
    public int MaxOutgoingBytes { get; set; } = 16 << 20;

    /// <summary>The size in bytes up to which queued requests are combined into one WebSocket message.</summary>
    /// <value>64 KiB by default. It must be below the silo's limit for messages.</value>
    public int MessageBytes { get; set; } = 64 << 10;
}
