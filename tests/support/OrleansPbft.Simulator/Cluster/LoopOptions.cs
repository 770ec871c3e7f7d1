namespace OrleansPbft.Simulator.Cluster;

/// <summary>The speed and the clocks of one node.</summary>
internal sealed record LoopOptions
{
    /// <summary>How many envelopes are stepped before their effects are performed.</summary>
    public int EnvelopesPerIteration { get; init; } = 64;

    /// <summary>The time from a wake-up of the node until its step.</summary>
    public TimeSpan WakeTime { get; init; } = TimeSpan.Zero;

    /// <summary>How long it takes to make the records of an iteration durable.</summary>
    public TimeSpan FlushTime { get; init; } = TimeSpan.Zero;

    /// <summary>How long a background job takes, such as the hashing of a checkpoint.</summary>
    public TimeSpan JobTime { get; init; } = TimeSpan.Zero;

    /// <summary>In how many of 1,000 rounds the leader is replaced or doubled, or its answer is lost.</summary>
    public int LeaderMishapsPerMille { get; init; }

    /// <summary>How long after the start of the run those mishaps end.</summary>
    public TimeSpan LeaderMishapsUntil { get; init; } = TimeSpan.MaxValue;

    /// <summary>Chooses the rounds that have a mishap.</summary>
    public ulong LeaderSeed { get; init; }

    /// <summary>How far the node's clock is ahead; negative if it is behind.</summary>
    public TimeSpan ClockOffset { get; init; } = TimeSpan.Zero;

    /// <summary>How much too fast the node's clock runs, in millionths; negative if it is slow.</summary>
    public int ClockDriftPerMillion { get; init; }

    /// <summary>When the node's process is suspended.</summary>
    public IReadOnlyList<Incident> Pauses { get; init; } = [];

    /// <summary>When the node's wall clock is wrong because somebody set it.</summary>
    public IReadOnlyList<ClockSet> ClocksSet { get; init; } = [];

    /// <summary>
    /// Returns <paramref name="instant"/>, or the end of the pause if the process is suspended at that instant.
    /// </summary>
    public Instant GoesOnAt(Instant instant)
    {
        foreach (var pause in Pauses.OrderBy(static pause => pause.At))
        {
            var from = VirtualTime.Start.Plus(pause.At);
            if (instant >= from && instant < from.Plus(pause.For))
                instant = from.Plus(pause.For);
        }

        return instant;
    }

    /// <summary>How far the node's wall clock is set forward at an instant; negative for back.</summary>
    public TimeSpan SetForward(Instant real)
    {
        var sum = TimeSpan.Zero;
        foreach (var set in ClocksSet)
        {
            var elapsed = real.Since(VirtualTime.Start);
            if (elapsed >= set.At && elapsed < set.At + set.For)
                sum += set.By;
        }

        return sum;
    }

    /// <summary>What the node's clock shows at an instant.</summary>
    public Instant Shown(Instant real)
    {
        var elapsed = real.Microseconds - VirtualTime.Start.Microseconds;
        return new Instant(real.Microseconds + (elapsed * ClockDriftPerMillion / 1_000_000)).Plus(ClockOffset);
    }

    /// <summary>The instant at which the node's clock shows <paramref name="shown"/>, or slightly later.</summary>
    public Instant When(Instant shown)
    {
        var elapsed = shown.Plus(-ClockOffset).Microseconds - VirtualTime.Start.Microseconds;
        var real = new Instant(
            VirtualTime.Start.Microseconds + (long)((Int128)elapsed * 1_000_000 / (1_000_000 + ClockDriftPerMillion))
        );
        while (Shown(real) < shown)
            real = new(real.Microseconds + 1);
        return real;
    }
}
