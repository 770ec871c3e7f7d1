namespace OrleansPbft.Benchmarks;

/// <summary>The peak memory of each silo of two versions, at the time of this object's creation.</summary>
internal sealed class PeakMemory(string after, BusinessCluster current, BusinessCluster? baseline)
{
    private readonly double[] _current = current.Silos.PeakMemories;
    private readonly double[]? _baseline = baseline?.Silos.PeakMemories;

    public static void Print(List<PeakMemory> rows)
    {
        Console.WriteLine("\nThe most memory that each silo has had resident since its start, in MiB:");
        MarkdownTable.PrintHead("after", "this checkout", "the baseline", "ratio of the largest");
        rows.ForEach(static row => row.PrintRow());
    }

    private static string Format(double[]? silos) =>
        silos is null ? "-" : string.Join(", ", silos.Select(static memory => $"{memory:F0}"));

    private void PrintRow()
    {
        var ratio = _baseline is null ? "-" : $"{_current.Max() / _baseline.Max():N2}";
        MarkdownTable.PrintRow(after, Format(_current), Format(_baseline), ratio);
    }
}
