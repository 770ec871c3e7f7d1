namespace OrleansPbft.Core;

/// <summary>
/// Continuously verifies the stored state against its certified digest, a few ranges at a time. This finds disk
/// corruption while the peers still have good copies, and also wrong rows that pass the storage's own checksums.
/// </summary>
/// <remarks>A mismatch raises <see cref="IStateStorage.Damage"/>, and <see cref="StateTransfer"/> then repairs the state.</remarks>
internal sealed class Scrubber(ReplicaContext context, IStateStorage storage) : ReplicaComponent(context)
{
    /// <summary>The approximate longest duration of one pass over the whole state: a day.</summary>
    private const int RoundSeconds = 86_400;

    /// <summary>The pace is in <see cref="StateRange.Weight"/>, because a small row costs far more than its bytes.</summary>
    private const int MinWeightPerSecond = 64 << 10;

    // So that an idle silo is quiet, the pauses grow while there is no new checkpoint and no damage: by their normal
    // length in each SlowdownSeconds, and up to MaxSlowdown times that length. A pass still takes at most a day.
    private const int SlowdownSeconds = 5;
    private const int MaxSlowdown = 60;

    private (SequenceNumber Checkpoint, Instant Since)? _unchanged;
    private Job<bool>? _check;
    private long _damage; // the storage's damage counter when the check began
    private Instant _stepAt;
    private TimeSpan _extraPause;
    private (byte Table, byte[] Key)? _next;

    /// <summary>
    /// Starts the next check when it is due, and collects its result. The scrubber needs no timer, because even an idle
    /// replica is polled at each heartbeat.
    /// </summary>
    public override void Poll()
    {
        if (_unchanged is { } unchanged && (unchanged.Checkpoint != LowWatermark || storage.Damage != _damage))
            (_unchanged, _extraPause) = (null, TimeSpan.Zero);
        if (_check is null && Now >= _stepAt.Plus(_extraPause))
            StartCheck();
        if (_check is not { IsDone: true, Result: var isSound })
            return;
        _check = null;

        // Ignore a mismatch if other code has reported damage during the check. The resulting repair verifies all
        // ranges anyway, and may already have replaced the rows that the check read.
        if (!isSound && storage.Damage == _damage)
            storage.ReportDamage();
    }

    private void StartCheck()
    {
        _stepAt = Now.Plus(TimeSpan.FromSeconds(1));
        if (Replica.StableState is not { Ranges: var ranges } state)
            return;
        // After a restart, the time of day chooses the first range. If every start began with range 0, a replica that
        // restarts often would never check the last ranges.
        var position = _next is var (table, key)
            ? ranges
                .TakeWhile(range => range.Table < table || (range.Table == table && !range.Keys.IsBelowEnd(key)))
                .Count()
            : (int)(Context.Clock.WallTime.Microseconds / 1_000_000 % RoundSeconds * ranges.Length / RoundSeconds);
        var totalWeight = ranges.Sum(static range => range.Weight);
        var weightPerSecond = Math.Max(MinWeightPerSecond, totalWeight / RoundSeconds);
        var weight = 0L;
        var first = position;
        while (position < ranges.Length && weight < weightPerSecond)
            weight += ranges[position++].Weight;
        var due = ranges[first..position];
        _damage = storage.Damage;
        _check = Context.StartJob(state, rows => due.All(range => range.Verify(range.TryRead(rows)) is not null));

        var next = ranges[position % ranges.Length];
        _next = (next.Table, next.Keys.From);
        var seconds = Math.Max(1, weight / weightPerSecond);
        _stepAt = Now.Plus(TimeSpan.FromSeconds(seconds));

        _unchanged ??= (LowWatermark, Now);
        var slowdown = Math.Min((long)Now.Since(_unchanged.Value.Since).TotalSeconds / SlowdownSeconds, MaxSlowdown);
        var shareOfDay = totalWeight == 0 ? RoundSeconds : RoundSeconds * weight / totalWeight;
        _extraPause = TimeSpan.FromSeconds(Math.Max(0, Math.Min(seconds * slowdown, shareOfDay) - seconds));
    }
}
