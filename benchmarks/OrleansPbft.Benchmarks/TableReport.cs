using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using SpreadCheetah;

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
            var turn = await (
                isConsole ? LoadAsync(cluster.Silos, table, Rows, "Account", "Pay") : cluster.Load.RunAsync(payments)
            );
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

    /// <summary>Compares a workbook with CSV, and for one key, batches with single rows.</summary>
    public static async Task CompareFormsAsync(int rounds)
    {
        using var cluster = new BusinessCluster(Checkout.Current, 7600);
        await cluster.StartAsync(BusinessCluster.DeployedLedgerMiB);
        var workbook = Path.Combine(cluster.Silos.ClientFolder, "payments.xlsx");
        await WriteWorkbookAsync(workbook);
        await LoadCsvAsync(Rows / 4, keys: Rows, "Add"); // for the JIT compiler

        MarkdownTable.PrintHead("load", "rows/s", "compared with, rows/s", "ratio");
        await CompareAsync(
            "a workbook, and CSV",
            () => LoadAsync(cluster.Silos, workbook, Rows, "Teller", "Add"),
            () => LoadCsvAsync(Rows, keys: Rows, "Add")
        );
        await CompareAsync(
            "one key in batches of 500, and row by row",
            () => LoadCsvAsync(20_000, keys: 1, "AddAll", "--batch=500"),
            () => LoadCsvAsync(500, keys: 1, "Add")
        );

        async Task<Measurement> LoadCsvAsync(int rows, int keys, params string[] method)
        {
            var table = Path.ChangeExtension(workbook, "csv");
            await File.WriteAllLinesAsync(
                table,
                Enumerable.Range(0, rows).Select(row => $"{row % keys},1").Prepend("account,amount")
            );
            return await LoadAsync(cluster.Silos, table, rows, ["Teller", .. method]);
        }

        async Task CompareAsync(string name, Func<Task<Measurement>> load, Func<Task<Measurement>> other)
        {
            var results = await Turns.TakeAsync([load, other], rounds, static turn => turn());
            MarkdownTable.PrintRow(
                name,
                $"{Measurement.MedianOf(results[load]).Rate:N0}",
                $"{Measurement.MedianOf(results[other]).Rate:N0}",
                Turns.Ratio(results[load], results[other], static round => round.Rate)
            );
        }
    }

    private static string DrawRow() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Random.Shared.Next(Accounts)},{Random.Shared.Next(Tellers)},{Random.Shared.Next(-5000, 5001)}"
        );

    private static async Task WriteWorkbookAsync(string path)
    {
        await using var file = File.Create(path);
        await using var book = await Spreadsheet.CreateNewAsync(file);
        await book.StartWorksheetAsync("Payments");
        await book.AddHeaderRowAsync(["account", "amount"]);
        for (var row = 0; row < Rows; row++)
            await book.AddRowAsync((DataCell[])[new(row), new(1)]);
        await book.FinishAsync();
    }

    private static async Task<Measurement> LoadAsync(
        MeasuredCluster cluster,
        string table,
        int rows,
        params string[] call
    )
    {
        File.Delete($"{table}.progress");
        var clock = Stopwatch.StartNew();
        var report = await cluster.RunAsClientAsync(["grains", "load", .. call, table, "--key-column=account"]);
        var loaded = JsonElement.Parse(report).GetProperty("loaded").GetInt64();
        return loaded == rows
            ? new(rows / clock.Elapsed.TotalSeconds, Median: 0, P99: 0, Slowest: 0)
            : throw new InvalidOperationException($"The console has loaded {loaded} of {rows} rows.");
    }
}
