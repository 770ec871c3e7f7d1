using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;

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
        var after = command.AddOption<string?>("--after", "cursor", "Continue after an earlier page.");
        var limit = command.AddOption("--limit", "number", "How many keys at most, up to 1000.", 100);
        var unindexed = command.AddFlag("--unindexed", "List the grains for which the index has failed instead.");
        var incomplete = command.AddFlag("--allow-incomplete", "Answer although the index has failed for some grains.");
        index.CompletionSources.Add(line =>
            IndexesOf(context.KnownGrains(), line.ParseResult.GetValue(grain)).Select(static contract => contract.Name)
        );

        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (type, name) = (parse.GetRequiredValue(grain), parse.GetRequiredValue(index));
            var query = range.Read(parse);
            if (parse.GetValue(unindexed) && (query is not ([], null, null, null, false) || parse.GetValue(incomplete)))
                throw new UsageException(
                    "Unindexed grains have no value. Use --unindexed without a range and --allow-incomplete."
                );

            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            if (parse.GetValue(unindexed))
            {
                var failed = await grains.ReadAsync<KeyPage>(
                    GrainCall.ListUnindexedKeys(type, name, parse.GetValue(after), parse.GetValue(limit)),
                    cancelled
                );
                return GrainsCommand.ShowKeys(failed.Keys, failed.Next, failed);
            }

            var page = await grains.ReadAsync<IndexPage>(
                GrainCall.FindKeys(
                    type,
                    name,
                    query,
                    parse.GetValue(after),
                    parse.GetValue(limit),
                    parse.GetValue(incomplete)
                ),
                cancelled
            );
            string[] notes =
                page.Unindexed > 0
                    ? [$"  Grains that could not be indexed: {page.Unindexed:N0}. --unindexed lists them."]
                    : [];
            return GrainsCommand.ShowKeys(page.Keys, page.Next, page, notes);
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
