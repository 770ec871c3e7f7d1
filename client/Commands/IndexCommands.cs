namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains find and grains indexes: query the indexes of a grain type, and show how far they are filled.</summary>
internal static class IndexCommands
{
    public static Command CreateFind(CommandContext context)
    {
        var command = new Command("find", "Find grains by an indexed value.");
        var grain = GrainsCommand.AddGrain(command, context);
        var index = command.AddArgument<string>("index", "The index, such as Owner.");
        var range = new RangeOptions(command);
        var pages = new PageOptions(context, command, "cursor", "Continue after an earlier page.");
        var unindexed = command.AddFlag("--unindexed", "List the grains for which the index has failed instead.");
        var incomplete = command.AddFlag("--allow-incomplete", "Answer although the index has failed for some grains.");
        index.CompletionSources.Add(line =>
            IndexesOf(context.KnownGrains(), line.ParseResult.GetValue(grain)).Select(static contract => contract.Name)
        );

        return context.WithAction(command, (parse, cancelled) =>
        {
            var (type, name) = (parse.GetRequiredValue(grain), parse.GetRequiredValue(index));
            var query = range.Read(parse);
            var allowsIncomplete = parse.GetValue(incomplete);
            if (!parse.GetValue(unindexed))
                return pages.ShowAsync<IndexPage>(
                    parse,
                    type,
                    (after, limit) =>
                        pages.HasStates(parse)
                            ? GrainCall.FindStates(type, name, query, after, limit, allowsIncomplete)
                            : GrainCall.FindKeys(type, name, query, after, limit, allowsIncomplete),
                    cancelled
                );
            if (query is not ([], null, null, null, false) || allowsIncomplete || pages.HasStates(parse))
                throw new UsageException(
                    "Unindexed grains have no value. Use --unindexed without a range, --state and --allow-incomplete."
                );
            return pages.ShowAsync<KeyPage>(
                parse,
                type,
                (after, limit) => GrainCall.ListUnindexedKeys(type, name, after, limit),
                cancelled
            );
        });
    }

    public static Command CreateList(CommandContext context)
    {
        var command = new Command("indexes", "List the indexes of a grain type, and their progress.");
        var grain = GrainsCommand.AddGrain(command, context);

        return context.WithAction(command, async (parse, cancelled) =>
        {
            var type = parse.GetRequiredValue(grain);
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var indexes = await grains.ReadAsync<IndexStatus[]>(GrainCall.ListIndexes(type), cancelled);
            var lines = indexes.Select(static status => $"{status.Name}: {Describe(status)}");
            return CommandOutput.Done(
                lines.DefaultIfEmpty("There is no index that this key may query."),
                new { indexes = JsonSerializer.SerializeToNode(indexes, GrainClient.Json) }
            );
        });
    }

    private static IEnumerable<IndexContract> IndexesOf(IEnumerable<GrainContract> grains, string? name) =>
        grains.Where(contract => contract.Name == name).SelectMany(static contract => contract.Indexes);

    private static string Describe(IndexStatus status) =>
        $"{status.State}".ToLowerInvariant()
        + (status.State == IndexState.Ready ? "" : $", {status.Scanned:N0} scanned")
        + (status.Unindexed == 0 ? "" : $", {status.Unindexed:N0} unindexed");
}
