namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options with which 'cluster upgrade check' and 'cluster import' take <see cref="PastChoice"/>s.</summary>
internal sealed class PastOptions(Command command)
{
    private readonly Option<string[]> _kept = command.AddOption<string[]>(
        "--keep-past",
        "names",
        "Migrated values whose past stays readable in histories and the ledger. Names of removals, with commas."
    );
    private readonly Option<string[]> _hidden = command.AddOption<string[]>(
        "--hide-past",
        "names",
        "Migrated values whose past no client may read. An asterisk stands for all other new removals."
    );

    public string[] Read(ParseResult parse) =>
        [.. Read(parse, _kept, PastChoice.Keep), .. Read(parse, _hidden, PastChoice.Hide)];

    private static IEnumerable<string> Read(ParseResult parse, Option<string[]> option, string prefix) =>
        (parse.GetValue(option) ?? [])
            .SelectMany(static value => value.Split(',', StringSplitOptions.TrimEntries))
            .Select(name => prefix + name);
}
