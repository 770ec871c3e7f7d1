namespace OrleansPbft.ClientConsole.Bench;

/// <summary>What the callers of a benchmark counted.</summary>
/// <param name="Tallies">The counts of the measured time, one for each caller.</param>
/// <param name="Unmeasured">The counts before and after it. Only their errors are reported.</param>
/// <param name="Elapsed">The measured time.</param>
/// <param name="Overload">The results of an open loop; null for closed loops.</param>
/// <param name="EndedEarly">Why it ended early; null if it did not.</param>
internal sealed record BenchMeasurement(
    BenchTally[] Tallies,
    BenchTally[] Unmeasured,
    TimeSpan Elapsed,
    BenchOverload? Overload,
    string? EndedEarly
);
