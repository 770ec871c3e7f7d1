namespace OrleansPbft.Links;

/// <summary>
/// The limits of a client port. Together they bound how much memory and time strangers can take from a silo.
/// </summary>
internal sealed class ClientPortOptions
{
    /// <summary>
    /// How many clients may get their replies over one connection. One more replaces the one that came first.
    /// </summary>
    /// <value>256 by default; 1 or more.</value>
    public int MaxClientsPerConnection { get; set; } = 256;

    /// <summary>The longest message in bytes. A longer one closes the connection.</summary>
    /// <value>1 MiB by default. The cluster's longest request always fits.</value>
    public int MaxMessageBytes { get; set; } = 1 << 20;

    /// <summary>How many bytes of replies may wait for one connection. Beyond that, the oldest are dropped.</summary>
    /// <value>2 MiB by default; 64 KiB or more. The cluster's longest reply always fits.</value>
    public int MaxReplyBytes { get; set; } = 2 << 20;

    /// <summary>When many replies wait, they are packed into messages of about this size.</summary>
    /// <value>64 KiB by default; 1 KiB to 1 MiB.</value>
    public int PackedBytes { get; set; } = 64 << 10;

    /// <summary>How long a new connection may take until its first authentic request.</summary>
    /// <value>10 s by default; above 0.</value>
    public TimeSpan FirstRequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a connection may then stay without an authentic request. Clients reconnect when they have one.
    /// </summary>
    /// <value>5 min by default; above 0.</value>
    public TimeSpan IdleTimeout { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>How long a message may take from its first part to its last.</summary>
    /// <value>10 s by default; above 0.</value>
    public TimeSpan MessageTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a client may leave replies unread, or a ping unanswered, before it is disconnected.</summary>
    /// <value>15 s by default; above 0.</value>
    public TimeSpan MaxSilence { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>How long to wait for the client's answer to a close message.</summary>
    /// <value>2 s by default; above 0.</value>
    public TimeSpan CloseTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>How many invalid envelopes one connection may send before it is closed.</summary>
    /// <value>64 by default; 0 or more.</value>
    public int MaxRejects { get; set; } = 64;

    /// <summary>
    /// How many invalid envelopes per second are checked for all connections together. A connection that sends one more
    /// is not read until there is room for it.
    /// </summary>
    /// <value>200 by default; 1 or more. Each takes as long to check as a valid one, about 0.1 ms.</value>
    public int MaxRejectsPerSecond { get; set; } = 200;

    /// <summary>
    /// How many requests per second one client may repeat, or have refused, over all its connections. Refused means
    /// Busy, or outside the session's window. Beyond the limit its requests are ignored. A client that waits as it is
    /// told stays far below.
    /// </summary>
    /// <value>200 by default; 1 or more.</value>
    public int MaxRefusalsPerSecond { get; set; } = 200;

    /// <summary>
    /// How many connections of one address may be closed per second for misconduct. Beyond that, the address waits
    /// before its next connection is served, for at most 10 s.
    /// </summary>
    /// <value>10 by default; 1 or more.</value>
    public int MaxOffencesPerSecond { get; set; } = 10;

    /// <summary>
    /// Lists every problem in these options, as sentences for the person who set them. Empty if there is none.
    /// </summary>
    public IReadOnlyList<string> Problems()
    {
        var problems = new List<string>();
        Require(
            MaxClientsPerConnection >= 1,
            $"ClientPort:MaxClientsPerConnection ({MaxClientsPerConnection}) must be 1 or more."
        );
        Require(
            MaxMessageBytes is >= 1024 and <= (128 << 20),
            $"ClientPort:MaxMessageBytes ({MaxMessageBytes}) must be 1024 to 134217728."
        );
        Require(MaxReplyBytes >= 64 << 10, $"ClientPort:MaxReplyBytes ({MaxReplyBytes}) must be 65536 or more.");
        Require(
            PackedBytes is >= 1024 and <= (1 << 20),
            $"ClientPort:PackedBytes ({PackedBytes}) must be 1024 to 1048576."
        );
        Require(MaxRejects >= 0, $"ClientPort:MaxRejects ({MaxRejects}) must be 0 or more.");
        Require(MaxRejectsPerSecond >= 1, $"ClientPort:MaxRejectsPerSecond ({MaxRejectsPerSecond}) must be 1 or more.");
        Require(
            MaxRefusalsPerSecond >= 1,
            $"ClientPort:MaxRefusalsPerSecond ({MaxRefusalsPerSecond}) must be 1 or more."
        );
        Require(
            MaxOffencesPerSecond >= 1,
            $"ClientPort:MaxOffencesPerSecond ({MaxOffencesPerSecond}) must be 1 or more."
        );
        RequireTime(FirstRequestTimeout, nameof(FirstRequestTimeout));
        RequireTime(IdleTimeout, nameof(IdleTimeout));
        RequireTime(MessageTimeout, nameof(MessageTimeout));
        RequireTime(MaxSilence, nameof(MaxSilence));
        RequireTime(CloseTimeout, nameof(CloseTimeout));
        return problems;

        void RequireTime(TimeSpan value, string name) =>
            Require(
                value > TimeSpan.Zero && value <= TimeSpan.FromDays(1),
                $"ClientPort:{name} ({value}) must be above 0 and at most 1 day."
            );

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }
}
