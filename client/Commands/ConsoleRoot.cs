using System.CommandLine;
using System.CommandLine.Completions;
using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Top-level commands under one heading of the help.</summary>
internal sealed record CommandGroup(string Heading, Command[] Commands);

/// <summary>The tree of all commands, and its help.</summary>
internal sealed class ConsoleRoot : RootCommand
{
    public ConsoleRoot(CommandContext context)
        : base("A client of an OrleansPbft cluster. Without a command it opens a prompt.")
    {
        Groups =
        [
            new("Key-value store", StoreCommands.Create(context)),
            new(
                "Grains and ledger",
                [CallCommand.Create(context), GrainsCommand.Create(context), LedgerCommand.Create(context)]
            ),
            new(
                "Observe",
                [StatusCommand.Create(context), DoctorCommand.Create(context), TraceCommand.Create(context)]
            ),
            new(
                "Experiment",
                [FaultCommand.Create(context), DemoCommand.Create(context), BenchCommand.Create(context)]
            ),
            new(
                "Operate",
                [
                    ClusterCommand.Create(context),
                    KeysCommand.Create(context),
                    MembersCommand.Create(context),
                    BackupCommand.Create(context),
                    CompletionCommand.Create(context),
                ]
            ),
        ];
        foreach (var command in Groups.SelectMany(static group => group.Commands))
            Add(command);
        context.Options.AddTo(this);
        Directives.OfType<SuggestDirective>().Single().Action = new CompletionCommand.SuggestAction(new(this, []));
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
        if (word.StartsWith('-'))
            return Spelling.Question(word, LineCompleter.OptionsOf(this, command).Select(static option => option.Name));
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
