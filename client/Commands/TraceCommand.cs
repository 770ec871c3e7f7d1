using OrleansPbft.ClientConsole.Traces;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>trace: draws the message sequence diagram of a request, a view change or a checkpoint as text.</summary>
internal static class TraceCommand
{
    private const string List = "list";

    public static Command Create(CommandContext context)
    {
        var command = new Command("trace", "Draw the messages of a request.");
        var id = command.AddArgument(
            "id",
            "n17, v3 (the change to view 3), c128 (the checkpoint at 128), last (the newest request), or list to see all ids.",
            TraceDocument.Last
        );
        var all = command.AddFlag("--all", "Show a row for each message, however many there are.");
        var silos = command.AddOption<string[]>(
            "--silo",
            "url",
            "The HTTP address of a silo in a federation. Give it once for each silo, and their reports are joined."
        );
        var limit = command.AddOption("--limit", "number", "How many traces to list.", TraceListDocument.LimitDefault);
        id.CompletionSources.Add(TraceDocument.Last, List);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var endpoints = EndpointsOf(context, parse, parse.GetValue(silos) ?? []);
            var wanted = parse.GetRequiredValue(id);
            if (wanted == List)
                return Describe(await TraceListDocument.FetchAsync(endpoints[0], parse.GetValue(limit), cancelled));
            var trace = await FetchAsync(endpoints, wanted, context.Io.Time.GetUtcNow(), cancelled);
            return IsWellFormed(trace)
                ? Describe(trace, parse.GetValue(all), context.Io)
                : throw new PbftConnectionException(
                    "A silo reports messages between replicas that do not exist. It is faulty, or not a silo.",
                    mayHaveExecuted: false
                );
        });
    }

    internal static CommandOutput Describe(TraceDocument trace, bool eachMessage, ConsoleIo io) =>
        CommandOutput.Done(
            TraceText.Draw(trace, eachMessage, io.Columns),
            JsonSerializer.SerializeToElement(trace, TraceJson.Default.TraceDocument)
        );

    internal static CommandOutput Describe(TraceListDocument traces)
    {
        var lines = traces.Items.Select(static trace =>
        {
            var remark =
                trace.Anomalies > 0 ? $"; {trace.Anomalies} missing or lying"
                : trace.Complete ? ""
                : "; not complete";
            return $"{trace.Start:HH:mm:ss.fff}  {trace.Id, -6}  {trace.DurationUs / 1000.0, 9:0.000} ms  {trace.Title}{remark}";
        });
        return CommandOutput.Done(
            traces.Items.Length == 0 ? ["Nothing has been ordered yet."] : lines,
            JsonSerializer.SerializeToElement(traces, TraceJson.Default.TraceListDocument)
        );
    }

    /// <summary>
    /// True if the trace's number of replicas is within the limit, and every message's sender and recipient exist. The
    /// trace comes from an untrusted silo, and drawing a huge number of replicas could use up all memory.
    /// </summary>
    private static bool IsWellFormed(TraceDocument trace)
    {
        return trace.Replicas is > 0 and <= ClusterSize.MaxReplicas
            && trace.Messages.All(message => message.From != message.To && IsEnd(message.From) && IsEnd(message.To));

        bool IsEnd(int end) => end >= TraceMessageDocument.Client && end < trace.Replicas;
    }

    /// <exception cref="UsageException">
    /// The target is a federation, whose silos each record only their own part of a trace, but no silo's address is
    /// given.
    /// </exception>
    private static Uri[] EndpointsOf(CommandContext context, ParseResult parse, string[] silos)
    {
        if (silos.Length > 0)
            return [.. silos.Select(GlobalOptions.AddressOf)];
        return context.Options.TargetOf(parse).Endpoint is { } endpoint
            ? [endpoint]
            : throw new UsageException(
                "A cluster file does not have the addresses of the silos' HTTP APIs, which are only for their operators. Give those that you can reach: "
                    + "--silo http://127.0.0.1:5080 --silo http://127.0.0.1:5081 ..."
            );
    }

    /// <summary>
    /// Merges the reports of all silos that answer. The first answering silo resolves the id 'last', so that all silos
    /// report on the same trace.
    /// </summary>
    private static async Task<TraceDocument> FetchAsync(
        Uri[] endpoints,
        string id,
        DateTimeOffset now,
        CancellationToken cancelled
    )
    {
        if (endpoints.Length == 1)
            return await TraceDocument.FetchAsync(endpoints[0], id, cancelled);
        PbftException? problem = null;
        var reports = new List<TraceDocument>();
        foreach (var endpoint in endpoints)
        {
            try
            {
                var trace = await TraceDocument.FetchAsync(endpoint, id, cancelled);
                reports.Add(trace);
                id = trace.Id;
            }
            catch (PbftException e) when (e is PbftConnectionException or PbftRefusedException { StatusCode: 404 })
            {
                problem ??= e; // the others may still know the trace
            }
        }

        return reports.Count > 0 ? TraceMerge.Join(reports, now) : throw problem!;
    }
}
