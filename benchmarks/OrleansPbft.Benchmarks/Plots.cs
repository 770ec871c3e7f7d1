using System.Globalization;
using ScottPlot;
using ScottPlot.TickGenerators;

namespace OrleansPbft.Benchmarks;

/// <summary>Draws the pictures of the documents with ScottPlot.</summary>
internal static class Plots
{
    // These colours suit people with colour blindness (Okabe and Ito).
    private static readonly Color Blue = Color.FromHex("#0072b2");
    private static readonly Color Orange = Color.FromHex("#e69f00");

    /// <summary>Draws throughput against the number of keys, for OrleansPbft and another system.</summary>
    public static void DrawThroughput(
        string path,
        IReadOnlyList<(long Keys, double Ours, double? Theirs)> points,
        string other
    )
    {
        using var plot = new Plot();
        plot.Title("Durable overwrites of random keys, by 1,024 callers");
        plot.XLabel("thousand keys");
        plot.YLabel("thousand writes a second");
        plot.Axes.Bottom.TickGenerator = LogarithmicTicks();
        var keys = points.Select(static point => Math.Log10(point.Keys / 1e3)).ToArray();
        var theirs = points.Select(static point => point.Theirs / 1000).OfType<double>().ToArray();
        plot.Add.Scatter(keys, points.Select(static point => point.Ours / 1000).ToArray(), Blue).LegendText =
            "OrleansPbft, 4 replicas";
        plot.Add.Scatter(keys[..theirs.Length], theirs, Orange).LegendText = $"{other}, 3 members";
        plot.Axes.SetLimitsY(0, 1.2 * points.Max(static point => point.Ours / 1000));
        plot.ShowLegend(Alignment.UpperRight);
        plot.SaveSvg(path, 760, 400);
    }

    /// <summary>Draws a bar for each row: the rate of grain calls, as a multiple of a database's rate.</summary>
    public static void DrawRatios(
        string path,
        IReadOnlyList<(string Title, double Ours, double Theirs)> rows,
        string database
    )
    {
        using var plot = new Plot();
        plot.Title($"Grains on four replicas, against {database} with two standbys");
        plot.XLabel($"calls a second, times {database}");
        var titles = new NumericManual();
        foreach (var (index, (title, ours, theirs)) in rows.Index())
        {
            var ratio = ours / theirs;
            titles.AddMajor(-index, title);
            var bar = plot.Add.Rectangle(0, ratio, -index - 0.35, -index + 0.35);
            bar.FillColor = bar.LineColor = ratio >= 1 ? Blue : Orange;
            var label = plot.Add.Text($"{ratio:N2} ({ours:N0} against {theirs:N0})", Math.Max(1, ratio), -index);
            label.LabelAlignment = Alignment.MiddleLeft;
            label.LabelFontColor = Colors.Black;
            label.OffsetX = 6;
        }

        plot.Add.VerticalLine(1, width: 1, color: Colors.Black);
        plot.Axes.Left.TickGenerator = titles;
        plot.HideGrid();
        var longest = Math.Max(1, rows.Max(static row => row.Ours / row.Theirs));
        plot.Axes.SetLimits(0, 1.5 * longest, 0.4 - rows.Count, 0.6); // leaves room for the labels
        plot.SaveSvg(path, 900, 100 + (28 * rows.Count));
    }

    /// <summary>Draws the median and the 99th percentile of the latencies, against the offered calls a second.</summary>
    public static void DrawLatencies(
        string path,
        List<(int Rate, Measurement Payments, Measurement Reads)> points,
        double readShare
    )
    {
        using var plot = new Plot();
        plot.Title($"Four replicas as deployed: random arrivals, {100 * readShare:F0} % reads");
        plot.XLabel("offered calls a second");
        plot.YLabel("latency, ms");
        plot.Axes.Left.TickGenerator = LogarithmicTicks();
        Add("payments, p99", points.Select(static point => point.Payments.P99), Blue, LinePattern.Dotted);
        Add("payments, median", points.Select(static point => point.Payments.Median), Blue, LinePattern.Solid);
        Add("reads, p99", points.Select(static point => point.Reads.P99), Orange, LinePattern.Dotted);
        Add("reads, median", points.Select(static point => point.Reads.Median), Orange, LinePattern.Solid);
        plot.Axes.AutoScale();
        plot.Axes.SetLimitsX(0, 1.05 * points[^1].Rate);
        plot.ShowLegend(Edge.Right);
        plot.SaveSvg(path, 800, 400);

        void Add(string name, IEnumerable<double> seconds, Color colour, LinePattern pattern)
        {
            var places = points.Zip(seconds, (point, latency) =>
                new Coordinates(point.Rate, Math.Log10(1000 * latency))
            );
            var line = plot.Add.Scatter(places.ToArray(), colour);
            line.LegendText = name;
            line.LinePattern = pattern;
        }
    }

    /// <summary>ScottPlot has no logarithmic axis, so we plot logarithms and label them with these ticks.</summary>
    private static NumericManual LogarithmicTicks()
    {
        var ticks = new NumericManual();
        for (var power = 0.1; power <= 1e6; power *= 10)
        {
            foreach (var value in (double[])[power, 3 * power])
                ticks.AddMajor(Math.Log10(value), value.ToString("#,0.#", CultureInfo.InvariantCulture));
        }

        return ticks;
    }
}
