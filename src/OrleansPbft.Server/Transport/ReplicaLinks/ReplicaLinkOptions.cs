namespace OrleansPbft.Server;

/// <summary>
/// The limits of each <see cref="ReplicaLink"/>. Together they bound how much memory one peer can take from a silo.
/// Operators cannot configure them, but tests lower them.
/// </summary>
internal sealed class ReplicaLinkOptions
{
    /// <summary>
    /// How many bytes may wait for one peer before the oldest envelopes are dropped and counted. The protocol
    /// retransmits messages that are still needed. The cluster's largest envelope always fits.
    /// </summary>
    public int MaxQueueBytes { get; set; } = 16 << 20;

    /// <summary>
    /// How many bytes may wait for a peer whose link is not open. The limit is small, so that a returning peer gets few
    /// outdated votes.
    /// </summary>
    public int MaxOfflineQueueBytes { get; set; } = 256 << 10;

    /// <summary>When many envelopes wait, they are packed into writes of about this size.</summary>
    public int PackedBytes { get; set; } = 64 << 10;

    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>The average wait before the first attempt to reconnect. It doubles with every failure.</summary>
    public TimeSpan ReconnectAfter { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait between attempts. A peer that comes back dials at once.</summary>
    public TimeSpan MaxReconnectAfter { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How long the status shows a refusal, or a peer's second process. While the cause lasts, each dial renews that.</summary>
    public TimeSpan WarningLifetime { get; set; } = TimeSpan.FromSeconds(20);

    /// <summary>How long a peer may send nothing, or leave a write unread, before its link is closed.</summary>
    public TimeSpan MaxSilence { get; set; } = TimeLimits.Silence;

    /// <summary>How many invalid envelopes a peer may send before its link is closed for misconduct.</summary>
    public int MaxRejects { get; set; } = 64;

    /// <summary>
    /// How long a peer is refused after misconduct. The time doubles with each offence, up to <see cref="MaxPenalty"/>.
    /// </summary>
    public TimeSpan Penalty { get; set; } = TimeSpan.FromSeconds(1);

    public TimeSpan MaxPenalty { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Raises the transport's time-outs to at least the request time-out, so that large requests can pass slow links.
    /// </summary>
    public void AllowFor(TimeSpan requestTimeout) => MaxSilence = TimeSpans.Max(MaxSilence, requestTimeout);
}
