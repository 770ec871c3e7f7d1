namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// grains failed: lists, retries and discards the scheduled work that has failed. The commands go
/// through the operator's own silo, because only that silo's key can decide for its member.
/// </summary>
internal static class FailedWorkCommand
{
    public static Command Create(CommandContext context) =>
        new(
            "failed",
            "List, retry and discard failed one-way calls, stream items, reminders and other work, as the operator of a silo."
        )
        {
            CreateList(context),
            CreateDecision(
                context,
                new("retry", "Run failed work again at once, with the rights that its caller has now."),
                discards: false
            ),
            CreateDecision(
                context,
                new("discard", "Vote to delete failed work or a gap. A one-way call needs a quorum of the members."),
                discards: true
            ),
        };

    private static Command CreateList(CommandContext context)
    {
        var command = new Command(
            "list",
            "Show failed work and the gaps of subscriptions, the oldest first, and then the work that is tried again."
        );
        var method = AddMethod(command);
        var limit = new ListLimit(command, "How many entries at most.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (work, hasMore) = await limit.TakeAsync(
                parse,
                () => FindAsync(member.SiloOf(parse), parse.GetValue(method), cancelled),
                cancelled
            );
            var output = CommandOutput.Done(
                work.SelectMany(LinesOf)
                    .DefaultIfEmpty(parse.Has(method) ? "No work for that method has failed." : "No work has failed."),
                new { work, hasMore }
            );
            return hasMore ? output.WithLine("There is more. Raise --limit, or choose a --method.") : output;
        });
    }

    private static Command CreateDecision(CommandContext context, Command command, bool discards)
    {
        var ids = command.AddArgument<string[]>("ids", "The ids, as 'list' shows them.");
        var method = AddMethod(command);
        var all = command.AddFlag("--all", "All failed work.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var named = parse.GetValue(ids) ?? [];
            if (new[] { named is not [], parse.Has(method), parse.GetValue(all) }.Count(static isGiven => isGiven) != 1)
                throw new UsageException("Give either ids, or --method, or --all.");
            var silo = member.SiloOf(parse);
            var chosen = named is not []
                ? named
                : await FindAsync(silo, parse.GetValue(method), cancelled)
                    .Where(work => discards ? work.NextAttempt is null : work.Missed == 0)
                    .Select(static work => work.Id)
                    .ToArrayAsync(cancelled);
            if (chosen is [])
                return CommandOutput.Error(
                    ExitCode.NotFound,
                    "not-found",
                    (
                        parse.GetValue(method) is { } name
                            ? $"No failed work has the method '{name}'. 'pbft grains failed list' shows the methods, such as Account.Receive."
                            : "No work has failed."
                    ) + (discards ? " Work that is tried again does not count, because it cannot be discarded." : "")
                );
            return await DecideAsync(silo, chosen, discards, context.Io, cancelled);
        });
    }

    /// <summary>Sends each id in a request of its own, so that a failure leaves at most one in doubt.</summary>
    private static async Task<CommandOutput> DecideAsync(
        Uri silo,
        string[] ids,
        bool discards,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        var path = discards ? FailedWorkRequest.DiscardPath : FailedWorkRequest.RetryPath;
        List<FailedWorkResult> results = [];
        try
        {
            foreach (var id in ids)
            {
                io.ShowProgress($"{(discards ? "discarding" : "retrying")}: {results.Count:N0} of {ids.Length:N0}");
                results.AddRange(await new FailedWorkRequest([id]).SendAsync(silo, path, cancelled));
            }

            return Show(results, discards);
        }
        catch (Exception failure) when (ids.Length > 1 && Failures.Describe(failure) is not null)
        {
            return Failures.EndedEarly(
                failure,
                hasEffects: results.Exists(static result => result.Error is null),
                [
                    .. SummaryOf(results, ids.Length, discards),
                    $"The command has stopped at {ids[results.Count]}, and has sent no later id. Repeating it is safe.",
                ],
                new { results }
            );
        }
        finally
        {
            io.ShowProgress("");
        }
    }

    private static Option<string?> AddMethod(Command command) =>
        command.AddOption<string?>("--method", "name", "Only the work for this method, such as Account.Receive.");

    private static IAsyncEnumerable<FailedWorkDocument> FindAsync(
        Uri silo,
        string? method,
        CancellationToken cancelled
    ) =>
        FailedWorkPage
            .FetchAsync(silo, cancelled)
            .Where(work => method is null || $"{work.Grain}.{work.Method}" == method);

    private static IEnumerable<string> SummaryOf(List<FailedWorkResult> results, int total, bool discards) =>
        [
            $"{(discards ? "Discarded" : "Ran")} {results.Count(static result => result.HasEnded)} of {total}.",
            .. from result in results
            where !result.HasEnded
            select $"  {result.Id}  {result.Error ?? $"has your vote, and needs {result.MissingVotes} more."}",
        ];

    private static CommandOutput Show(List<FailedWorkResult> results, bool discards)
    {
        var output = CommandOutput.Done(SummaryOf(results, results.Count, discards), new { results });
        return results.Exists(static result => result.Error is not null)
            ? output with
            {
                ExitCode = ExitCode.Failure,
            }
            : output;
    }

    private static IEnumerable<string> LinesOf(FailedWorkDocument work)
    {
        var data =
            work.Missed > 0 ? $"has missed {work.Missed:N0} items"
            : work.Data is null ? "(not shown)"
            : JsonSerializer.Serialize(work.Data, ConsoleJson.OneLine);
        if (work.NextAttempt is { } next)
            return
            [
                $"{work.Id}  {work.Grain}/{work.Key}.{work.Method}" + (work.Sender is "" ? "" : $" {data}"),
                $"  {work.Title} is tried again at {next:u}.",
                $"  {work.Error}",
            ];
        return
        [
            $"{work.Id}  {work.Grain}/{work.Key}.{work.Method} {data}",
            $"  from {work.Sender}"
                + (work.Stream is null ? "" : $", at {work.Published} of the stream {work.Stream}")
                + $"; sent {work.Since:u}"
                + (work.Member is null ? "" : $"; charged to {work.Member}")
                + (work.Discards is [] ? "" : $"; votes to discard it: {string.Join(", ", work.Discards)}"),
            $"  {work.Error}",
        ];
    }
}
