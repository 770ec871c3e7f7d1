using System.CommandLine;
using System.CommandLine.Invocation;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Prompt;
using OrleansPbft.ClientConsole.Verbs;

namespace OrleansPbft.ClientConsole;

/// <summary>
/// The console. A verb on the command line runs once. Without one there is a prompt for the same verbs.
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
        var context = new VerbContext(session, io);
        _options = context.Options;
        _root = CreateRoot(context);
        context.SetAction(_root, OpenPromptAsync);
    }

    /// <summary>Makes the console's command with all verbs. Without a verb it does nothing yet.</summary>
    internal static RootCommand CreateRoot(VerbContext context)
    {
        var root = new RootCommand(
            "A client of an OrleansPbft cluster. Without a verb it opens a prompt.\n\n"
                + "exit codes: 0 done, 1 failure, 2 usage, 3 not found, 4 conflict, 5 no quorum in time, 6 busy, 7 degraded"
        )
        {
            context.Options.Json,
            context.Options.Endpoint,
            context.Options.Config,
            context.Options.Key,
            context.Options.Timeout,
        };
        foreach (var verb in StoreVerbs.Create(context))
            root.Add(verb);
        root.Add(CallVerb.Create(context));
        root.Add(GrainsVerb.Create(context));
        root.Add(RolesVerb.Create(context));
        root.Add(SubmitVerb.Create(context));
        foreach (var verb in LedgerVerbs.Create(context))
            root.Add(verb);
        root.Add(StatusVerb.Create(context));
        root.Add(DoctorVerb.Create(context));
        root.Add(TraceVerb.Create(context));
        root.Add(EventsVerb.Create(context));
        root.Add(PhasesVerb.Create(context));
        root.Add(FaultVerb.Create(context));
        root.Add(BenchVerb.Create(context));
        root.Add(DemoVerb.Create(context));
        root.Add(ClusterVerb.Create(context));
        root.Add(KeysVerb.Create(context));
        root.Add(MembersVerb.Create(context));
        root.Add(ProposalsVerb.Create(context));
        root.Add(UpgradeVerb.Create(context));
        root.Add(BackupVerbs.CreateBackup(context));
        root.Add(BackupVerbs.CreateExport(context));
        root.Add(RecoverVerb.Create(context));
        root.Add(JournalVerb.Create(context));
        root.Add(CompletionVerb.Create(context, root));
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

    private async Task<VerbResult> OpenPromptAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        if (_isPrompting)
            return VerbResult.Written(ExitCode.Done); // a line with only options, at the prompt
        _isPrompting = true;
        _options.Inherit(parse);
        var prompt = new CommandPrompt(
            _io,
            _options.TargetOf(parse).Name,
            (words, stop) => InvokeAsync(words, isLine: true, stop),
            new LineCompleter(_root, CommandPrompt.Words).Complete
        );
        return VerbResult.Written(await prompt.RunAsync(cancellationToken));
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
            var advice = command == _root ? "--help lists the verbs." : $"'{command.Name} --help' explains the verb.";
            if (arguments.Any(static word => word.Split('=')[0] == "--gateway"))
                advice = NoGateway;
            var wrong = VerbResult.Usage([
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
                // A signal lets a verb end properly. At the prompt it only stops the line, which the prompt handles
                // itself.
                ProcessTerminationTimeout = !isLine && command != _root ? TimeSpan.FromSeconds(5) : null,
            },
            cancellationToken
        );
    }

    /// <summary>Suggests a verb or option for the word that an error quotes; empty if none is similar.</summary>
    private string Suggest(string error, Command verb)
    {
        if (error.Split('\'') is not [_, var word, ..])
            return "";
        return Spelling.Question(
            word,
            word.StartsWith('-')
                ? LineCompleter.OptionsOf(_root, verb).Select(static option => option.Name)
                : verb.Subcommands.Select(static sub => sub.Name)
        );
    }
}
