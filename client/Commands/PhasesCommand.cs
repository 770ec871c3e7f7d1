namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// status phases: shows how long each protocol phase (pre-prepare, prepare, commit, execute) takes at each replica, so
/// that a slow replica stands out.
/// </summary>
internal static class PhasesCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("phases", "Show how long each phase took at each replica in the last ten seconds.");
        var once = command.AddFlag("--once", "Show it only once, instead of updating it until Ctrl-C.");
        var interval = command.AddInterval();
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var endpoint = context.Options.EndpointOf(parse);
            var every = parse.GetInterval(interval);
            if (parse.GetValue(once))
                return Describe(await LiveDocument.FetchAsync(endpoint, cancelled), context.Io);
            var watching = new PollingView<LiveDocument>(
                stopped => LiveDocument.FetchAsync(endpoint, stopped),
                live => Describe(live, context.Io),
                live => Parts(live, context.Io),
                context.Io,
                context.Options.IsJson(parse),
                every
            );
            return await watching.RunAsync(cancelled);
        });
    }

    /// <summary>
    /// Describes how fast the cluster is, with a row for each replica. Times are the median and the 99th percentile in
    /// milliseconds.
    /// </summary>
    internal static CommandOutput Describe(LiveDocument live, ConsoleIo io) =>
        CommandOutput.Drawn(
            io,
            Parts(live, io),
            JsonSerializer.SerializeToElement(live, TraceJson.Default.LiveDocument)
        );

    private static IEnumerable<IRenderable> Parts(LiveDocument live, ConsoleIo io)
    {
        var latency = live.Latency is { } known
            ? $"; from arrival to execution {Pair(known.P50Us, known.P99Us)} ms"
            : "";
        yield return Screen.Cell(
            $"{live.OperationsPerSecond:0} operations/s in {live.BatchesPerSecond:0} batches/s of {live.BatchMean:0.0} requests{latency}"
        );
        if (live.Phases.Length == 0)
        {
            yield return Screen.Cell("Nothing was ordered in the last ten seconds.");
            yield break;
        }

        yield return Screen.Cell("median / 99th percentile over the last ten seconds, in ms");
        string[] names = [.. LivePhaseDocument.Phases.Intersect(live.Phases.Select(static phase => phase.Phase))];
        var table = Screen.Table(io, ["replica", .. names, "batches"]);
        foreach (var replica in live.Phases.GroupBy(static phase => phase.Replica))
        {
            table.AddRow([
                Screen.Cell(replica.Key),
                .. names.Select(name =>
                    Screen.Cell(
                        replica.FirstOrDefault(phase => phase.Phase == name) is { } phase
                            ? Pair(phase.P50Us, phase.P99Us)
                            : ""
                    )
                ),
                Screen.Cell(replica.Max(static phase => phase.Count)),
            ]);
        }

        yield return table;

        string Pair(long p50Us, long p99Us) => $"{Milliseconds(p50Us)} / {Milliseconds(p99Us)}";

        string Milliseconds(long microseconds) =>
            (microseconds / 1000.0).ToString(io.IsNarrow ? "0.00" : "0.000", CultureInfo.InvariantCulture);
    }
}
