using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// The limits of a client port. Together they bound how much memory and time strangers can take from a silo. They are
/// no settings: tests lower them to reach them.
/// </summary>
internal sealed class ClientPortOptions
{
    /// <summary>How many clients may get their replies over one connection. One more replaces the oldest.</summary>
    public int MaxClientsPerConnection { get; set; } = 256;

    /// <summary>A longer message closes the connection, but the cluster's longest request always fits.</summary>
    public int MaxMessageBytes { get; set; } = 1 << 20;

    /// <summary>If more waits for one connection, the oldest replies are dropped. The longest always fits.</summary>
    public int MaxReplyBytes { get; set; } = 2 << 20;

    /// <summary>When many replies wait, they are packed into messages of about this size.</summary>
    public int PackedBytes { get; set; } = 64 << 10;

    /// <summary>How long a new connection may take until its first authentic request.</summary>
    public TimeSpan FirstRequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long it may then stay without one. Clients reconnect when they have a request.</summary>
    public TimeSpan IdleTimeout { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>How long a message may take from its first part to its last.</summary>
    public TimeSpan MessageTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a client may leave replies unread, or a ping unanswered, before it is disconnected.</summary>
    public TimeSpan MaxSilence { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>How long to wait for the client's answer to a close message.</summary>
    public TimeSpan CloseTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>How many invalid envelopes one connection may send before it is closed.</summary>
    public int MaxRejects { get; set; } = 64;

    /// <summary>
    /// How many invalid envelopes of all connections are checked per second. Each costs as much as a valid one, about
    /// 0.1 ms. A connection that sends one more is not read until the limit allows it.
    /// </summary>
    public int MaxRejectsPerSecond { get; set; } = 200;

    /// <summary>
    /// How many connections of one address may be closed per second for misconduct. Beyond that, its next connection
    /// waits for up to 10 s, because a handshake costs more than the garbage that got the last one closed.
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
