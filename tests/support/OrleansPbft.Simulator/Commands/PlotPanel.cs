using System.Globalization;
using System.Text;

namespace OrleansPbft.Simulator.Commands;

/// <summary>One panel of a plot over n. Lines show the formula, and dots the measurements.</summary>
/// <param name="Title">The title.</param>
/// <param name="Unit">The unit of the vertical axis.</param>
/// <param name="IsLogarithmic">Whether the vertical axis is logarithmic.</param>
/// <param name="Series">The lines. Some coincide, so lines of later colours are thinner and in front.</param>
internal sealed record PlotPanel(string Title, string Unit, bool IsLogarithmic, IReadOnlyList<PlotSeries> Series)
{
    /// <summary>The width of a panel with its labels.</summary>
    public const int Width = 380;

    /// <summary>The height of a panel with its labels.</summary>
    public const int Height = 330;

    private const double Left = 62;
    private const double Right = Width - 14;
    private const double Top = 44;
    private const double Bottom = Height - 52;

    /// <summary>Writes the panel. x and y are its upper left corner.</summary>
    public void Write(StringBuilder svg, int x, int y)
    {
        var ns = Series
            .SelectMany(static series => series.Points)
            .Select(static point => point.N)
            .Distinct()
            .Order()
            .ToArray();
        var margin = Math.Max(1, (ns.Last() - ns.First()) / 20.0);
        var xScale = new PlotScale(ns.First() - margin, ns.Last() + margin, false);
        var yScale = PlotScale.For(
            Series
                .SelectMany(static series => series.Points)
                .SelectMany(static point => (double[])[point.Measured, point.Formula]),
            IsLogarithmic
        );
        Line(svg, $"<g transform=\"translate({x} {y})\">");
        Line(svg, $"  <text class=\"title\" x=\"{Left:0.#}\" y=\"22\">{Title}</text>");
        WriteAxes(svg, ns, xScale, yScale);
        foreach (var series in Series)
            WriteSeries(svg, series, xScale, yScale);
        Line(svg, $"</g>");
    }

    private void WriteAxes(StringBuilder svg, int[] ns, PlotScale xScale, PlotScale yScale)
    {
        foreach (var tick in yScale.Ticks())
        {
            var height = YOf(yScale, tick);
            Line(svg, $"  <path class=\"grid\" d=\"M{Left:0.#} {height:0.#}H{Right:0.#}\"/>");
            Line(
                svg,
                $"  <text class=\"tick\" x=\"{Left - 7:0.#}\" y=\"{height + 4:0.#}\" text-anchor=\"end\">{PlotScale.Label(tick)}</text>"
            );
        }

        var every = (ns.Length + 11) / 12; // more than 12 labels would overlap
        for (var i = 0; i < ns.Length; i += every)
        {
            var place = XOf(xScale, ns[i]);
            Line(svg, $"  <path class=\"axis\" d=\"M{place:0.#} {Bottom:0.#}v5\"/>");
            Line(
                svg,
                $"  <text class=\"tick\" x=\"{place:0.#}\" y=\"{Bottom + 19:0.#}\" text-anchor=\"middle\">{ns[i]}</text>"
            );
        }

        Line(svg, $"  <path class=\"axis\" d=\"M{Left:0.#} {Top:0.#}V{Bottom:0.#}H{Right:0.#}\"/>");
        Line(
            svg,
            $"  <text class=\"label\" x=\"{(Left + Right) / 2:0.#}\" y=\"{Bottom + 39:0.#}\" text-anchor=\"middle\">n, replicas</text>"
        );
        var middle = (Top + Bottom) / 2;
        Line(
            svg,
            $"  <text class=\"label\" transform=\"translate(16 {middle:0.#}) rotate(-90)\" text-anchor=\"middle\">{Unit}</text>"
        );
    }

    private static void WriteSeries(StringBuilder svg, PlotSeries series, PlotScale xScale, PlotScale yScale)
    {
        var path = new StringBuilder();
        foreach (var (n, _, formula) in series.Points)
        {
            path.Append(
                CultureInfo.InvariantCulture,
                $"{(path.Length == 0 ? "M" : "L")}{XOf(xScale, n):0.#} {YOf(yScale, formula):0.#}"
            );
        }

        var width = Math.Max(1.2, 3.2 - (series.Colour * 0.7));
        var dash = series.IsDashed ? " stroke-dasharray=\"6 4\"" : "";
        Line(svg, $"  <path class=\"line c{series.Colour}\" stroke-width=\"{width:0.#}\"{dash} d=\"{path}\"/>");
        var size = Math.Max(2.5, 4.5 - (series.Colour * 0.6));
        foreach (var (n, measured, _) in series.Points)
        {
            var (x, y) = (XOf(xScale, n), YOf(yScale, measured));
            var side = 2 * size;
            if (series.IsDashed)
                Line(
                    svg,
                    $"  <rect class=\"dot d{series.Colour}\" x=\"{x - size:0.#}\" y=\"{y - size:0.#}\" width=\"{side:0.#}\" height=\"{side:0.#}\"/>"
                );
            else
                Line(svg, $"  <circle class=\"dot d{series.Colour}\" cx=\"{x:0.#}\" cy=\"{y:0.#}\" r=\"{size:0.#}\"/>");
        }
    }

    private static double XOf(PlotScale scale, double n) => Left + (scale.PlaceOf(n) * (Right - Left));

    private static double YOf(PlotScale scale, double value) => Bottom - (scale.PlaceOf(value) * (Bottom - Top));

    private static void Line(StringBuilder svg, FormattableString line) =>
        svg.Append(line.ToString(CultureInfo.InvariantCulture)).Append('\n');
}
