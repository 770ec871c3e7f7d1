namespace OrleansPbft.Benchmarks;

internal enum CircleRow
{
    Busy,
    Lone,
    Distant,
    Rows,
}

/// <summary>Compares the private payments of two parties with the same public ones.</summary>
internal static class CircleReport
{
    private const int FillSteps = 5;

    private static readonly TimeSpan Distance = TimeSpan.FromMilliseconds(40);

    public static async Task RunAsync(CircleRow[] rows, Schedule schedule, int size)
    {
        // Proxies take processor time, so only the distant row gets a federation with them.
        foreach (var group in rows.GroupBy(static row => row == CircleRow.Distant))
        {
            using var circle = new MeasuredCircle(hasProxies: group.Key);
            await circle.StartAsync();
            if (group.Any(static row => row != CircleRow.Rows))
            {
                await WarmUpAsync(circle.Load, schedule);
                MarkdownTable.PrintHead(
                    "row",
                    "private, calls/s",
                    "public",
                    "ratio",
                    "private, median ms",
                    "public",
                    "ratio",
                    "µs for a private call: silo, hosts, caller"
                );
            }

            foreach (var row in group.Order())
                await (row == CircleRow.Rows ? FillAsync(circle, size) : CompareAsync(circle, row, schedule));
            foreach (var features in new[] { Features.None, Features.Private })
                await circle.Load.RunAsync(new(WorkloadKind.Audit, Callers: 1, Keys: 0) { Features = features });
        }
    }

    /// <summary>Few callers make many small batches, so that the JIT compiler also optimizes the code for a batch.</summary>
    private static async Task WarmUpAsync(LoadProcess load, Schedule schedule)
    {
        Progress.Report("Warming up");
        var payments = schedule.Payments with { Duration = schedule.WarmUp };
        await load.RunAsync(payments with { Features = Features.Private, Callers = 4, Duration = 5 * schedule.WarmUp });
        await load.RunAsync(payments with { Features = Features.Private });
        await load.RunAsync(payments with { Callers = 4 });
        await load.RunAsync(payments);
    }

    private static async Task CompareAsync(MeasuredCircle circle, CircleRow row, Schedule schedule)
    {
        if (row == CircleRow.Distant)
            circle.Silos.SetDelay(Distance);
        var payments = row == CircleRow.Lone ? schedule.Payments with { Callers = 1 } : schedule.Payments;
        List<double[]> hostTimes = [];
        var results = await Turns.TakeAsync([Features.Private, Features.None], schedule.Rounds, async features =>
        {
            await circle.Load.SettleAsync();
            var before = circle.HostSeconds;
            var turn = await circle.Load.MeasureAsync(payments with { Features = features });
            if (features == Features.Private)
                hostTimes.Add([.. circle.HostSeconds.Zip(before, (now, then) => (now - then) / turn.Calls)]);
            return turn;
        });
        var (hidden, open) = (results[Features.Private], results[Features.None]);
        var (median, publicMedian) = (Measurement.MedianOf(hidden), Measurement.MedianOf(open));
        double[] costs =
        [
            median.ProcessorTime,
            .. hostTimes[0].Select((_, host) => Measurement.MedianOf(hostTimes.Select(times => times[host]))),
            median.ClientTime,
        ];
        MarkdownTable.PrintRow(
            $"{row}",
            $"{median.Rate:N0}",
            $"{publicMedian.Rate:N0}",
            Turns.Ratio(hidden, open, static turn => turn.Rate),
            $"{median.Median * 1e3:N1}",
            $"{publicMedian.Median * 1e3:N1}",
            Turns.Ratio(hidden, open, static turn => turn.Median),
            string.Join(", ", costs.Select(static seconds => $"{seconds * 1e6:F0}"))
        );
    }

    private static async Task FillAsync(MeasuredCircle circle, int size)
    {
        MarkdownTable.PrintHead("added rows", "rows/s", "each host's resident MiB", "the larger, divided by its first");
        double? first = null;
        for (var step = 1; step <= FillSteps; step++)
        {
            Workload fill = new(WorkloadKind.Fill, Callers: 8, (long)size * step / FillSteps)
            {
                FirstKey = (long)size * (step - 1) / FillSteps,
                Features = Features.Private,
            };
            var measured = await circle.Load.RunAsync(fill);
            var memories = circle.HostMemories;
            first ??= memories.Max();
            MarkdownTable.PrintRow(
                $"{fill.Keys:N0}",
                $"{(fill.Keys - fill.FirstKey) * measured.Rate / measured.Calls:N0}",
                string.Join(", ", memories.Select(static memory => $"{memory:F0}")),
                $"{memories.Max() / first:N2}"
            );
        }
    }
}
