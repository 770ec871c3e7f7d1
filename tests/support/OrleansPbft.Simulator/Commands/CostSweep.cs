using System.Globalization;
using OrleansPbft.Simulator.Costs;

namespace OrleansPbft.Simulator.Commands;

/// <summary>
/// Measures many clusters, several at the same time, and shows the progress. The results have the order of the plans.
/// </summary>
internal static class CostSweep
{
    /// <summary>Measures all plans.</summary>
    /// <exception cref="OperationCanceledException">It was cancelled.</exception>
    public static IReadOnlyList<CostPoint> Run(IReadOnlyList<CostPlan> plans, CommandIo io, CancellationToken cancelled)
    {
        var points = new CostPoint[plans.Count];
        var done = 0;

        // The largest clusters come first, so that no processor is still busy with one at the end.
        int[] order =
        [
            .. Enumerable
                .Range(0, plans.Count)
                .OrderByDescending(i => (long)plans[i].Replicas * plans[i].Replicas * plans[i].Batches),
        ];
        var options = new ParallelOptions
        {
            MaxDegreeOfParallelism = Environment.ProcessorCount,
            CancellationToken = cancelled,
        };
        try
        {
            Parallel.For(0, order.Length, options, i =>
            {
                points[order[i]] = CostRun.Measure(plans[order[i]]);
                io.ShowProgress(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{Interlocked.Increment(ref done)} of {points.Length} clusters"
                    )
                );
            });
        }
        finally
        {
            io.ShowProgress("");
        }

        return points;
    }
}
