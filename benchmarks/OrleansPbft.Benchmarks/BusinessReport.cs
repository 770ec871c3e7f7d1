namespace OrleansPbft.Benchmarks;

/// <summary>
/// Compares business transactions on three systems: the grains of OrleansPbft.Business in a durable federation of
/// four, the same grains on an earlier version (the baseline), and the same work in PostgreSQL.
/// </summary>
internal sealed class BusinessReport : IDisposable
{
    private const int Orders = 1000;
    private const int Items = 10_000;

    /// <summary>
    /// Applications reach PostgreSQL through a pool, because hundreds of connections slow it down. Each of these sizes
    /// is measured, and the faster counts.
    /// </summary>
    private static readonly int[] PoolSizes = [64, 16];

    private readonly BusinessOptions _options;
    private readonly MeasuredPostgres? _postgres;
    private readonly Dictionary<Contender, BusinessCluster> _federations = [];
    private readonly List<Result> _results = [];
    private readonly List<PeakMemory> _peakMemories = [];

    private BusinessReport(BusinessOptions options)
    {
        _options = options;
        _postgres = options.HasPostgres ? new(standbys: 2) : null;
        _federations[Contender.Current] = new(Checkout.Current, 7600);
        if (options.HasBaseline)
            _federations[Contender.Baseline] = new(Checkout.Baseline, 7620);
    }

    private enum Contender
    {
        Current,
        Baseline,
        Postgres,
    }

    private Schedule Schedule => _options.Schedule;

    /// <summary>Prints the tables and draws the plot. Throws if a call fails, or if a system's data is wrong.</summary>
    public static async Task RunAsync(BusinessOptions options)
    {
        using var report = new BusinessReport(options);
        await report.RunAsync();
    }

    public void Dispose()
    {
        _postgres?.Dispose();
        foreach (var federation in _federations.Values)
            federation.Dispose();
    }

    private async Task RunAsync()
    {
        var postgres = _postgres is null ? "PostgreSQL" : await _postgres.StartAsync();
        foreach (var federation in _federations.Values)
            await federation.StartAsync(Schedule.Payments.Has(Features.Ledger) ? BusinessCluster.DeployedLedgerMiB : 0);

        PrintSpeedHead(postgres);
        foreach (var rows in _options.Rows.Distinct().GroupBy(static row => row.Kind))
        {
            await PrepareAsync(rows.Key);
            await MeasureAsync(rows.Key, [.. rows]);
        }

        PrintCosts();
        PeakMemory.Print(_peakMemories);
        await AuditAsync();
        if (_postgres is not null)
            Draw(postgres);
    }

    private Workload CallsOf(WorkloadKind kind, int callers) =>
        kind == WorkloadKind.Pay
            ? Schedule.Payments with
            {
                Callers = callers,
            }
            : new(kind, callers, KeysOf(kind)) { Duration = Schedule.Payments.Duration };

    private long KeysOf(WorkloadKind kind) =>
        kind switch
        {
            WorkloadKind.Transfer => Schedule.Payments.Keys,
            WorkloadKind.NewOrder => Items,
            _ => Orders,
        };

    private string NameOf(WorkloadKind kind) =>
        kind switch
        {
            WorkloadKind.Pay when Schedule.Payments.Features == Features.AsDeployed => "pay as deployed",
            WorkloadKind.NewOrder => "new order",
            _ => kind.ToString().ToLowerInvariant(),
        };

    private async Task PrepareAsync(WorkloadKind kind)
    {
        var calls = CallsOf(kind, PoolSizes.Min());
        foreach (var federation in _federations.Values)
            await federation.PrepareAsync(calls, Schedule.WarmUp);
        if (_postgres is not null)
        {
            await _postgres.FillAsync(BusinessCluster.FillFor(calls));
            await _postgres.MeasureAsync(calls with { Duration = TimeSpan.FromSeconds(1) });
        }
    }

    /// <summary>Measures all rows of one kind in the same rounds, so that the rows share PostgreSQL's turns.</summary>
    private async Task MeasureAsync(WorkloadKind kind, BusinessRow[] rows)
    {
        var turns = rows.SelectMany(row => _federations.Keys.Select(contender => new Turn(contender, row.Callers)))
            .Union(rows.SelectMany(PostgresTurnsOf))
            .OrderByDescending(static turn => turn.Callers)
            .ToList();
        var rounds = await Turns.TakeAsync(turns, Schedule.Rounds, async turn =>
        {
            var calls = CallsOf(kind, turn.Callers);
            var measured =
                turn.Contender == Contender.Postgres
                    ? await _postgres!.MeasureAsync(calls)
                    : await _federations[turn.Contender].Load.MeasureAsync(calls, untilSettled: true);
            Progress.Report($"{kind}:{turn.Callers}, {turn.Contender}", measured);
            return measured;
        });
        foreach (var row in rows)
        {
            var fastestPool = PostgresTurnsOf(row).MaxBy(turn => RateOf(rounds[turn]));
            var result = new Result(
                $"{NameOf(kind)}, {row.Callers:N0} {(row.Callers == 1 ? "caller" : "callers")}",
                rounds[new(Contender.Current, row.Callers)],
                rounds.GetValueOrDefault(new Turn(Contender.Baseline, row.Callers)),
                fastestPool is null ? null : rounds[fastestPool]
            );
            _results.Add(result);
            PrintSpeed(result, fastestPool?.Callers);
        }

        var baseline = _federations.GetValueOrDefault(Contender.Baseline);
        _peakMemories.Add(new(NameOf(kind), _federations[Contender.Current], baseline));
    }

