namespace OrleansPbft.Benchmarks;

/// <summary>Compares the payments of users who sign with those through ForUser, in one federation with a ledger.</summary>
internal static class SignedCallReport
{
    /// <summary>Prints the table. Throws if a call fails, or if the balances are wrong.</summary>
    /// <param name="payments">One turn. Each caller is a user.</param>
    public static async Task RunAsync(Workload payments, int rounds, TimeSpan warmUp)
    {
        (string Name, Workload Calls)[] variants =
        [
            ("`ForUser`", payments with { Caller = CallerKind.User }),
            ("signed", payments with { Caller = CallerKind.Signer }),
            ("signed, over HTTP", payments with { Caller = CallerKind.SignerOverHttp }),
        ];
        using var cluster = new MeasuredCluster(Checkout.Current, 4, 7600) { Grains = Checkout.Current.Business };
        await cluster.StartWithDomainAsync("--option=LedgerMiB=1024");
        await cluster.Load.RunAsync(payments with { Kind = WorkloadKind.EnrollUsers });
        await Console.Error.WriteLineAsync("Opening the accounts");
        await cluster.Load.RunAsync(payments with { Kind = WorkloadKind.OpenAccounts, Callers = 512 });

        // Few callers make many batches, so the JIT compiler also optimizes the code that runs once for a batch.
        await Console.Error.WriteLineAsync("Warming up");
        foreach (var (_, calls) in variants)
            await cluster.Load.RunAsync(calls with { Callers = 4, Duration = warmUp });
        await cluster.Load.SettleAsync();

        await Console.Error.WriteLineAsync("Measuring");
        var results = await Turns.TakeAsync(variants, rounds, variant =>
            cluster.Load.MeasureAsync(variant.Calls, untilSettled: true)
        );
        MarkdownTable.PrintHead(
            "payments",
            "calls a second",
            "times `ForUser`",
            "median, ms",
            "a replica, µs",
            "server and user, µs",
            "bytes sent"
        );
        foreach (var variant in variants)
        {
            var median = Measurement.MedianOf(results[variant]);
            MarkdownTable.PrintRow(
                variant.Name,
                $"{median.Rate:N0}",
                Turns.Ratio(results[variant], results[variants[0]], static round => round.Rate),
                $"{1000 * median.Median:N0}",
                $"{1e6 * median.ProcessorTime:N0}",
                $"{1e6 * median.ClientTime:N0}",
                $"{median.SentBytes:N0}"
            );
        }

        await cluster.Load.RunAsync(payments with { Kind = WorkloadKind.Audit });
        Console.WriteLine("\nThe balances add up to the acknowledged calls.");
    }
}
