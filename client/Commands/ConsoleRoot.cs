using System.CommandLine.Completions;
using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Top-level commands under one heading of the help.</summary>
internal sealed record CommandGroup(string Heading, Command[] Commands);

/// <summary>The tree of all commands, and its help.</summary>
internal sealed class ConsoleRoot : RootCommand
{
    /// <param name="words">A command line, to leave out top-level commands that it does not name; null for all commands.</param>
    public ConsoleRoot(CommandContext context, IReadOnlyList<string>? words = null)
        : base("A client of an OrleansPbft cluster. Without a command it opens a prompt.")
    {
        Groups =
        [
            new("Key-value store", StoreCommands.Create(context)),
            new(
                "Grains and ledger",
                [
                    .. IfNamed("call", CallCommand.Create),
                    .. IfNamed("grains", GrainsCommand.Create),
                    .. IfNamed("ledger", LedgerCommands.Create),
                ]
            ),
            new(
                "Observe",
                [
                    .. IfNamed("status", StatusCommand.Create),
                    .. IfNamed("doctor", DoctorCommand.Create),
                    .. IfNamed("trace", TraceCommand.Create),
                ]
            ),
            new(
                "Experiment",
                [
                    .. IfNamed("fault", FaultCommand.Create),
                    .. IfNamed("demo", DemoCommand.Create),
                    .. IfNamed("bench", BenchCommand.Create),
                ]
            ),
            new(
                "Operate",
                [
                    .. IfNamed("cluster", ClusterCommand.Create),
                    .. IfNamed("keys", KeysCommand.Create),
                    .. IfNamed("members", MembersCommand.Create),
                    .. IfNamed("backup", BackupCommand.Create),
                ]
            ),
            new(
                "Get help",
                [.. IfNamed("docs", DocsCommand.Create), .. IfNamed("completion", CompletionCommand.Create)]
            ),
        ];
        foreach (var command in Groups.SelectMany(static group => group.Commands))
            Add(command);
        context.Options.AddTo(this);
        Directives.OfType<SuggestDirective>().Single().Action = new CompletionCommand.SuggestAction(new(this, []));

        Command[] IfNamed(string name, Func<CommandContext, Command> create) =>
            words is null || words.Contains(name) ? [create(context)] : [];
    }

    public IReadOnlyList<CommandGroup> Groups { get; }

    /// <summary>Builds the top-level help. The built-in help of System.CommandLine cannot group commands.</summary>
    public IEnumerable<string> GetHelp() =>
        [
            Description!,
            .. Groups.SelectMany(static group =>
                Section(
                    group.Heading,
                    group.Commands.Select(static command => $"{command.Name, -10}  {command.Description}")
                )
            ),
            .. Section("Options", Options.Select(static option => $"{UsageOf(option), -19}  {option.Description}")),
            "",
            "'help COMMAND' explains a command, and lists its subcommands.",
            "Exit codes: 0 done, 1 failure, 2 usage, 3 not found, 4 conflict, 5 no quorum in time, 6 busy, 7 degraded",
        ];

    /// <summary>Suggests a replacement for a word that a command does not know; empty if there is none.</summary>
    public string Suggest(string word, Command command)
    {
        if (word.StartsWith("--Pbft:", StringComparison.OrdinalIgnoreCase) && command.GetPath() == "cluster start")
            return $" Did you mean '--setting {word[2..]}'?";
        if (word.StartsWith('-'))
            return Spelling.Question(
                word.Split('=')[0],
                LineCompleter.OptionsOf(this, command).Select(static option => option.Name)
            );
        string[] elsewhere =
        [
            .. Subcommands
                .SelectMany(static top => top.Descendants())
                .Where(subcommand => subcommand.Name == word && subcommand != command)
                .Select(static subcommand => $"'{subcommand.GetPath()}'"),
        ];
        return elsewhere is []
            ? Spelling.Question(word, command.Subcommands.Select(static subcommand => subcommand.Name))
            : $" Did you mean {string.Join(" or ", elsewhere)}?";
    }

    private static IEnumerable<string> Section(string heading, IEnumerable<string> rows) =>
        ["", $"{heading}:", .. rows.Select(static row => $"  {row}")];

    private static string UsageOf(Option option) =>
        LineCompleter.TakesValue(option) ? $"{option.Name} <{option.HelpName}>" : option.Name;
}