    private IEnumerable<Turn> PostgresTurnsOf(BusinessRow row) =>
        _postgres is null ? [] : PoolSizes.Select(size => new Turn(Contender.Postgres, Math.Min(size, row.Callers)));

    private async Task AuditAsync()
    {
        if (_postgres is not null)
            await _postgres.AuditAsync();
        foreach (var federation in _federations.Values)
            await federation.AuditAsync();
        Console.WriteLine("\nIn each system, the balances and quantities add up to the acknowledged calls.");
    }

    private void PrintSpeedHead(string postgres)
    {
        Console.WriteLine(
            $"The figures in a cell are those of this checkout, the baseline and {postgres}. Each is the median of "
                + $"{Schedule.Rounds} rounds of {Schedule.Payments.Duration.TotalSeconds} s, "
                + "and a ratio has the range of the rounds."
        );
        MarkdownTable.PrintHead(
            "work",
            "calls a second",
            "times PostgreSQL",
            "the baseline, times PostgreSQL",
            "times the baseline",
            "median, ms",
            "p99, ms",
            "slowest, ms",
            "PostgreSQL's connections"
        );
    }

    private static void PrintSpeed(Result result, int? connections)
    {
        List<Measurement>?[] systems = [result.Current, result.Baseline, result.Postgres];
        MarkdownTable.PrintRow(
            result.Title,
            Cell(systems, static median => $"{median.Rate:N0}"),
            Ratio(result.Current, result.Postgres),
            Ratio(result.Baseline, result.Postgres),
            Ratio(result.Current, result.Baseline),
            Cell(systems, static median => $"{1000 * median.Median:N2}"),
            Cell(systems, static median => $"{1000 * median.P99:N1}"),
            Cell(systems, static median => $"{1000 * median.Slowest:N0}"),
            connections?.ToString() ?? "-"
        );

        static string Ratio(List<Measurement>? rounds, List<Measurement>? others) =>
            rounds is null || others is null ? "-" : Turns.Ratio(rounds, others, static round => round.Rate);
    }

    /// <summary>Prints what a grain call costs a replica (docs/internals/performance.md).</summary>
    private void PrintCosts()
    {
        Console.WriteLine("\nWhat one call costs an average replica, in this checkout and the baseline:");
        MarkdownTable.PrintHead(
            "work",
            "processor time, µs",
            "serial, at the busiest",
            "bytes sent",
            "bytes to disk",
            "and the client, µs"
        );
        foreach (var (title, current, baseline, _) in _results)
        {
            MarkdownTable.PrintRow(
                title,
                Cell([current, baseline], static median => $"{1e6 * median.ProcessorTime:N0}"),
                Cell([current, baseline], static median => $"{1e6 * median.SerialTime:N0}"),
                Cell([current, baseline], static median => $"{median.SentBytes:N0}"),
                Cell([current, baseline], static median => $"{median.WrittenBytes:N0}"),
                Cell([current, baseline], static median => $"{1e6 * median.ClientTime:N0}")
            );
        }
    }

    private void Draw(string postgres)
    {
        var rates = _results.ConvertAll(static result =>
            (result.Title, RateOf(result.Current), RateOf(result.Postgres!))
        );
        Plots.DrawRatios(_options.PlotPath, rates, postgres);
        Console.WriteLine($"The plot is in {_options.PlotPath}.");
    }

    private static double RateOf(List<Measurement> rounds) => Measurement.MedianOf(rounds).Rate;

    private static string Cell(List<Measurement>?[] systems, Func<Measurement, string> format) =>
        string.Join(" / ", systems.Select(rounds => rounds is null ? "-" : format(Measurement.MedianOf(rounds))));

    private sealed record Turn(Contender Contender, int Callers);

    /// <summary>Each system's rounds for one row; null for a system that was left out.</summary>
    private sealed record Result(
        string Title,
        List<Measurement> Current,
        List<Measurement>? Baseline,
        List<Measurement>? Postgres
    );
}
