using System.CommandLine.Help;
using System.CommandLine.Invocation;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole;

/// <summary>The console. A command on the command line runs once. Without one there is a prompt for the same commands.</summary>
internal sealed class ConsoleProgram
{
    private const int MaxProblems = 5;

    // By default a value such as @name would be replaced by the content of that file. Here it is just a value.
    internal static readonly ParserConfiguration Parser = new() { ResponseFileTokenReplacer = null };

    private readonly ConsoleIo _io;
    private readonly GlobalOptions _options;
    private readonly ConsoleRoot _root;
    private bool _isPrompting;

    private ConsoleProgram(CommandContext context, IReadOnlyList<string>? words = null)
    {
        _io = context.Io;
        _options = context.Options;
        _root = new(context, words);
        context.WithAction(_root, OpenPromptAsync);
    }

    /// <summary>Runs the console until it is done, or stopped.</summary>
    /// <returns>See <see cref="ExitCode"/>.</returns>
    public static async Task<int> RunAsync(
        IReadOnlyList<string> arguments,
        ConsoleIo io,
        CancellationToken stop = default
    )
    {
        ConsoleSettings settings;
        try
        {
            settings = new();
            SiloHttp.Token = settings.Token;
        }
        catch (InvalidDataException wrong)
        {
            await Failures.Describe(wrong)!.WriteAsync(io, arguments.Contains("--json"));
            return ExitCode.Failure;
        }

        if (settings.Folder is not null)
            PrepareTls();
        using var telemetry = ProcessTelemetry.Start(settings.All, io.Errors, TelemetryResource.Console);
        await using var session = new ConsoleSession(io.Errors);
        // Compiling the definitions of all commands is slow. Only help, errors, completion and the prompt need them.
        var program = new ConsoleProgram(new(session, io), arguments);
        if (!program.RunsOneCommand(arguments))
            program = new(new(session, io));
        try
        {
            return await program.InvokeAsync(arguments, isLine: false, stop);
        }
        catch (IOException failure) // a command reports its own files, so this is the output, as on a full disk
        {
            await io.Errors.WriteLineAsync(
                $"The output cannot be written: {failure.Message.TrimEnd('.')}. Whatever the command has changed stays changed.",
                CancellationToken.None
            );
            return ExitCode.Failure;
        }
    }

    /// <summary>
    /// Makes .NET read the system's root certificates, which it does on Linux before its first use of any certificate,
    /// even if no root is trusted. That takes a fifth of a short command's time, unless another core does it early.
    /// </summary>
    /// <remarks>Hiding the roots with SSL_CERT_FILE would break https addresses and the export of telemetry.</remarks>
    public static void PrepareTls()
    {
        if (OperatingSystem.IsLinux())
            _ = Task.Run(UseCertificate); // a failure recurs when the command connects, and is reported then

        static void UseCertificate()
        {
            using var keys = KeyPair.Create();
            using var certificate = TlsCertificate.Create(keys);
            TlsPolicy.CreateContext(certificate);
        }
    }

    private bool RunsOneCommand(IReadOnlyList<string> arguments)
    {
        var parse = _root.Parse(arguments, Parser);
        var command = parse.CommandResult.Command;
        return command != _root && parse.Action == command.Action;
    }

    private async Task<CommandOutput> OpenPromptAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        if (_isPrompting)
            return CommandOutput.Written(ExitCode.Done); // a line with only options, at the prompt
        _isPrompting = true;
        _options.OfPrompt = parse;
        var prompt = new CommandPrompt(
            _io,
            _options.CircleOf(parse) ?? _options.TargetOf(parse).Name,
            (words, stop) => InvokeAsync(words, isLine: true, stop),
            problem => RefuseAsync(parse, [problem]),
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
        if (FindProblems(parse, arguments, isLine).Take(MaxProblems).ToArray() is [_, ..] problems)
        {
            var advice =
                command == _root ? "--help lists the commands." : $"'{command.GetPath()} --help' explains the command.";
            return await RefuseAsync(parse, [.. problems, advice]);
        }

        if (parse.Action is HelpAction && command == _root)
        {
            await CommandOutput.Done(_root.GetHelp()).WriteAsync(_io, asJson: false);
            return ExitCode.Done;
        }

        return await parse.InvokeAsync(
            new()
            {
                Output = _io.Output,
                Error = _io.Errors,
                EnableDefaultExceptionHandler = false,
                // After Ctrl-C, a single command gets 5 s to end cleanly. The prompt handles Ctrl-C itself, and cancels
                // only the current line.
                ProcessTerminationTimeout = !isLine && command != _root ? TimeSpan.FromSeconds(5) : null,
            },
            cancellationToken
        );
    }

    private IEnumerable<string> FindProblems(ParseResult parse, IReadOnlyList<string> arguments, bool isLine)
    {
        var command = parse.CommandResult.Command;
        if (parse.Action is not ParseErrorAction && parse.Action != command.Action)
            return []; // help, or completion
        // .NET has replaced the invalid bytes of the process's arguments. A script can still have this character.
        if (!isLine && arguments.FirstOrDefault(static word => word.Contains('\uFFFD')) is { } garbled)
            return [$"The argument '{garbled}' is not UTF-8."];
        string[] typing = [.. TypingErrors.Find(parse, arguments, _root)];
        return typing.Concat(
            parse
                .Errors.Where(error =>
                    error.SymbolResult is not OptionResult { Option.Name: var name }
                    || !typing.Any(problem => problem.StartsWith($"{name} (", StringComparison.Ordinal))
                )
                .Select(error =>
                    error.Message.Split('\'', 3) is [_, var word, ..] // the messages quote the wrong word
                        ? error.Message + _root.Suggest(word, command)
                        : error.Message
                )
        );
    }

    private async Task<int> RefuseAsync(ParseResult parse, string[] lines)
    {
        await CommandOutput.Error(ExitCode.Usage, "usage", lines).WriteAsync(_io, _options.IsJson(parse));
        return ExitCode.Usage;
    }
}
