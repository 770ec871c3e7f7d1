using OrleansPbft.Core;

namespace OrleansPbft.Links;

/// <summary>Options for the links between replicas. Together they limit what one peer can make a silo keep.</summary>
internal sealed class ReplicaLinkOptions
{
    /// <summary>Where the silo listens for peers and clients over TLS, for example <c>0.0.0.0:7000</c>.</summary>
    /// <value>Empty by default: the replica's address in the cluster file.</value>
    public string Listen { get; set; } = "";

    /// <summary>
    /// How many bytes may wait for one peer. Beyond that, the oldest envelopes are dropped and counted. The protocol
    /// repeats every message while it matters.
    /// </summary>
    /// <value>16 MiB by default; at least the largest envelope, at most 1 GiB.</value>
    public int MaxQueueBytes { get; set; } = 16 << 20;

    /// <summary>
    /// The same limit while there is no connection. It is small, so that a peer that returns does not spend its time on
    /// old votes.
    /// </summary>
    /// <value>256 KiB by default; 0 to <see cref="MaxQueueBytes"/>.</value>
    public int MaxOfflineQueueBytes { get; set; } = 256 << 10;

    /// <summary>When many envelopes wait, they are packed into messages of about this size.</summary>
    /// <value>64 KiB by default; 1 KiB to 1 MiB.</value>
    public int PackedBytes { get; set; } = 64 << 10;

    /// <summary>How long one attempt to connect may take.</summary>
    /// <value>5 s by default; above 0, at most 1 min.</value>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long to wait, on average, before the first attempt to reconnect. The wait doubles with every failure.
    /// </summary>
    /// <value>100 ms by default; above 0, at most <see cref="MaxReconnectAfter"/>.</value>
    public TimeSpan ReconnectAfter { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait between attempts. When the peer itself connects, this silo tries at once.</summary>
    /// <value>5 s by default; at most 1 min.</value>
    public TimeSpan MaxReconnectAfter { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a peer may leave a message unread, or a ping unanswered, before its link is closed.</summary>
    /// <value>5 s by default; above 0, at most 1 min.</value>
    public TimeSpan MaxSilence { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How many envelopes of one link may be rejected before it is closed. Only what a correct peer never sends counts.
    /// </summary>
    /// <value>64 by default; 0 or more.</value>
    public int MaxRejects { get; set; } = 64;

    /// <summary>
    /// How long a peer is refused after its link was closed for misconduct. The time doubles with each repetition, up
    /// to <see cref="MaxPenalty"/>.
    /// </summary>
    /// <value>1 s by default; above 0, at most <see cref="MaxPenalty"/>.</value>
    public TimeSpan Penalty { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>The longest time for which a peer is refused.</summary>
    /// <value>1 min by default; at most 1 h.</value>
    public TimeSpan MaxPenalty { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Lists every problem in these options, as sentences for the person who set them. Empty if there is none.
    /// </summary>
    /// <param name="limits">The cluster's limits; null while they are not known.</param>
    public IReadOnlyList<string> Problems(WireLimits? limits = null)
    {
        var problems = new List<string>();
        var minQueue = limits is null ? 1 : LinkFrame.BytesOf(limits.MaxEnvelopeBytes);
        Require(
            MaxQueueBytes >= minQueue && MaxQueueBytes <= 1 << 30,
            $"Links:MaxQueueBytes ({MaxQueueBytes}) must be {minQueue} to 1073741824: the cluster's largest envelope must find room."
        );
        Require(
            MaxOfflineQueueBytes >= 0 && MaxOfflineQueueBytes <= MaxQueueBytes,
            $"Links:MaxOfflineQueueBytes ({MaxOfflineQueueBytes}) must be 0 to MaxQueueBytes ({MaxQueueBytes})."
        );
        Require(PackedBytes is >= 1024 and <= (1 << 20), $"Links:PackedBytes ({PackedBytes}) must be 1024 to 1048576.");
        Require(MaxRejects >= 0, $"Links:MaxRejects ({MaxRejects}) must be 0 or more.");
        RequireTime(ConnectTimeout, nameof(ConnectTimeout), TimeSpan.FromMinutes(1));
        RequireTime(MaxReconnectAfter, nameof(MaxReconnectAfter), TimeSpan.FromMinutes(1));
        RequireTime(ReconnectAfter, nameof(ReconnectAfter), MaxReconnectAfter);
        RequireTime(MaxSilence, nameof(MaxSilence), TimeSpan.FromMinutes(1));
        RequireTime(MaxPenalty, nameof(MaxPenalty), TimeSpan.FromHours(1));
        RequireTime(Penalty, nameof(Penalty), MaxPenalty);
        return problems;

        void RequireTime(TimeSpan value, string name, TimeSpan most) =>
            Require(
                value > TimeSpan.Zero && value <= most,
                $"Links:{name} ({value}) must be above 0, and at most {most}."
            );

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }
}
