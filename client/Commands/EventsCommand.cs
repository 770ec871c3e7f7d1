using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Exporters;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>events: shows recent events at the replicas, and new ones as they happen.</summary>
internal static class EventsCommand
{
    private const int FollowedFirst = 10;

    private static readonly TimeSpan ReconnectAfter = TimeSpan.FromSeconds(1);

    public static Command Create(CommandContext context)
    {
        var follow = new Option<bool>("--follow", "-f") { Description = "Also show new events, until Ctrl-C." };
        var limit = new Option<int?>("--limit")
        {
            Description =
                $"How many past events to show ({EventListDocument.LimitDefault}, or {FollowedFirst} with --follow).",
            HelpName = "number",
        };
        var command = new Command("events", "Show recent events, such as view changes.") { follow, limit };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var endpoint = context.Options.EndpointOf(parse);
            var isFollowing = parse.GetValue(follow);
            var most = parse.GetValue(limit) ?? (isFollowing ? FollowedFirst : EventListDocument.LimitDefault);
            if (most < 0 || (most == 0 && !isFollowing))
                throw new UsageException("--limit must be 1 or more.");
            var past = most == 0 ? null : await EventListDocument.FetchAsync(endpoint, most, cancelled);
            if (!isFollowing)
                return Describe(past!);
            return await FollowAsync(
                context.Io,
                context.Options.IsJson(parse),
                endpoint,
                past ?? await EventListDocument.FetchAsync(endpoint, 1, cancelled),
                most,
                cancelled
            );
        });
        return command;
    }

    /// <summary>Describes each event in a line.</summary>
    internal static CommandOutput Describe(EventListDocument events)
    {
        string[] lines = events.Items.Length == 0 ? ["There are no events."] : [.. events.Items.Select(LineOf)];
        return CommandOutput.Done(
            lines,
            JsonSerializer.SerializeToNode(events, TraceJson.Default.EventListDocument)!.AsObject()
        );
    }

    /// <summary>Describes one event. Text from others cannot add lines.</summary>
    internal static string LineOf(EventDocument what) =>
        TerminalWriter.EscapeLine($"{what.At:HH:mm:ss.fff}  {what.Severity, -7}  {what.Text}");

    /// <summary>Writes events until it is stopped. If the silo stops answering, waits for it.</summary>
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

                await io.Errors.WriteLineAsync("The silo ended the stream. Waiting for it.");
            }
            catch (PbftConnectionException lost)
            {
                await io.Errors.WriteLineAsync(TerminalWriter.EscapeLine($"{lost.Message} Waiting for it."));
            }
            catch (OperationCanceledException) when (cancelled.IsCancellationRequested)
            {
                break;
            }

            await Task.Delay(ReconnectAfter, cancelled)
                .ContinueWith(
                    static _ => { },
                    CancellationToken.None,
                    TaskContinuationOptions.None,
                    TaskScheduler.Default
                );
        }

        return CommandOutput.Written(ExitCode.Done);

        Task WriteAsync(EventDocument what) =>
            io.Output.WriteLineAsync(
                asJson
                    ? JsonSerializer.Serialize(what, TraceJson.Default.EventDocument)
                    : Screen.Wrap(LineOf(what), io.Columns)
            );
    }
}
