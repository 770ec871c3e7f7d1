using System.Diagnostics;
using System.Globalization;

namespace OrleansPbft.Benchmarks;

/// <summary>What callers have seen: their calls a second, and how long those took, in seconds.</summary>
internal sealed record Measurement(double Rate, double Median, double P99, double Slowest)
{
    /// <summary>The median of each figure.</summary>
    public static Measurement MedianOf(IReadOnlyCollection<Measurement> rounds) =>
        new(
            MedianOf(rounds.Select(static one => one.Rate)),
            MedianOf(rounds.Select(static one => one.Median)),
            MedianOf(rounds.Select(static one => one.P99)),
            MedianOf(rounds.Select(static one => one.Slowest))
        );

    public static double MedianOf(IEnumerable<double> values) => values.Order().ElementAt(values.Count() / 2);
}

/// <summary>A process of eng/load: one client object that stays connected between the measurements.</summary>
/// <param name="tree">The source tree in which it is built.</param>
/// <param name="target">A client's folder, or the endpoints of etcd.</param>
/// <param name="keyOrder">"random" or "ordered": where in the store each new key goes.</param>
internal sealed class Callers(string tree, string target, string keyOrder) : IDisposable
{
    private readonly Process _process = new BuiltProgram(tree, "eng/load", "Load").Start(target, keyOrder);

    /// <summary>Makes one measurement. eng/load/Program.cs says what the words mean.</summary>
    public async Task<Measurement> RunAsync(int callers, string work, params long[] numbers)
    {
        await _process.StandardInput.WriteLineAsync($"{callers} {work} {string.Join(' ', numbers)}");
        var line = await _process.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException("A call has failed.");
        var read = Array.ConvertAll(line.Split(' '), static word => double.Parse(word, CultureInfo.InvariantCulture));
        return new(read[0], read[1], read[2], read[3]);
    }

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }
}
