using System.Globalization;
using System.Text;

namespace OrleansPbft.Simulator;

/// <summary>
/// Counts how often each <see cref="Occurrence"/> occurred in a run or a sweep. This shows that the run really tested
/// something.
/// </summary>
internal sealed class SimulationReport : IEquatable<SimulationReport>
{
    private readonly long[] _counts = new long[Enum.GetValues<Occurrence>().Length];

    /// <summary>How often something happened.</summary>
    public long this[Occurrence occurrence] => _counts[(int)occurrence];

    /// <summary>The simulated duration of the run. For a sweep, the sum of all runs.</summary>
    public TimeSpan Elapsed { get; internal set; }

    /// <summary>How many events happened.</summary>
    public long Events { get; internal set; }

    /// <summary>A hash of everything that was delivered, in order. Equal runs have equal hashes.</summary>
    public ulong TraceHash { get; internal set; }

    /// <summary>
    /// The occurrences that were possible. Those that need real journals or MACs are included only if a run used them.
    /// </summary>
    public IReadOnlyList<Occurrence> Expected =>
        [
            .. Enum.GetValues<Occurrence>()
                .Where(occurrence =>
                    occurrence < Occurrence.DurableRuns
                    || this[IsOfMacs(occurrence) ? Occurrence.RunsWithMacs : Occurrence.DurableRuns] > 0
                ),
        ];

    /// <summary>What could have happened, and never did.</summary>
    public IReadOnlyList<Occurrence> Missing => [.. Expected.Where(occurrence => this[occurrence] == 0)];

    /// <summary>Adds the counts of another run. The order of runs does not matter.</summary>
    public void Add(SimulationReport run)
    {
        ArgumentNullException.ThrowIfNull(run);
        for (var i = 0; i < _counts.Length; i++)
            _counts[i] += run._counts[i];
        Elapsed += run.Elapsed;
        Events += run.Events;
        TraceHash += run.TraceHash;
    }

    /// <inheritdoc/>
    public bool Equals(SimulationReport? other) =>
        other is not null
        && _counts.AsSpan().SequenceEqual(other._counts)
        && Elapsed == other.Elapsed
        && Events == other.Events
        && TraceHash == other.TraceHash;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as SimulationReport);

    /// <inheritdoc/>
    public override int GetHashCode() => TraceHash.GetHashCode();

    /// <summary>Writes one line for each occurrence.</summary>
    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"{Events} events in {Elapsed.TotalSeconds:0.0} simulated seconds, trace {TraceHash:x16}"
        );
        foreach (var occurrence in Expected)
            text.AppendLine(CultureInfo.InvariantCulture, $"  {occurrence, -26} {this[occurrence], 10}");
        return text.ToString();
    }

    /// <summary>Returns true if something can happen only in runs with MACs.</summary>
    internal static bool IsOfMacs(Occurrence occurrence) =>
        occurrence is >= Occurrence.RunsWithMacs and <= Occurrence.ClientSpoiledMacs;

    internal void Count(Occurrence occurrence, long times = 1) => _counts[(int)occurrence] += times;
}
