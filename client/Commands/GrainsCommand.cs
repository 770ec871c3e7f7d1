namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains: reads the keys, states and events of replicated grains, as far as their classes allow it.</summary>
internal static class GrainsCommand
{
    public static Command Create(CommandContext context) =>
        new("grains", "Read and load the data of grains; manage roles, the outbox and failed work.")
        {
            CreateKeys(context),
            IndexCommands.CreateFind(context),
            IndexCommands.CreateList(context),
            MigrationCommand.Create(context),
            CreateState(context),
            CreateEntries(context),
            CreateWatch(context),
            HistoryCommands.CreateHistory(context),
            HistoryCommands.CreateProve(context),
            LoadCommand.Create(context),
            OpenApiCommand.Create(context),
            FileCommands.CreateUpload(context),
            FileCommands.CreateDownload(context),
            OutcomeCommand.Create(context),
            RolesCommand.Create(context),
            OutboxCommand.Create(context),
            FailedWorkCommand.Create(context),
            QuarantineCommand.Create(context),
            CircleCommand.Create(context),
        };

    private static Command CreateKeys(CommandContext context)
    {
        var command = new Command("keys", "List the grains of a type that exist.");
        var grain = AddGrain(command, context);
        var pages = new PageOptions(context, command, "key", "Begin after this key.");
        return context.WithAction(command, (parse, cancelled) =>
        {
            var type = parse.GetRequiredValue(grain);
            return pages.ShowAsync<KeyPage>(
                parse,
                type,
                (after, limit) =>
                    pages.HasStates(parse)
                        ? GrainCall.ListStates(type, after, limit)
                        : GrainCall.ListKeys(type, after, limit),
                cancelled
            );
        });
    }

    private static Command CreateState(CommandContext context)
    {
        var command = new Command("state", "Show what is stored for a grain.");
        var grain = AddGrain(command, context);
        var key = command.AddArgument<string>("key", "The grain's key.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var state = await grains.GetStateAsync(
                parse.GetRequiredValue(grain),
                parse.GetRequiredValue(key),
                cancelled
            );
            return state is null
                ? CommandOutput.Error(ExitCode.NotFound, "not-found", "Nothing is stored for this grain.")
                : CommandOutput.Done([JsonSerializer.Serialize(state, ConsoleJson.OneLine)], new { state });
        });
    }

    private static Command CreateEntries(CommandContext context)
    {
        var command = new Command("entries", "List the entries of a grain's durable collection.");
        var grain = AddGrain(command, context);
        var key = command.AddArgument<string>("key", "The grain's key.");
        var collection = command.AddArgument<string>("collection", "The collection's name.");
        var range = new RangeOptions(command);
        var after = command.AddOption<string?>("--after", "cursor", "Continue after the previous page.");
        var limit = command.AddOption("--limit", "number", "How many entries at most, up to 1000.", 100);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var query = new EntryQuery(
                parse.GetRequiredValue(collection),
                range.Read(parse),
                parse.GetValue(after),
                parse.GetValue(limit)
            );
            var page = await grains.ReadAsync<EntryPageDocument>(
                GrainCall.ReadEntries(parse.GetRequiredValue(grain), parse.GetRequiredValue(key), query),
                cancelled
            );
            var lines = page.Entries?.Select(static entry => JsonSerializer.Serialize(entry, ConsoleJson.OneLine))
                ?? [page.Problem!];
            return CommandOutput.Done(
                page.Next is null
                    ? lines.DefaultIfEmpty("There are none.")
                    : lines.Append($"  There are more: {ShellWord.OfCursor(page.Next)}"),
                JsonSerializer.SerializeToElement(page, GrainClient.Json)
            );
        });
    }

    private static Command CreateWatch(CommandContext context)
    {
        var command = new Command("watch", "Show the events of a grain type, until Ctrl-C.");
        var grain = AddGrain(command, context);
        var key = command.AddOptionalArgument<string>("key", "Only the events of this grain.");
        var after = command.AddOption<string?>(
            "--after",
            "position",
            "Begin after this event, such as 128.3.0. By default with the oldest that is kept."
        );
        var once = command.AddFlag("--no-follow", "Exit after showing the existing events.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            EventPosition? position =
                parse.GetValue(after) is not { Length: > 0 } text ? null
                : EventPosition.TryParse(text, out var parsed) ? parsed
                : throw new UsageException("--after must be the position of an event, such as 128.3.0.");
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            try
            {
                var pages = grains.WatchAsync(parse.GetRequiredValue(grain), parse.GetValue(key), position, cancelled);
                await foreach (var page in pages)
                {
                    await context.OnAnsweredAsync();
                    foreach (var published in page.Events)
                        await context.Io.Output.WriteLineAsync(
                            context.Options.IsJson(parse)
                                ? JsonSerializer.Serialize(
                                    published with
                                    {
                                        Stored = null,
                                        Retired = null,
                                    },
                                    GrainClient.Json
                                )
                                : LineOf(published),
                            CancellationToken.None
                        );
                    if (parse.GetValue(once) && !page.HasMore)
                        break;
                }
            }
            catch (OperationCanceledException) when (cancelled.IsCancellationRequested) // Ctrl-C is the normal end
            { }

            return CommandOutput.Written(ExitCode.Done);
        });
    }

    private static string LineOf(GrainEventDocument published) =>
        TerminalText.EscapeLine(
            $"{published.Position}  {published.Time:HH:mm:ss}  {published.Key}  {published.Name} {JsonSerializer.Serialize(published.Data, ConsoleJson.OneLine)}"
        );

    public static Argument<string> AddGrain(Command command, CommandContext context)
    {
        var grain = command.AddArgument<string>("grain", "The grain type, such as Account.");
        grain.CompletionSources.Add(_ => context.KnownGrains().Select(static contract => contract.Name));
        return grain;
    }
}
