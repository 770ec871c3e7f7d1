namespace OrleansPbft.Benchmarks;

/// <summary>Compares systems on a machine whose speed drifts, by measuring them in short, alternating turns.</summary>
internal static class Turns
{
    /// <summary>Measures each candidate once in each round, and returns each candidate's measurements.</summary>
    public static async Task<Dictionary<T, List<Measurement>>> TakeAsync<T>(
        IReadOnlyList<T> candidates,
        int rounds,
        Func<T, Task<Measurement>> measure
    )
        where T : notnull
    {
        var results = candidates.ToDictionary(static candidate => candidate, static _ => new List<Measurement>());
        for (var round = 0; round < rounds; round++)
        {
            Progress.Report($"Round {round + 1} of {rounds}");

            // The order alternates, so that a machine that speeds up or slows down favours no candidate.
            foreach (var candidate in round % 2 == 0 ? candidates : candidates.Reverse())
                results[candidate].Add(await measure(candidate));
        }

        return results;
    }

    /// <summary>
    /// Formats the ratio of a figure's two medians, with the range of that ratio in the single rounds.
    /// </summary>
    public static string Ratio(List<Measurement> rounds, List<Measurement> others, Func<Measurement, double> figure)
    {
        var ratios = rounds.Zip(others, (round, other) => figure(round) / figure(other)).ToList();
        var ratio = figure(Measurement.MedianOf(rounds)) / figure(Measurement.MedianOf(others));
        return $"{ratio:N2} ({ratios.Min():N2} to {ratios.Max():N2})";
    }
}
