using System.CommandLine;
using System.CommandLine.Invocation;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Prompt;
using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole;

/// <summary>
/// The console. A command on the command line runs once. Without one there is a prompt for the same commands.
/// </summary>
internal sealed class ConsoleProgram
{
    private const string NoGateway =
        "The console does not use Orleans' gateways. Give the silos' HTTP addresses instead: --endpoint http://127.0.0.1:5080,http://127.0.0.1:5081";

    // By default a value such as @name would be replaced by the content of that file. Here it is just a value.
    internal static readonly ParserConfiguration Parser = new() { ResponseFileTokenReplacer = null };

    private readonly ConsoleIo _io;
    private readonly GlobalOptions _options;
    private readonly RootCommand _root;
    private bool _isPrompting;

    private ConsoleProgram(ConsoleSession session, ConsoleIo io)
    {
        _io = io;
        SiloHttp.Token = ConsoleSession.ConfiguredToken();
        var context = new CommandContext(session, io);
        _options = context.Options;
        _root = CreateRoot(context);
        context.SetAction(_root, OpenPromptAsync);
    }

    /// <summary>Makes the console's command with all commands. Without a command it does nothing yet.</summary>
    internal static RootCommand CreateRoot(CommandContext context)
    {
        var root = new RootCommand(
            "A client of an OrleansPbft cluster. Without a command it opens a prompt.\n\n"
                + "exit codes: 0 done, 1 failure, 2 usage, 3 not found, 4 conflict, 5 no quorum in time, 6 busy, 7 degraded"
        )
        {
            context.Options.Json,
            context.Options.Endpoint,
            context.Options.Config,
            context.Options.Key,
            context.Options.Timeout,
        };
        foreach (var command in StoreCommands.Create(context))
            root.Add(command);
        root.Add(CallCommand.Create(context));
        root.Add(GrainsCommand.Create(context));
        root.Add(RolesCommand.Create(context));
        root.Add(SubmitCommand.Create(context));
        foreach (var command in LedgerCommand.Create(context))
            root.Add(command);
        root.Add(StatusCommand.Create(context));
        root.Add(DoctorCommand.Create(context));
        root.Add(TraceCommand.Create(context));
        root.Add(EventsCommand.Create(context));
        root.Add(PhasesCommand.Create(context));
        root.Add(FaultCommand.Create(context));
        root.Add(BenchCommand.Create(context));
        root.Add(SimulateCommand.Create(context));
        root.Add(CostCommand.Create(context));
        root.Add(DemoCommand.Create(context));
        root.Add(ClusterCommand.Create(context));
        root.Add(KeysCommand.Create(context));
        root.Add(MembersCommand.Create(context));
        root.Add(ProposalCommands.Create(context));
        root.Add(UpgradeCommand.Create(context));
        root.Add(BackupCommand.CreateBackup(context));
        root.Add(BackupCommand.CreateExport(context));
        root.Add(RecoverCommand.Create(context));
        root.Add(JournalCommand.Create(context));
        root.Add(CompletionCommand.Create(context, root));
        return root;
    }

    /// <summary>Runs the console until it is done, or stopped.</summary>
    /// <returns>See <see cref="ExitCode"/>.</returns>
    public static async Task<int> RunAsync(
        IReadOnlyList<string> arguments,
        ConsoleIo io,
        CancellationToken stop = default
    )
    {
        using var telemetry = ConsoleTelemetry.Start(io.Errors);
        await using var session = new ConsoleSession(io.Errors);
        return await new ConsoleProgram(session, io).InvokeAsync(arguments, isLine: false, stop);
    }

    private async Task<CommandOutput> OpenPromptAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        if (_isPrompting)
            return CommandOutput.Written(ExitCode.Done); // a line with only options, at the prompt
        _isPrompting = true;
        _options.Inherit(parse);
        var prompt = new CommandPrompt(
            _io,
            _options.TargetOf(parse).Name,
            (words, stop) => InvokeAsync(words, isLine: true, stop),
            new LineCompleter(_root, CommandPrompt.Words).Complete
        );
        return CommandOutput.Written(await prompt.RunAsync(cancellationToken));
    }

    private async Task<int> InvokeAsync(
        IReadOnlyList<string> arguments,
        bool isLine,
        CancellationToken cancellationToken
    )
    {
        var parse = _root.Parse(arguments is ["help", ..] ? [.. arguments.Skip(1), "--help"] : arguments, Parser);
        var command = parse.CommandResult.Command;
        if (parse.Action is ParseErrorAction)
        {
            var advice = command == _root ? "--help lists the commands." : $"'{command.Name} --help' explains the command.";
            if (arguments.Any(static word => word.Split('=')[0] == "--gateway"))
                advice = NoGateway;
            var wrong = CommandOutput.Usage([
                .. parse.Errors.Select(error => error.Message + Suggest(error.Message, command)),
                advice,
            ]);
            await wrong.WriteAsync(_io, _options.IsJson(parse));
            return wrong.ExitCode;
        }

        return await parse.InvokeAsync(
            new()
            {
                Output = _io.Output,
                Error = _io.Errors,
                EnableDefaultExceptionHandler = false,
                // A signal lets a command end properly. At the prompt it only stops the line, which the prompt handles
                // itself.
                ProcessTerminationTimeout = !isLine && command != _root ? TimeSpan.FromSeconds(5) : null,
            },
            cancellationToken
        );
    }

    /// <summary>Suggests a command or option for the word that an error quotes; empty if none is similar.</summary>
    private string Suggest(string error, Command command)
    {
        if (error.Split('\'') is not [_, var word, ..])
            return "";
        return Spelling.Question(
            word,
            word.StartsWith('-')
                ? LineCompleter.OptionsOf(_root, command).Select(static option => option.Name)
                : command.Subcommands.Select(static sub => sub.Name)
        );
    }
}
