namespace OrleansPbft.Benchmarks;

/// <summary>A durable federation of four with the grains of OrleansPbft.Business, whose first client has a name.</summary>
internal sealed class BusinessCluster(Checkout checkout, int port, bool hasProxies = false) : IDisposable
{
    public const int DeployedLedgerMiB = 256;

    private readonly HashSet<(WorkloadKind, Features)> _filled = [];
    private bool _isWarm;

    public MeasuredCluster Silos { get; } =
        new(checkout, 4, port) { Grains = checkout.Business, HasProxies = hasProxies };

    public LoadProcess Load => Silos.Load;

    /// <summary>Returns the workload that creates the data for a kind of call.</summary>
    public static Workload FillFor(Workload calls) =>
        calls.Kind switch
        {
            WorkloadKind.Pay => calls with { Kind = WorkloadKind.OpenAccounts, Callers = 8 },
            WorkloadKind.Transfer => new(WorkloadKind.OpenWallets, Callers: 8, calls.Keys),
            WorkloadKind.NewOrder => new(WorkloadKind.OpenWarehouses, Callers: 1, calls.Keys),
            _ => new(WorkloadKind.OpenOrders, Callers: 64, calls.Keys),
        };

    /// <param name="ledgerMiB">0 for no ledger.</param>
    /// <param name="options">Further agreed options, each as name=value.</param>
    public async Task StartAsync(int ledgerMiB, params string[] options)
    {
        Progress.Report($"Starting a federation ({checkout})");
        await Silos.StartWithAuthorityAsync([
            .. options.Append($"LedgerMiB={ledgerMiB}").Select(static option => $"--option={option}"),
        ]);
        await Load.RunAsync(new(WorkloadKind.NameClient, Callers: 1, Keys: 0));
    }

    /// <summary>Creates the data for these calls, unless it exists.</summary>
    public async Task FillAsync(Workload calls)
    {
        var fill = FillFor(calls);
        if (!_filled.Add((fill.Kind, fill.Features & Features.OfAccounts)))
            return;
        Progress.Report($"{fill.Kind} ({checkout})");
        await Load.RunAsync(fill);
    }

    /// <summary>Creates the data for these calls, and makes them until the JIT compiler has optimized their code.</summary>
    public async Task PrepareAsync(Workload calls, TimeSpan warmUp)
    {
        await FillAsync(calls);
        Progress.Report($"Warming up: {calls.Kind}, {calls.Features} ({checkout})");

        // A method is optimized after thousands of calls. Few callers make many small batches, so that this includes
        // the code that runs once for a batch. The first client reads too, because a second could get it throttled.
        if (!_isWarm)
        {
            var features = calls.Features & ~Features.LightClient;
            await Load.RunAsync(calls with { Callers = 4, Duration = 7 * warmUp, Features = features, ReadRate = 50 });
            _isWarm = true;
        }

        await Load.RunAsync(calls with { Callers = 64, Duration = warmUp });
        await Load.SettleAsync();
    }

    /// <inheritdoc cref="WorkloadKind.Audit"/>
    public Task AuditAsync()
    {
        Progress.Report($"Auditing ({checkout})");
        return Load.RunAsync(new(WorkloadKind.Audit, Callers: 1, Keys: 0));
    }

    public void Dispose() => Silos.Dispose();
}
