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
    private readonly Dictionary<Contender, MeasuredCluster> _federations = [];
    private readonly HashSet<WorkloadKind> _completedFills = [];
    private readonly List<Result> _results = [];
    private readonly List<(string Work, double[] Current, double[]? Baseline)> _peakMemories = [];

    private BusinessReport(BusinessOptions options)
    {
        _options = options;
        _postgres = options.HasPostgres ? new(standbys: 2) : null;
        _federations[Contender.Current] = FederationOf(Checkout.Current, 7600);
        if (options.HasBaseline)
            _federations[Contender.Baseline] = FederationOf(Checkout.Baseline, 7620);

        MeasuredCluster FederationOf(Checkout checkout, int port) =>
            new(checkout, 4, port) { Grains = checkout.Business, Delay = options.Delay };
    }

    private enum Contender
    {
        Current,
        Baseline,
        Postgres,
    }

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
        await Console.Error.WriteLineAsync("Starting the systems. Each kind of call is printed after all its rounds.");
        var postgres = _postgres is null ? "PostgreSQL" : await _postgres.StartAsync();
        foreach (var federation in _federations.Values)
            await federation.StartAsync();

        PrintSpeedHead(postgres);
        foreach (var rows in _options.Rows.Distinct().GroupBy(static row => row.Kind))
        {
            await PrepareAsync(rows.Key);
            await MeasureAsync(rows.Key, [.. rows]);
        }

        PrintCosts();
        PrintMemory();
        await AuditAsync();
        if (_postgres is not null)
            Draw(postgres);
    }

    /// <summary>Returns the workload that creates the data for a kind of call.</summary>
    private Workload FillFor(WorkloadKind kind) =>
        kind switch
        {
            // Over a distance, the rate is proportional to the callers.
            WorkloadKind.Pay => new(
                WorkloadKind.OpenAccounts,
                Callers: _options.Delay > TimeSpan.Zero ? 4096 : 512,
                _options.Accounts
            ),
            WorkloadKind.NewOrder => new(WorkloadKind.OpenWarehouses, Callers: 1, Items),
            _ => new(WorkloadKind.OpenOrders, Callers: 64, Orders),
        };

    private Workload CallsOf(WorkloadKind kind, int callers, int seconds) =>
        new(kind, callers, FillFor(kind).Keys) { Duration = TimeSpan.FromSeconds(seconds) };

    private async Task PrepareAsync(WorkloadKind kind)
    {
        var fill = FillFor(kind);
        if (_completedFills.Add(fill.Kind))
        {
            if (_postgres is not null)
                await _postgres.FillAsync(fill);
            foreach (var federation in _federations.Values)
                await federation.Load.RunAsync(fill);
        }

        // The JIT compiler optimizes only code that has run often. Few callers make many small batches, so the code
        // that runs once for a batch is optimized too. That takes a thousand batches, which all kinds of call share.
        foreach (var federation in _federations.Values)
        {
            if (_results is [])
                await federation.Load.RunAsync(CallsOf(kind, callers: 4, 3 * _options.WarmUpSeconds));
            await federation.Load.RunAsync(CallsOf(kind, callers: 64, _options.WarmUpSeconds));
            await federation.Load.SettleAsync();
        }

        if (_postgres is not null)
            await _postgres.MeasureAsync(CallsOf(kind, PoolSizes.Min(), seconds: 1));
    }

    /// <summary>Measures all rows of one kind in the same rounds, so that the rows share PostgreSQL's turns.</summary>
    private async Task MeasureAsync(WorkloadKind kind, BusinessRow[] rows)
    {
        var turns = rows.SelectMany(row => _federations.Keys.Select(contender => new Turn(contender, row.Callers)))
            .Union(rows.SelectMany(PostgresTurnsOf))
            .OrderByDescending(static turn => turn.Callers)
            .ToList();
        var rounds = await Turns.TakeAsync(turns, _options.Rounds, turn =>
        {
            var calls = CallsOf(kind, turn.Callers, _options.Seconds);
            return turn.Contender == Contender.Postgres
                ? _postgres!.MeasureAsync(calls)
                : _federations[turn.Contender].Load.MeasureAsync(calls, untilSettled: true);
        });
        foreach (var row in rows)
        {
            var fastestPool = PostgresTurnsOf(row).MaxBy(turn => RateOf(rounds[turn]));
            var result = new Result(
                row,
                rounds[new(Contender.Current, row.Callers)],
                rounds.GetValueOrDefault(new Turn(Contender.Baseline, row.Callers)),
                fastestPool is null ? null : rounds[fastestPool]
            );
            _results.Add(result);
            PrintSpeed(result, fastestPool?.Callers);
        }

        var baseline = _federations.GetValueOrDefault(Contender.Baseline);
        _peakMemories.Add((rows[0].Work, _federations[Contender.Current].PeakMemories, baseline?.PeakMemories));
    }

    private IEnumerable<Turn> PostgresTurnsOf(BusinessRow row) =>
        _postgres is null ? [] : PoolSizes.Select(size => new Turn(Contender.Postgres, Math.Min(size, row.Callers)));

    private async Task AuditAsync()
    {
        if (_postgres is not null)
            await _postgres.AuditAsync();
        foreach (var federation in _federations.Values)
            await federation.Load.RunAsync(new(WorkloadKind.Audit, Callers: 1, Keys: 0));
        Console.WriteLine("\nIn each system, the balances and quantities add up to the acknowledged calls.");
    }

    private void PrintSpeedHead(string postgres)
    {
        Console.WriteLine(
            $"The figures in a cell are those of this checkout, the baseline and {postgres}. Each is the median of "
                + $"{_options.Rounds} rounds of {_options.Seconds} s, and a ratio has the range of the rounds."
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
            result.Row.Title,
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

    /// <summary>Prints the rows for grains in docs/guides/sizing.md.</summary>
    private void PrintCosts()
    {
        Console.WriteLine("\nWhat one call costs an average replica, in this checkout and the baseline:");
        MarkdownTable.PrintHead("work", "processor time, µs", "bytes sent", "bytes to disk");
        foreach (var (row, current, baseline, _) in _results)
        {
            MarkdownTable.PrintRow(
                row.Title,
                Cell([current, baseline], static median => $"{1e6 * median.ProcessorTime:N0}"),
                Cell([current, baseline], static median => $"{median.SentBytes:N0}"),
                Cell([current, baseline], static median => $"{median.WrittenBytes:N0}")
            );
        }
    }

    private void PrintMemory()
    {
        Console.WriteLine("\nThe most memory that each silo has had resident since its start, in MiB:");
        MarkdownTable.PrintHead("after", "this checkout", "the baseline", "ratio of the largest");
        foreach (var (work, current, baseline) in _peakMemories)
        {
            var ratio = baseline is null ? "-" : $"{current.Max() / baseline.Max():N2}";
            MarkdownTable.PrintRow(work, Format(current), Format(baseline), ratio);
        }

        static string Format(double[]? silos) =>
            silos is null ? "-" : string.Join(", ", silos.Select(static memory => $"{memory:F0}"));
    }

    private void Draw(string postgres)
    {
        var rates = _results.ConvertAll(static result =>
            (result.Row.Title, RateOf(result.Current), RateOf(result.Postgres!))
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
        BusinessRow Row,
        List<Measurement> Current,
        List<Measurement>? Baseline,
        List<Measurement>? Postgres
    );
}
