using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace OrleansPbft.Benchmarks;

/// <summary>Compares <c>pbft grains load</c> with a .NET client that makes equal payments with call ids.</summary>
/// <remarks>The console's time includes its start and its check of the file. The client is connected and warm.</remarks>
internal static class TableReport
{
    private const int Rows = 200_000;
    private const int Accounts = 100_000;
    private const int Tellers = 1000;
    private const int Callers = 512;

    public static async Task RunAsync(int rounds)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
        Workload payments = new(WorkloadKind.Pay, Callers, Accounts) { Features = Features.CallIds, Calls = Rows };
        await cluster.FillAsync(payments);
        await cluster.Load.RunAsync(payments with { Calls = Rows / 2 }); // for the JIT compiler
        var table = Path.Combine(cluster.Silos.ClientFolder, "payments.csv");
        await File.WriteAllLinesAsync(
            table,
            Enumerable.Range(0, Rows).Select(static _ => DrawRow()).Prepend("account,teller,amount")
        );

        var results = await Turns.TakeAsync([false, true], rounds, async isConsole =>
        {
            await cluster.Load.SettleAsync();
            var turn = await (isConsole ? LoadAsync(cluster.Silos, table) : cluster.Load.RunAsync(payments));
            Progress.Report($"{(isConsole ? "The console" : "The client")}: {turn.Rate:N0} rows/s");
            return turn;
        });
        MarkdownTable.PrintHead("rows", "grains load, rows/s", $"client with {Callers} callers", "ratio");
        MarkdownTable.PrintRow(
            $"{Rows:N0}",
            $"{Measurement.MedianOf(results[true]).Rate:N0}",
            $"{Measurement.MedianOf(results[false]).Rate:N0}",
            Turns.Ratio(results[true], results[false], static round => round.Rate)
        );
    }

    private static string DrawRow() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Random.Shared.Next(Accounts)},{Random.Shared.Next(Tellers)},{Random.Shared.Next(-5000, 5001)}"
        );

    private static async Task<Measurement> LoadAsync(MeasuredCluster cluster, string table)
    {
        File.Delete($"{table}.progress");
        var clock = Stopwatch.StartNew();
        var report = await cluster.RunAsClientAsync("grains", "load", "Account", "Pay", table, "--key-column=account");
        var loaded = JsonElement.Parse(report).GetProperty("loaded").GetInt64();
        return loaded == Rows
            ? new(Rows / clock.Elapsed.TotalSeconds, Median: 0, P99: 0, Slowest: 0)
            : throw new InvalidOperationException($"The console has loaded {loaded} of {Rows} rows.");
    }
}
