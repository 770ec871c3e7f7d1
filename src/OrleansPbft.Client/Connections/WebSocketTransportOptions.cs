namespace OrleansPbft;

/// <summary>The time-outs and limits of a <see cref="ClusterConnection"/>.</summary>
public sealed record WebSocketTransportOptions
{
    /// <summary>
    /// The addresses of more silos of the same Orleans cluster. When the connection is lost, the next one is tried. No
    /// request is lost or executed twice by that.
    /// </summary>
    /// <value>None by default. Not for a federation, whose replicas a client reaches all at the same time.</value>
    public IReadOnlyList<Uri> OtherSilos { get; init; } = [];

    /// <summary>
    /// With <see cref="OtherSilos"/>: how long a silo may send nothing, not even the answer to a ping, before the next
    /// one is tried.
    /// </summary>
    /// <value>
    /// 600 ms by default. It doubles after each connection that ends soon, up to <see cref="MaxSilence"/>.
    /// </value>
    public TimeSpan NextSiloAfter { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>How long one attempt to connect may take.</summary>
    /// <value>5 s by default.</value>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long to wait, on average, before the first attempt to connect again. The wait doubles with every failure.
    /// </summary>
    /// <value>100 ms by default.</value>
    public TimeSpan ReconnectAfter { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait between attempts to connect.</summary>
    /// <value>5 s by default.</value>
    public TimeSpan MaxReconnectAfter { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long the silo may leave a message unread, or a ping unanswered, before the connection counts as lost.
    /// </summary>
    /// <value>15 s by default.</value>
    public TimeSpan MaxSilence { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The most bytes that can wait to be sent. Further requests are lost, and the client sends them again later.
    /// </summary>
    /// <value>16 MiB by default.</value>
    public int MaxOutgoingBytes { get; init; } = 16 << 20;

    /// <summary>The size up to which a message is filled when many requests wait.</summary>
    /// <value>64 KiB by default. It must be below the silo's limit for messages.</value>
    public int MessageBytes { get; init; } = 64 << 10;
}
