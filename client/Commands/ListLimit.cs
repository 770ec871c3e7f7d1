namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The option --limit of a command that shows the start of a list whose pages come from a silo.</summary>
internal sealed class ListLimit(Command command, string description)
{
    private readonly Option<int> _limit = command.AddOption("--limit", "number", description, 20);

    /// <summary>Reads the first items, and only the pages that they need.</summary>
    public async Task<(T[] Items, bool HasMore)> TakeAsync<T>(
        ParseResult parse,
        Func<IAsyncEnumerable<T>> list,
        CancellationToken cancelled
    )
    {
        var most = parse.GetValue(_limit);
        if (most is < 1 or > 100_000)
            throw new UsageException($"--limit must be 1 to 100000, but is {most}.");
        var found = await list().Take(most + 1).ToArrayAsync(cancelled);
        return ([.. found.Take(most)], found.Length > most);
    }
}
