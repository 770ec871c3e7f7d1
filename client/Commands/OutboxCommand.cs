namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// grains outbox: lists and ends the outbox requests that wait for the operator's own member. The commands go through
/// that member's silo, because only its key can answer these requests.
/// </summary>
internal static class OutboxCommand
{
    public static Command Create(CommandContext context) =>
        new("outbox", "List and end the requests that wait for your member, as the operator of its silo.")
        {
            CreateList(context),
            CreateEnd(context),
            CreateRelease(context),
        };

    private static Command CreateList(CommandContext context)
    {
        var command = new Command("list", "Show the waiting requests, the oldest first, and why their attempts fail.");
        var type = command.AddOption<string?>("--type", "name", "Only the requests of this class, by its full name.");
        var limit = new ListLimit(command, "How many requests at most.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (requests, hasMore) = await limit.TakeAsync(
                parse,
                () => FindAsync(member.SiloOf(parse), parse.GetValue(type), cancelled),
                cancelled
            );
            var ifNone = parse.GetValue(type) is { } name
                ? $"No request of the class '{name}' waits for your member. Give the full name, as 'list' shows it without --type."
                : "No request waits for your member.";
            var output = CommandOutput.Done(
                requests.SelectMany(LinesOf).DefaultIfEmpty(ifNone),
                new { requests, hasMore }
            );
            return hasMore ? output.WithLine("There are more. Raise --limit, or choose a --type.") : output;
        });
    }

    private static Command CreateEnd(CommandContext context)
    {
        var command = new Command("end", "Give up waiting requests. Their grains get the status Cancelled.");
        var ids = command.AddArgument<Guid[]>("ids", "The ids of the requests, as 'list' shows them.");
        var type = command.AddOption<string?>("--type", "name", "Instead of ids: all requests of this class.");
        var reason = command.AddRequired<string>("--reason", "text", "The error message that the grains receive.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var named = parse.GetValue(ids) ?? [];
            if ((named.Length > 0) == parse.Has(type))
                throw new UsageException("Give either the ids of requests, or --type.");
            var silo = member.SiloOf(parse);
            // The newest requests go first. Ending the oldest, which are running, would start the queued requests.
            var chosen =
                named.Length > 0
                    ? named
                    : await FindAsync(silo, parse.GetValue(type), cancelled)
                        .Select(static request => request.Id)
                        .Reverse()
                        .ToArrayAsync(cancelled);
            List<Guid> ended = [];
            try
            {
                await new OutboxEndRequest(chosen, parse.GetRequiredValue(reason)).SendAsync(silo, OnPage, cancelled);
            }
            catch (Exception failure) when (ended.Count > 0 && Failures.Describe(failure) is not null)
            {
                return Failures.EndedEarly(
                    failure,
                    hasEffects: true,
                    [$"Ended at least {ended.Count} of {chosen.Length}. Run the same command to continue."],
                    new { ended }
                );
            }
            finally
            {
                context.Io.ShowProgress("");
            }

            return ended.Count == 0
                ? CommandOutput.Error(
                    ExitCode.NotFound,
                    "not-found",
                    "No such request waits for your member. 'grains outbox list' shows those that do."
                )
                : CommandOutput.Done(
                    [
                        $"Ended {ended.Count} of {chosen.Length}. A handler that had begun may have acted nevertheless.",
                        .. chosen
                            .Except(ended)
                            .Select(static id => $"  {id} has been answered, or is not for your member."),
                    ],
                    new { ended }
                );

            void OnPage(Guid[] page)
            {
                ended.AddRange(page);
                context.Io.ShowProgress($"ending: {ended.Count:N0} of {chosen.Length:N0} requests");
            }
        });
    }

    private static Command CreateRelease(CommandContext context)
    {
        var command = new Command("release", "Let a restored local cluster run its waiting requests, and later ones.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var answer = await OutboxReleaseAnswer.RequestAsync(member.SiloOf(parse), cancelled);
            return CommandOutput.Done(
                [answer.WasHeld ? "The outbox runs now." : "The outbox was not held."],
                new { answer.WasHeld }
            );
        });
    }

    private static IAsyncEnumerable<OutboxRequestDocument> FindAsync(
        Uri silo,
        string? type,
        CancellationToken cancelled
    ) => OutboxDocument.FetchAsync(silo, cancelled).Where(request => type is null || request.Type == type);

    private static IEnumerable<string> LinesOf(OutboxRequestDocument request)
    {
        var expiry = request.Deadline is { } deadline ? $"expires {deadline:u}" : "no deadline";
        var failure = request.LastError is null ? "" : $"; last error: {request.LastError}";
        return
        [
            $"{request.Id}  {request.Type} {JsonSerializer.Serialize(request.Data, ConsoleJson.OneLine)}",
            $"  from {request.Grain}/{request.Key} for {string.Join(", ", request.Members)}; sent {request.Sent:u}; {expiry}",
            $"  attempts: {request.Attempts}{failure}",
        ];
    }
}
