using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// The limits of the links between replicas. Together they bound what one peer can make a silo keep. They are no
/// settings: tests lower them to reach them.
/// </summary>
internal sealed class ReplicaLinkOptions
{
    /// <summary>
    /// If more waits for one peer, the oldest envelopes are dropped and counted. The protocol retransmits what still
    /// matters. The cluster's largest envelope always fits.
    /// </summary>
    public int MaxQueueBytes { get; set; } = 16 << 20;

    /// <summary>The same without a connection. It is small, so that a peer that returns gets few old votes.</summary>
    public int MaxOfflineQueueBytes { get; set; } = 256 << 10;

    /// <summary>When many envelopes wait, they are packed into writes of about this size.</summary>
    public int PackedBytes { get; set; } = 64 << 10;

    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>The average wait before the first attempt to reconnect. It doubles with every failure.</summary>
    public TimeSpan ReconnectAfter { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait between attempts. A peer that comes back dials at once.</summary>
    public TimeSpan MaxReconnectAfter { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a peer may send nothing, or leave a write unread, before its link is closed.</summary>
    public TimeSpan MaxSilence { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How many envelopes that no correct peer sends a link may bring before it is closed.</summary>
    public int MaxRejects { get; set; } = 64;

    /// <summary>How long a peer is then refused. It doubles each time, up to <see cref="MaxPenalty"/>.</summary>
    public TimeSpan Penalty { get; set; } = TimeSpan.FromSeconds(1);

    public TimeSpan MaxPenalty { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Gives a message at least as long as a request may take, for large requests on narrow links.</summary>
    public void AllowFor(TimeSpan requestTimeout) => MaxSilence = TimeSpans.Max(MaxSilence, requestTimeout);
}
