namespace OrleansPbft.Simulator.Network;

/// <summary>How the links between nodes treat messages.</summary>
internal sealed record NetworkConditions
{
    /// <summary>A good network: fast and without loss.</summary>
    public static NetworkConditions Good { get; } =
        new() { MinDelay = TimeSpan.FromMicroseconds(100), MaxDelay = TimeSpan.FromMilliseconds(1) };

    /// <summary>The shortest delay.</summary>
    public required TimeSpan MinDelay { get; init; }

    /// <summary>
    /// The longest usual delay. If it is above <see cref="MinDelay"/>, messages can overtake each other.
    /// </summary>
    public required TimeSpan MaxDelay { get; init; }

    /// <summary>How many of a thousand messages are delayed for up to <see cref="MaxTail"/> instead.</summary>
    public int TailPerMille { get; init; }

    /// <summary>The longest delay of those messages.</summary>
    public TimeSpan MaxTail { get; init; } = TimeSpan.FromMilliseconds(300);

    /// <summary>How many of a thousand messages are lost.</summary>
    public int DropPerMille { get; init; }

    /// <summary>How many of a thousand messages arrive twice.</summary>
    public int DuplicatePerMille { get; init; }

    /// <summary>
    /// How many of a thousand messages arrive with one bit flipped. Only if envelopes have real signatures.
    /// </summary>
    public int CorruptPerMille { get; init; }

    public override string ToString() =>
        $"{MinDelay.TotalMilliseconds}-{MaxDelay.TotalMilliseconds} ms, tail {TailPerMille}‰ to {MaxTail.TotalMilliseconds} ms, "
        + $"drop {DropPerMille}‰, duplicate {DuplicatePerMille}‰, corrupt {CorruptPerMille}‰";
}
