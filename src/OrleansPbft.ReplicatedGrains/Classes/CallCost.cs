using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What grain calls have cost one replica. Only operators see these figures, and no result uses them.</summary>
/// <param name="Ticks">The elapsed time, in the ticks of <see cref="Stopwatch"/>.</param>
/// <param name="Steps">The work, as <see cref="GrainMeter"/> counts it.</param>
/// <param name="BytesWritten">The size of the keys and values that were stored, even if that was rolled back.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CallCost(long Ticks, long Steps, long BytesWritten)
{
    public static CallCost operator +(CallCost left, CallCost right) =>
        new(left.Ticks + right.Ticks, left.Steps + right.Steps, left.BytesWritten + right.BytesWritten);

    public static CallCost operator -(CallCost left, CallCost right) =>
        new(left.Ticks - right.Ticks, left.Steps - right.Steps, left.BytesWritten - right.BytesWritten);
}
