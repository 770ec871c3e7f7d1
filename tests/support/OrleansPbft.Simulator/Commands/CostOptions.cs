using System.Globalization;
using OrleansPbft.Simulator.Costs;

namespace OrleansPbft.Simulator.Commands;

/// <summary>The clusters to measure.</summary>
internal sealed record CostOptions
{
    /// <summary>The maximum number of batch sizes. A plot cannot show more lines clearly.</summary>
    public const int MaxBatches = 6;

    /// <summary>The difference between consecutive cluster sizes of the form 3f + 1.</summary>
    private const int Step = 3;

    /// <summary>The smallest n.</summary>
    public required int From { get; init; }

    /// <summary>The largest n. The last one that is measured may be lower by one or two.</summary>
    public required int To { get; init; }

    /// <summary>The batch sizes b, in ascending order.</summary>
    public required IReadOnlyList<int> Batches { get; init; }

    /// <summary>How many requests are measured in each cluster.</summary>
    public required int Requests { get; init; }

    /// <summary>The seed for random keys and values.</summary>
    public required ulong Seed { get; init; }

    /// <summary>Makes a plan for each cluster, ordered by batch size and n.</summary>
    /// <exception cref="UsageException">The options are not possible.</exception>
    public IReadOnlyList<CostPlan> Plans()
    {
        if (From > To)
            throw new UsageException($"--from ({From}) must not be above --to ({To}).");
        var plans = new List<CostPlan>();
        foreach (var batch in Batches)
        {
            for (var n = From; n <= To; n += Step)
            {
                var plan = new CostPlan
                {
                    Replicas = n,
                    Batch = batch,
                    Requests = Requests,
                    Seed = Seed,
                };
                if (plan.Problems() is [var problem, ..])
                    throw new UsageException(problem);
                plans.Add(plan);
            }
        }

        return plans;
    }

    /// <summary>Reads batch sizes such as <c>1,8,64</c>.</summary>
    /// <exception cref="UsageException">The text has no batch sizes, or too many.</exception>
    public static IReadOnlyList<int> ReadBatches(string text)
    {
        var sizes = new SortedSet<int>();
        foreach (var word in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (!int.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out var size))
            {
                throw new UsageException($"'{text}' is not a list of batch sizes. Write it as 1,8,64.");
            }

            sizes.Add(size);
        }

        return sizes.Count <= MaxBatches
            ? [.. sizes]
            : throw new UsageException($"At most {MaxBatches} batch sizes can be compared.");
    }
}
