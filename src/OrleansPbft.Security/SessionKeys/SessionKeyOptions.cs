namespace OrleansPbft.Security;

/// <summary>Options for session keys. Each replica and client may use different options.</summary>
internal sealed record SessionKeyOptions
{
    /// <summary>How long a session key is used before a new one replaces it.</summary>
    /// <value>1 h by default; 1 s to 7 days.</value>
    public TimeSpan Lifetime { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How long a replaced key, of either side, is still accepted. Messages that are on their way need this.</summary>
    /// <value>1 min by default; above 0. Never longer than <see cref="Lifetime"/>.</value>
    public TimeSpan Overlap { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>For how many clients a replica keeps session keys. Beyond that, the least recently used clients are evicted.</summary>
    /// <value>8,192 by default. Each client takes about 600 bytes.</value>
    public int MaxClients { get; init; } = 8192;

    /// <summary>
    /// How many new session keys of clients a replica accepts per second in the long run. Five times as many may come
    /// at once.
    /// </summary>
    /// <value>200 by default.</value>
    public int ClientKeysEachSecond { get; init; } = 200;

    /// <summary>Lists every problem in these options, as sentences for the person who set them. Empty if there is none.</summary>
    public IReadOnlyList<string> Problems() =>
        Lifetime >= TimeSpan.FromSeconds(1) && Lifetime <= TimeSpan.FromDays(7)
            ? []
            : [$"SessionKeyLifetime ({Lifetime}) must be 1 s to 7 days."];
}
