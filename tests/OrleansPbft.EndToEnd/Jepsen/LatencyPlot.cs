using System.Globalization;
using System.Security;
using System.Text;
using OrleansPbft.Simulator.Commands;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>Draws the latency of all operations over time as SVG, above the ready silos and a lane for each fault.</summary>
internal sealed class LatencyPlot(string title, Operation[] history, Probe[] probes, FaultSpan[] faults)
{
    private const int Width = 1400;
    private const int Left = 120;
    private const int Right = Width - 20;
    private const int Top = 70;
    private const int Bottom = Top + 300;
    private const int ReadyBottom = Bottom + 80;
    private const int ReadyStep = 10;
    private const int LanesTop = ReadyBottom + 16;
    private const int Lane = 16;
    private const int Dot = 2;

    // The colours suit people with colour blindness (Okabe and Ito).
    private const string Styles = """
        <style>
          text { font: 12px system-ui, "DejaVu Sans", sans-serif; fill: #1f2328; }
          .head { font-size: 18px; font-weight: 600; } .end { text-anchor: end; } .middle { text-anchor: middle; }
          path { fill: none; } .grid { stroke: #d8dee4; } .shade { fill: #f0f2f4; } .fault { fill: #59636e; }
          .Ok { stroke: #0072b2; } .Info { stroke: #e69f00; } .Fail { stroke: #cc79a7; } .ready { stroke: #009e73; }
        </style>
        """;

    private static readonly FaultKind[] Kinds = Enum.GetValues<FaultKind>();
    private static readonly PlotScale Milliseconds = new(1, 20_000, IsLogarithmic: true);
    private static readonly int LanesBottom = LanesTop + (Kinds.Length * Lane);

    private readonly StringBuilder _svg = new();
    private readonly PlotScale _minutes = new(
        0,
        probes.Select(static one => one.Received.TotalMinutes).Append(1).Max(),
        IsLogarithmic: false
    );

    public string Draw()
    {
        var height = LanesBottom + 44;
        Line(
            $"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {Width} {height}' width='{Width}' height='{height}'>"
        );
        Line($"<title>{title}</title>{Styles}<rect width='{Width}' height='{height}' fill='white'/>");
        Line($"<text class='head' x='{Left}' y='28'>{title}</text>");
        DrawFaults();
        DrawAxes();
        DrawLatencies();
        DrawReadiness();
        Line($"</svg>");
        return _svg.ToString();
    }

    private static double YOf(double milliseconds) =>
        Bottom - (Math.Min(1, Milliseconds.PlaceOf(milliseconds)) * (Bottom - Top));

    private double XOf(TimeSpan time) => Left + (_minutes.PlaceOf(time.TotalMinutes) * (Right - Left));

    private void DrawFaults()
    {
        foreach (var (began, ended, fault, _) in faults)
        {
            var (x, width) = (XOf(began), Math.Max(1, XOf(ended) - XOf(began)));
            var y = LanesTop + (Array.IndexOf(Kinds, fault.Kind) * Lane) + 3;
            Line($"<rect class='shade' x='{x:0.#}' y='{Top}' width='{width:0.#}' height='{ReadyBottom - Top}'/>");
            Line($"<rect class='fault' x='{x:0.#}' y='{y}' width='{width:0.#}' height='{Lane - 6}'>");
            Line($"<title>{SecurityElement.Escape(fault.ToString())}</title></rect>");
        }
    }

    private void DrawAxes()
    {
        foreach (var tick in Milliseconds.Ticks())
            Row(YOf(tick), tick < 1000 ? $"{tick} ms" : $"{tick / 1000} s");
        Row(ReadyBottom, "0");
        Row(ReadyBottom - (Federation.Replicas * ReadyStep), $"ready silos: {Federation.Replicas}");
        foreach (var (lane, kind) in Kinds.Index())
        {
            Line($"<path class='grid' d='M{Left} {LanesTop + ((lane + 1) * Lane)}H{Right}'/>");
            Line($"<text class='end' x='{Left - 8}' y='{LanesTop + (lane * Lane) + 12}'>{kind}</text>");
        }

        for (var minute = 0; minute <= _minutes.Max; minute += (int)Math.Ceiling(_minutes.Max / 13))
        {
            var x = XOf(TimeSpan.FromMinutes(minute));
            Line($"<path class='grid' d='M{x:0.#} {Top}V{LanesBottom + 5}'/>");
            Line($"<text class='middle' x='{x:0.#}' y='{LanesBottom + 20}'>{minute} min</text>");
        }

        void Row(double y, string label) =>
            Line(
                $"<path class='grid' d='M{Left} {y:0.#}H{Right}'/><text class='end' x='{Left - 8}' y='{y + 4:0.#}'>{label}</text>"
            );
    }

    /// <summary>Dots snap to a grid, and those that touch become one line. So the file's size has a limit.</summary>
    private void DrawLatencies()
    {
        foreach (var (place, outcome) in Enum.GetValues<Outcome>().Index())
        {
            var operations = history.Where(one => one.Outcome == outcome).ToArray();
            var dots = operations
                .Select(one =>
                    (X: Snap(XOf(one.Invoked)), Y: Snap(YOf((one.Completed - one.Invoked).TotalMilliseconds)))
                )
                .ToHashSet();
            var path = new StringBuilder();
            foreach (var (x, y) in dots.Where(dot => !dots.Contains((dot.X, dot.Y - Dot))).Order())
            {
                var length = Dot;
                while (dots.Contains((x, y + length)))
                    length += Dot;
                path.Append(CultureInfo.InvariantCulture, $"M{x} {y}v{length}");
            }

            var (key, name) = (
                Left + (place * 170),
                outcome switch
                {
                    Outcome.Ok => "ok",
                    Outcome.Fail => "failed",
                    _ => "indeterminate",
                }
            );
            Line($"<path class='{outcome}' stroke-width='{Dot}' d='{path}'/>");
            Line(
                $"<path class='{outcome}' stroke-width='8' d='M{key} 50h8'/><text x='{key + 14}' y='54'>{operations.Length:N0} {name}</text>"
            );
        }

        static int Snap(double place) => (int)(place / Dot) * Dot;
    }

    private void DrawReadiness()
    {
        var (ready, path) = (new HashSet<int>(), new StringBuilder());
        foreach (var probe in probes)
        {
            if (probe.Readiness == Readiness.Ready ? ready.Add(probe.Member) : ready.Remove(probe.Member))
                path.Append(
                    CultureInfo.InvariantCulture,
                    $"H{XOf(probe.Received):0.#}V{ReadyBottom - (ready.Count * ReadyStep)}"
                );
        }

        Line($"<path class='ready' stroke-width='1.5' d='M{Left} {ReadyBottom}{path}H{Right}'/>");
    }

    private void Line(FormattableString line) => _svg.Append(line.ToString(CultureInfo.InvariantCulture)).Append('\n');
}
