namespace OrleansPbft.Client;

/// <summary>
/// Limits how many traces are recorded in a second, so that others cannot slow down this process by asking for traces.
/// Not thread-safe.
/// </summary>
/// <param name="maxPerSecond">The most in a second.</param>
internal sealed class TraceBudget(int maxPerSecond)
{
    /// <summary>The most batches that a replica traces in a second.</summary>
    public const int MaxBatchesPerSecond = 100;

    private long _second = long.MinValue;
    private int _taken;

    /// <summary>Returns true if one more may be recorded in this second.</summary>
    /// <param name="microseconds">The time since any fixed point.</param>
    public bool TryTake(long microseconds)
    {
        var second = microseconds / 1_000_000;
        if (second != _second)
            (_second, _taken) = (second, 0);
        if (_taken >= maxPerSecond)
            return false;
        _taken++;
        return true;
    }
}
