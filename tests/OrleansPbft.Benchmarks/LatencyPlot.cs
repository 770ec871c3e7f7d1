using System.Text;
using static System.FormattableString;

namespace OrleansPbft.Benchmarks;

/// <summary>Draws throughput against latency as SVG, for OrleansPbft and a rival. Both axes are logarithmic.</summary>
internal static class LatencyPlot
{
    private const int Left = 70,
        Right = 730,
        Top = 50,
        Bottom = 370;

    public static string Draw(IReadOnlyList<(int Callers, Measurement Ours, Measurement Theirs)> points, string rival)
    {
        Measurement[] all = [.. points.SelectMany(static one => (Measurement[])[one.Ours, one.Theirs])];
        var x = new Axis(all.Min(static one => one.Rate), all.Max(static one => one.Rate), Left, Right);
        var y = new Axis(1000 * all.Min(static one => one.Median), 1000 * all.Max(static one => one.P99), Bottom, Top);
        var svg = new StringBuilder(
            """
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 420" font-family="sans-serif" font-size="12" text-anchor="middle"><rect width="760" height="420" fill="#fff"/>
            <text x="400" y="20" font-weight="bold" font-size="14">Durable writes, with the number of callers at each point</text>
            <text x="400" y="38" fill="#555">solid: median, dashed: 99th percentile. Right and low is better</text>
            <text x="400" y="408">writes a second</text><text transform="translate(20 210) rotate(-90)">latency, ms</text>

            """
        );
        foreach (var rate in x.Ticks)
            Add(
                $"""<path d="M{x[rate]:0} {Top}V{Bottom}" stroke="#e4e4e4"/><text x="{x[rate]:0}" y="{Bottom + 18}">{rate:N0}</text>"""
            );
        foreach (var time in y.Ticks)
            Add(
                $"""<path d="M{Left} {y[time]:0}H{Right}" stroke="#e4e4e4"/><text x="{Left - 8}" y="{y[time] + 4:0}" text-anchor="end">{time:#,0.#}</text>"""
            );
        DrawSystem(
            "OrleansPbft, 4 replicas",
            "#0b62d6",
            Top + 20,
            [.. points.Select(static one => (one.Callers, one.Ours))]
        );
        DrawSystem(
            $"{rival}, 3 members",
            "#c2570c",
            Top + 38,
            [.. points.Select(static one => (one.Callers, one.Theirs))]
        );
        return svg.AppendLine("</svg>").ToString();

        void DrawSystem(string name, string colour, int row, (int Callers, Measurement Seen)[] series)
        {
            Add(
                $"""<text x="{Left + 12}" y="{row}" fill="{colour}" font-weight="bold" text-anchor="start">{name}</text>"""
            );
            Add(
                $"""<polyline points="{Line(static seen => seen.Median)}" fill="none" stroke="{colour}" stroke-width="2"/>"""
            );
            Add(
                $"""<polyline points="{Line(static seen => seen.P99)}" fill="none" stroke="{colour}" stroke-dasharray="4"/>"""
            );
            foreach (var (callers, seen) in series)
            {
                var (cx, cy) = (x[seen.Rate], y[1000 * seen.Median]);
                Add(
                    $"""<circle cx="{cx:0}" cy="{cy:0}" r="3" fill="{colour}"/><text x="{cx + 6:0}" y="{cy + 13:0}" fill="{colour}" text-anchor="start">{callers:N0}</text>"""
                );
            }

            string Line(Func<Measurement, double> read) =>
                string.Join(' ', series.Select(one => Invariant($"{x[one.Seen.Rate]:0},{y[1000 * read(one.Seen)]:0}")));
        }

        void Add(FormattableString element) => svg.AppendLine(Invariant(element));
    }

    /// <summary>Maps values to pixels, with a margin at both ends.</summary>
    private sealed class Axis(double least, double most, int from, int to)
    {
        private const double Margin = 1.6;

        public IEnumerable<double> Ticks =>
            Enumerable
                .Range(-1, 8)
                .SelectMany(static power => (double[])[Math.Pow(10, power), 3 * Math.Pow(10, power)])
                .Where(tick => tick >= least / Margin && tick <= most * Margin);

        public double this[double value] =>
            from + ((to - from) * Math.Log(value * Margin / least) / Math.Log(most / least * Margin * Margin));
    }
}
