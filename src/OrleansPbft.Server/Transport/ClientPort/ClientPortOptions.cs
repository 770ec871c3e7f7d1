namespace OrleansPbft.Server;

/// <summary>
/// The limits of the <see cref="ClientPort"/>. Together they bound how much memory and time untrusted callers can take
/// from a silo. Operators cannot configure them, but tests lower them.
/// </summary>
internal sealed class ClientPortOptions
{
    /// <summary>
    /// How many clients may get their replies over one connection. At the limit, a new client evicts the oldest client.
    /// </summary>
    public int MaxClientsPerConnection { get; set; } = 256;

    /// <summary>
    /// The maximum size of a message. A larger message closes the connection. The cluster's largest request is always
    /// allowed.
    /// </summary>
    public int MaxMessageBytes { get; set; } = 1 << 20;

    /// <summary>
    /// How many bytes of replies may wait for one connection before the oldest are dropped. The largest possible reply
    /// always fits.
    /// </summary>
    public int MaxReplyBytes { get; set; } = 2 << 20;

    /// <summary>When many replies wait, they are packed into messages of about this size.</summary>
    public int PackedBytes { get; set; } = 64 << 10;

    /// <summary>How long a new connection may take until its first authentic request.</summary>
    public TimeSpan FirstRequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a connection may stay idle after its first request. Clients reconnect when they have a new request.</summary>
    public TimeSpan IdleTimeout { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>How long a message may take from its first part to its last.</summary>
    public TimeSpan MessageTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a client may leave replies unread before it is disconnected.</summary>
    public TimeSpan MaxSilence { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>How often a connection with nothing to send gets a keep-alive.</summary>
    public TimeSpan KeepAliveInterval { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>How long to wait for the client's answer to a close message.</summary>
    public TimeSpan CloseTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>How many invalid envelopes one connection may send before it is closed.</summary>
    public int MaxRejects { get; set; } = 64;

    /// <summary>
    /// How many invalid envelopes are checked per second, over all connections. Checking an invalid envelope costs as
    /// much as a valid envelope, about 0.1 ms. Beyond this rate, a connection that sends an invalid envelope is paused.
    /// </summary>
    public int MaxRejectsPerSecond { get; set; } = 100;

    /// <summary>
    /// How many connections from one address may be closed for misconduct per second. Beyond this rate, new connections
    /// from that address wait for up to 10 s, because repeated handshakes cost more than the invalid messages do.
    /// </summary>
    public int MaxOffencesPerSecond { get; set; } = 10;

    /// <inheritdoc cref="ReplicaLinkOptions.AllowFor"/>
    public void AllowFor(TimeSpan requestTimeout)
    {
        FirstRequestTimeout = TimeSpans.Max(FirstRequestTimeout, requestTimeout);
        MessageTimeout = TimeSpans.Max(MessageTimeout, requestTimeout);
        MaxSilence = TimeSpans.Max(MaxSilence, requestTimeout);
    }
}
