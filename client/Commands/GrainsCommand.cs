using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Exporters;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains: reads the keys, states and events of replicated grains, as far as their classes allow it.</summary>
internal static class GrainsCommand
{
    public static Command Create(CommandContext context) =>
        new("grains", "Read the keys, states and events of grains.")
        {
            CreateKeys(context),
            CreateState(context),
            CreateWatch(context),
        };

    private static Command CreateKeys(CommandContext context)
    {
        var grain = GrainArgument(context);
        var after = new Option<string?>("--after") { Description = "Begin after this key.", HelpName = "key" };
        var limit = new Option<int>("--limit")
        {
            Description = "How many keys at most, up to 1000.",
            HelpName = "number",
            DefaultValueFactory = static _ => 100,
        };
        var command = new Command("keys", "List the grains of a type that exist.") { grain, after, limit };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var page = await grains.ReadAsync<KeyPage>(
                GrainCall.ListKeys(parse.GetRequiredValue(grain), parse.GetValue(after), parse.GetValue(limit)),
                cancelled
            );
            string[] end =
                page.Next is not null ? [$"  There are more: --after {page.Next}"]
                : page.Keys.Count == 0 ? ["There are none."]
                : [];
            return CommandOutput.Done(
                page.Keys.Concat(end).Select(TerminalWriter.EscapeLine),
                JsonSerializer.SerializeToNode(page, GrainClient.Json)!.AsObject()
            );
        });
        return command;
    }

    private static Command CreateState(CommandContext context)
    {
        var grain = GrainArgument(context);
        var key = new Argument<string>("key") { Description = "The grain's key." };
        var command = new Command("state", "Show what is stored for a grain.") { grain, key };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var state = await grains.ReadAsync<JsonObject?>(
                GrainCall.GetState(parse.GetRequiredValue(grain), parse.GetRequiredValue(key)),
                cancelled
            );
            return state is null
                ? CommandOutput.Error(ExitCode.NotFound, "not-found", "Nothing is stored for this grain.")
                : CommandOutput.Done([JsonSerializer.Serialize(state, CommandOutput.OneLine)], new() { ["state"] = state });
        });
        return command;
    }

    private static Command CreateWatch(CommandContext context)
    {
        var grain = GrainArgument(context);
        var key = new Argument<string?>("key")
        {
            Description = "Only the events of this grain.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var after = new Option<string?>("--after")
        {
            Description = "Begin after this event, such as 128.3.0. By default with the oldest that is kept.",
            HelpName = "position",
        };
        var once = new Option<bool>("--no-follow") { Description = "End after the events that there are now." };
        var command = new Command("watch", "Show the events of a grain type, until Ctrl-C.") { grain, key, after, once };
        context.SetAction(command, async (parse, cancelled) =>
        {
            EventPosition? position =
                parse.GetValue(after) is not { } text ? null
                : EventPosition.TryParse(text, out var parsed) ? parsed
                : throw new UsageException("--after must be the position of an event, such as 128.3.0.");
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            try
            {
                await foreach (
                    var page in grains.WatchAsync(
                        parse.GetRequiredValue(grain),
                        parse.GetValue(key),
                        position,
                        cancelled
                    )
                )
                {
                    await context.OnAnsweredAsync();
                    foreach (var published in page.Events)
                        await context.Io.Output.WriteLineAsync(
                            context.Options.IsJson(parse)
                                ? JsonSerializer.Serialize(published, GrainClient.Json)
                                : LineOf(published)
                        );
                    if (parse.GetValue(once) && !page.HasMore)
                        break;
                }
            }
            catch (OperationCanceledException) when (cancelled.IsCancellationRequested) // Ctrl-C is how it ends
            { }

            return CommandOutput.Written(ExitCode.Done);
        });
        return command;
    }

    private static string LineOf(GrainEventDocument published) =>
        TerminalWriter.EscapeLine(
            $"{published.Position}  {published.Time:HH:mm:ss}  {published.Key}  {published.Name} {JsonSerializer.Serialize(published.Data, CommandOutput.OneLine)}"
        );

    private static Argument<string> GrainArgument(CommandContext context)
    {
        var grain = new Argument<string>("grain") { Description = "The grain type, such as Account." };
        grain.CompletionSources.Add(_ => context.KnownGrains().Select(static one => one.Name));
        return grain;
    }
}
