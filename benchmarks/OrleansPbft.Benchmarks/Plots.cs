using System.Globalization;
using System.Text.Json;
using ScottPlot;
using ScottPlot.TickGenerators;

namespace OrleansPbft.Benchmarks;

/// <summary>Draws the pictures of the documents with ScottPlot.</summary>
internal static class Plots
{
    // These colours suit people with colour blindness (Okabe and Ito).
    private static readonly Color Blue = Color.FromHex("#0072b2");
    private static readonly Color Orange = Color.FromHex("#e69f00");
    private static readonly Color Purple = Color.FromHex("#cc79a7");
    private static readonly Color Green = Color.FromHex("#009e73");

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

    /// <summary>
    /// Draws a run of the Jepsen-style test into latency.png in its folder: the latency of each call, above the number
    /// of ready silos and the faults.
    /// </summary>
    public static void DrawFaults(string folder)
    {
        var panels = new Multiplot();
        panels.AddPlots(3);
        var plots = panels.GetPlots();
        AddCalls(plots[0], Read("history.jsonl"));
        AddReadiness(plots[1], Read("probes.jsonl"));
        AddFaults(plots[2], Read("nemesis.jsonl"));
        plots[0].Title($"A federation under faults: {new DirectoryInfo(folder).Name}");
        plots[2].XLabel("minutes");
        var end = Read("probes.jsonl").Max(static probe => MinutesOf(probe, "received"));
        foreach (var plot in plots)
        {
            plot.Axes.SetLimitsX(0, end);
            plot.Axes.Left.MinimumSize = 120; // so that the time axes line up
        }

        panels.SavePng(Path.Combine(folder, "latency.png"), 1400, 1000);

        JsonElement[] Read(string name) =>
            [.. File.ReadLines(Path.Combine(folder, name)).Select(static line => JsonElement.Parse(line))];
    }

    private static void AddCalls(Plot plot, JsonElement[] history)
    {
        (string Outcome, string Name, Color Colour)[] series =
        [
            ("Ok", "ok", Blue),
            ("Fail", "failed", Purple),
            ("Info", "indeterminate", Orange),
        ];
        foreach (var (outcome, name, colour) in series)
        {
            var calls = Array.FindAll(history, call => call.GetProperty("outcome").ValueEquals(outcome));
            var times = Array.ConvertAll(calls, static call => MinutesOf(call, "invoked"));
            var latencies = Array.ConvertAll(calls, static call =>
                Math.Log10(Math.Max(1, 60_000 * (MinutesOf(call, "completed") - MinutesOf(call, "invoked"))))
            );
            var dots = plot.Add.ScatterPoints(times, latencies, colour);
            dots.MarkerSize = 3;
            dots.LegendText = $"{calls.Length} {name}";
        }

        plot.YLabel("latency, ms");
        plot.Axes.Left.TickGenerator = LogarithmicTicks();
        plot.ShowLegend(Alignment.UpperLeft);
    }

    private static void AddReadiness(Plot plot, JsonElement[] probes)
    {
        HashSet<int> ready = [];
        List<Coordinates> counts = [];
        foreach (var probe in probes)
        {
            var member = probe.GetProperty("member").GetInt32();
            if (probe.GetProperty("readiness").ValueEquals("Ready"))
                ready.Add(member);
            else
                ready.Remove(member);
            counts.Add(new(MinutesOf(probe, "received"), ready.Count));
        }

        plot.Add.ScatterLine(counts, Green).ConnectStyle = ConnectStyle.StepHorizontal;
        plot.YLabel("ready silos");
        plot.Axes.Left.TickGenerator = new NumericAutomatic { IntegerTicksOnly = true };
    }

    private static void AddFaults(Plot plot, JsonElement[] faults)
    {
        var lanes = new NumericManual();
        var kinds = faults.GroupBy(static entry => entry.GetProperty("fault").GetProperty("kind").GetString()!);
        foreach (var (lane, kind) in kinds.Index())
        {
            lanes.AddMajor(lane, kind.Key);
            foreach (var fault in kind)
            {
                var bar = plot.Add.Rectangle(
                    MinutesOf(fault, "began"),
                    MinutesOf(fault, "ended"),
                    lane - 0.3,
                    lane + 0.3
                );
                bar.FillColor = bar.LineColor = Colors.Gray;
            }
        }

        plot.Axes.Left.TickGenerator = lanes;
    }

    private static double MinutesOf(JsonElement line, string property) =>
        line.GetProperty(property).Deserialize<TimeSpan>().TotalMinutes;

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
