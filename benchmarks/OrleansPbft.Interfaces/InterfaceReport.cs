using System.Diagnostics;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Interfaces;

/// <summary>Measures the processor time of each row through each interface, in turns, and prints the tables.</summary>
/// <param name="turn">For how long a turn repeats its work.</param>
internal sealed class InterfaceReport(Rig rig, int rounds, TimeSpan turn)
{
    private const int Net = 0;
    private const int Http = 1;
    private const int Terminal = 2;

    private static readonly Cell Call = new(CallWork.Calls, Net);

    /// <summary>The ratios by which a feature would show a cliff.</summary>
    private static readonly (string Title, Cell Work, Cell Unit)[] Ratios =
    [
        ("an outbox request, in calls", new("outbox request among 1,000", Net), Call),
        ("a call with a receipt, in calls", new("call with a receipt, 64 at once", Net), Call),
        ("a one-way call, in calls", new("one-way call among 1,000", Net), Call),
        ("a stream item, in calls", new("stream item among 1,000", Net), Call),
        ("a reminder, in calls", new("reminder among 1,000", Net), Call),
        ("an audit with bodies, in audits", new("audit with bodies", Terminal), new("audit", Terminal)),
        ("a read beside 10,000 entries, for each, in that of 8,000", Beside(10_000), Beside(8000)),
        ("a read beside 40,000 entries, for each, in that of 8,000", Beside(40_000), Beside(8000)),
        (
            "a call with a provider's token, in those with the application's",
            WithToken("call", "provider"),
            WithToken("call", "application")
        ),
        (
            "a read with a provider's token, in those with the application's",
            WithToken("read", "provider"),
            WithToken("read", "application")
        ),
        ("a put over HTTP, in those of .NET", new("put, 64 at once", Http), new("put, 64 at once", Net)),
    ];

    public async Task RunAsync(Work[] rows)
    {
        foreach (var data in rows.Select(static row => row.Data).OfType<Lazy<Task>>())
            await data.Value;
        var results = new Dictionary<Cell, List<Measurement>>();

        // Audits, backups and projections come first, while they have the same data in each run.
        foreach (
            var group in rows.GroupBy(static row => row.ReadsEverything).OrderByDescending(static group => group.Key)
        )
        {
            var cells = (
                from row in @group
                from way in row.Interfaces.Index()
                where way.Item is not null
                select (Cell: new Cell(row.Title, way.Index), Run: (way.Item, row.Units))
            ).ToDictionary();
            Progress.Report($"Warming up {cells.Count} cells");
            await Turns.TakeAsync([.. cells.Keys], rounds: 2, cell =>
                MeasureAsync(cells[cell].Item!, cells[cell].Units)
            );
            var measured = await Turns.TakeAsync([.. cells.Keys], rounds, cell =>
                MeasureAsync(cells[cell].Item!, cells[cell].Units)
            );
            results = results.Concat(measured).ToDictionary();
        }

        await rig.EndShellsAsync();
        Print(rows, results);
    }

    private static Cell Beside(int entries) => new($"read beside {entries:N0} entries, per 1,000", Net);

    private void Print(Work[] rows, Dictionary<Cell, List<Measurement>> results)
    {
        Console.WriteLine(
            $"Microseconds of processor time of the silo + the caller. Each is the median of {rounds} rounds."
        );
        MarkdownTable.PrintHead("work", ".NET", "HTTP", "console", "TypeScript");
        foreach (var row in rows)
            MarkdownTable.PrintRow([row.Title, .. row.Interfaces.Select((_, way) => Describe(new(row.Title, way)))]);
        MarkdownTable.PrintHead("processor time of", "ratio");
        foreach (var (title, work, unit) in Ratios)
        {
            if (results.TryGetValue(work, out var above) && results.TryGetValue(unit, out var below))
                MarkdownTable.PrintRow(
                    title,
                    Turns.Ratio(above, below, static round => round.ProcessorTime + round.ClientTime)
                );
        }

        string Describe(Cell cell) =>
            results.TryGetValue(cell, out var measured) && Measurement.MedianOf(measured) is var median
                ? $"{1e6 * median.ProcessorTime:N0} + {1e6 * median.ClientTime:N0}"
                : "";
    }

    private static Cell WithToken(string work, string holder) =>
        new($"user's {work} with the {holder}'s token, 64 at once", Http);

    private async Task<Measurement> MeasureAsync(Func<Task> work, int units)
    {
        var (silo, callers, clock, done) = (rig.SiloTime, rig.CallersTime, Stopwatch.StartNew(), 0);
        do
        {
            await work();
            done += units;
        } while (clock.Elapsed < turn);
        return new(done / clock.Elapsed.TotalSeconds, 0, 0, 0)
        {
            ProcessorTime = (rig.SiloTime - silo).TotalSeconds / done,
            ClientTime = (rig.CallersTime - callers).TotalSeconds / done,
        };
    }

    /// <param name="Interface">An index of <see cref="Work.Interfaces"/>.</param>
    private sealed record Cell(string Title, int Interface);
}
