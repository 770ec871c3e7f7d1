namespace OrleansPbft.ClientConsole.Commands;

/// <summary>status events: shows recent events at the replicas, and new ones as they happen.</summary>
internal static class EventsCommand
{
    private const int FollowLimit = 10;

    private static readonly TimeSpan ReconnectAfter = TimeSpan.FromSeconds(1);

    public static Command Create(CommandContext context)
    {
        var command = new Command("events", "Show recent events, such as view changes.");
        var follow = command.AddFlag("--follow", "Also show new events, until Ctrl-C.", "-f");
        var limit = command.AddOption<int?>(
            "--limit",
            "number",
            $"How many past events to show ({EventListDocument.LimitDefault}, or {FollowLimit} with --follow)."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var endpoint = context.Options.EndpointOf(parse);
            var isFollowing = parse.GetValue(follow);
            var count = parse.GetValue(limit) ?? (isFollowing ? FollowLimit : EventListDocument.LimitDefault);
            if (count < 0 || (count == 0 && !isFollowing))
                throw new UsageException($"--limit must be 1 or more, but is {count}.");
            // Fetch at least one event, because --follow continues from the id of the last event.
            var past = await EventListDocument.FetchAsync(endpoint, Math.Max(count, 1), cancelled);
            if (isFollowing)
                return await FollowAsync(context.Io, context.Options.IsJson(parse), endpoint, past, count, cancelled);
            return CommandOutput.Done(
                past.Items.Select(LineOf).DefaultIfEmpty("There are no events."),
                JsonSerializer.SerializeToElement(past, TraceJson.Default.EventListDocument)
            );
        });
    }

    /// <summary>Formats one event, escaped so that untrusted text cannot add lines.</summary>
    internal static string LineOf(EventDocument what) =>
        TerminalText.EscapeLine($"{what.At:HH:mm:ss.fff}  {what.Severity, -7}  {what.Text}");

    /// <summary>Prints events until the user cancels. Reconnects if the silo stops answering.</summary>
    private static async Task<CommandOutput> FollowAsync(
        ConsoleIo io,
        bool asJson,
        Uri endpoint,
        EventListDocument past,
        int shown,
        CancellationToken cancelled
    )
    {
        foreach (var what in past.Items.TakeLast(shown))
            await WriteAsync(what);
        var last = past.Items.LastOrDefault()?.Id ?? 0;
        while (!cancelled.IsCancellationRequested)
        {
            try
            {
                await foreach (var what in EventFeed.FollowAsync(endpoint, last, cancelled))
                {
                    await WriteAsync(what);
                    last = what.Id;
                }

                await io.Errors.WriteLineAsync("The silo ended the stream. Waiting for it.", CancellationToken.None);
            }
            catch (PbftConnectionException lost)
            {
                await io.Errors.WriteLineAsync(
                    TerminalText.EscapeLine($"{lost.Message} Waiting for it."),
                    CancellationToken.None
                );
            }
            catch (OperationCanceledException) when (cancelled.IsCancellationRequested)
            {
                break;
            }

            await Task.Delay(ReconnectAfter, cancelled).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return CommandOutput.Written(ExitCode.Done);

        Task WriteAsync(EventDocument what) =>
            io.Output.WriteLineAsync(
                asJson
                    ? JsonSerializer.Serialize(what, TraceJson.Default.EventDocument)
                    : Screen.Wrap(LineOf(what), io.Columns),
                CancellationToken.None
            );
    }
}
