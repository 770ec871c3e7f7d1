using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options with which grains keys and grains find follow pages, add states and write tables.</summary>
internal sealed class PageOptions(CommandContext context, Command command, string cursorName, string cursorHelp)
{
    private const int MaxLimit = 1000;

    private readonly Option<string?> _after = command.AddOption<string?>("--after", cursorName, cursorHelp);
    private readonly Option<int> _limit = command.AddOption(
        "--limit",
        "number",
        "How many grains a page has at most, up to 1000.",
        100
    );
    private readonly Option<bool> _state = command.AddFlag("--state", "Show each grain's state with its key.");
    private readonly Option<bool> _all = command.AddFlag("--all", "Follow all pages.");
    private readonly CsvOptions _csv = new(command);

    /// <summary>Makes the call for the page after a cursor, with a limit.</summary>
    public delegate GrainCall Query(string? after, int limit);

    public bool HasStates(ParseResult parse) => parse.GetValue(_state);

    /// <summary>Reads one page or all pages, and shows them.</summary>
    /// <typeparam name="TKeys">What the query for keys returns: a <see cref="KeyPage"/> or an <see cref="IndexPage"/>.</typeparam>
    public async Task<CommandOutput> ShowAsync<TKeys>(
        ParseResult parse,
        string grain,
        Query query,
        CancellationToken cancellationToken
    )
        where TKeys : notnull
    {
        var (separator, isAll, isJson) = (_csv.SeparatorOf(parse), parse.GetValue(_all), context.Options.IsJson(parse));
        if (separator is not null && isJson)
            throw new UsageException("Give either --json or a table's option.");
        if (separator == TableWriter.Workbook && context.Io.WritesTerminal)
            throw new UsageException("A terminal cannot show a workbook. Write it to a file, as in > table.xlsx.");
        var limit = isAll && !parse.Has(_limit) ? MaxLimit : parse.GetValue(_limit);
        var grains = await context.ConnectToGrainsAsync(parse, cancellationToken);
        var page = await ReadAsync(parse.GetValue(_after));
        if (!isAll && separator is null)
            return CommandOutput.Done([.. LinesOf(page), .. NotesOn(page, page.Keys.Count)], page.Json);

        var schema =
            separator is not null && HasStates(parse)
                ? await grains.GetSchemaAsync(grain, method: null, cancellationToken)
                : null;
        await context.OnAnsweredAsync();
        var (io, count) = (context.Io, 0L);
        await using var bytes = separator is null || io.WritesTerminal ? null : io.OutputBytes();
        using var writer =
            separator is not { } sign ? null
            : bytes is null ? TableWriter.ToTerminal(io.Output, sign)
            : TableWriter.ToStream(bytes, sign);
        var table = schema is null ? null : new StateTable(schema, writer!);
        if (table is null)
            WriteKeys(writer, [StateTable.KeyColumn]);
        for (; ; page = await ReadAsync(page.Next))
        {
            await WriteAsync(page, writer, table, isJson);
            count += page.Keys.Count;
            if (!isAll || page.Next is null)
                break;
            if (!io.WritesTerminal)
                io.ShowProgress($"reading: {count:N0} grains");
        }

        io.ShowProgress("");
        table?.RequireComplete();
        writer?.Complete();
        foreach (var note in isJson ? [] : NotesOn(page, count))
            await io.Errors.WriteLineAsync(note, CancellationToken.None);
        return CommandOutput.Written(ExitCode.Done);

        async Task<Page> ReadAsync(string? after) =>
            Page.Of(
                HasStates(parse)
                    ? await grains.ReadStatesAsync(grain, query(after, limit), cancellationToken)
                    : await grains.ReadAsync<TKeys>(query(after, limit), cancellationToken)
            );
    }

    private static void WriteKeys(TableWriter? writer, IEnumerable<string> keys)
    {
        foreach (var key in keys)
        {
            writer?.Write(key);
            writer?.EndRow();
        }
    }

    private static IEnumerable<string> LinesOf(Page page) =>
        page.Answer is StatePage states
            ? states.Grains.Select(static one =>
                $"{one.Key}  {JsonSerializer.Serialize(one.State, ConsoleJson.OneLine)}"
            )
            : page.Keys;

    private static IEnumerable<string> NotesOn(Page last, long count)
    {
        if (last.Next is not null)
            yield return $"  There are more: {ShellWord.OfCursor(last.Next)}";
        else if (count == 0)
            yield return "There are none.";
        if (last.Unindexed > 0)
            yield return $"  Grains that could not be indexed: {last.Unindexed:N0}. --unindexed lists them.";
    }

    private async Task WriteAsync(Page page, TableWriter? writer, StateTable? table, bool isJson)
    {
        if (isJson)
            await context.Io.Output.WriteLineAsync(JsonSerializer.Serialize(page.Json, ConsoleJson.OneLine));
        else if (writer is null)
            await context.Io.Output.WriteAsync(
                string.Concat(LinesOf(page).Select(static line => $"{TerminalText.EscapeLine(line)}\n"))
            );
        else if (table is null)
            WriteKeys(writer, page.Keys);
        else
            ((StatePage)page.Answer).Grains.ToList().ForEach(one => table.Write(one.Key, one.State));
    }

    private sealed record Page(object Answer, IReadOnlyList<string> Keys, string? Next, long Unindexed)
    {
        public JsonElement Json => JsonSerializer.SerializeToElement(Answer, GrainClient.Json);

        public static Page Of(object answer) =>
            answer switch
            {
                StatePage page => new(page, [.. page.Grains.Select(static one => one.Key)], page.Next, page.Unindexed),
                IndexPage page => new(page, page.Keys, page.Next, page.Unindexed),
                _ => new(answer, ((KeyPage)answer).Keys, ((KeyPage)answer).Next, Unindexed: 0),
            };
    }
}
