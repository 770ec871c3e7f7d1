using OrleansPbft.ClientConsole.Backups;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains circle: founds, renews and hosts a circle (docs/guides/private-grains.md).</summary>
internal static class CircleCommand
{
    public static Command Create(CommandContext context) =>
        new("circle", "Found, renew and host a circle of private grains.")
        {
            CreateKeys(context),
            CreateCharter(context),
            CreateHost(context),
            CreateAcceptRollback(context),
        };

    private static Command CreateKeys(CommandContext context)
    {
        var command = new Command("keys", "Create the keys of a party or guest, and its public card.");
        var name = command.AddRequired<string>("--name", "name", "Your organisation's name in the circle.");
        var isNew = command.AddFlag("--new", "Add new keys for a renewal, and keep the old ones.");
        return WithProgram(context, command, (parse, folder) =>
            new CircleTask.Keys(folder, parse.GetRequiredValue(name), parse.GetValue(isNew))
        );
    }

    private static Command CreateCharter(CommandContext context)
    {
        var command = new Command("charter", "Draft a circle's charter, for all participants.");
        var parties = command.AddRequired<string[]>("--party", "card=roles", "Such as beta.card.json=billing,admin.");
        var guests = command.AddOption<string[]>("--guest", "card=roles", "The same for a guest.");
        var needed = command.AddOption<int?>("--needed", "number", "How many parties confirm a call. By default all.");
        var renews = command.AddOption<string?>("--renew", "file", "The charter in force, which this one replaces.");
        var removals = command.AddOption<string[]>("--allow-removal", "name", "Data that the new code may delete.");
        var extraRoles = command.AddOption<string[]>("--extra-role", "name", "A role that only IsInRole checks.");
        var output = command.AddOption("--out", "file", "The new file.", "charter.json");
        return WithProgram(context, command, (parse, folder) =>
            parse.Has(removals) && !parse.Has(renews)
                ? throw new UsageException("A new circle has no data, so --allow-removal needs --renew.")
                : new CircleTask.Draft(
                    folder,
                    [.. Invite(parse.GetValue(parties), isGuest: false), .. Invite(parse.GetValue(guests), true)],
                    parse.GetValue(needed),
                    FullPath(parse.GetValue(renews)),
                    parse.GetValue(removals) ?? [],
                    Path.GetFullPath(parse.GetRequiredValue(output)),
                    parse.GetValue(extraRoles)
                )
        );
    }

    private static Command CreateHost(CommandContext context)
    {
        var command = new Command("host", "Run the host of a party or guest, until Ctrl-C.");
        var charter = command.AddOption<string?>("--charter", "file", "Accept this charter first.");
        var fingerprint = command.AddOption<string?>(
            "--fingerprint",
            "text",
            "The one that all parties have compared."
        );
        return WithProgram(context, command, (parse, folder) =>
        {
            if (parse.Has(fingerprint) && !parse.Has(charter))
                throw new UsageException("--fingerprint needs --charter.");
            var cluster = context.Options.TargetOf(parse).Options;
            return new CircleTask.Host(
                folder,
                FullPath(parse.GetValue(charter)),
                parse.GetValue(fingerprint),
                [.. cluster.Endpoints],
                FullPath(cluster.Folder),
                FullPath(cluster.KeyFile),
                cluster.Token,
                context.Options.TimeoutOf(parse)
            );
        });
    }

    private static Command CreateAcceptRollback(CommandContext context)
    {
        var command = new Command(
            "accept-rollback",
            "Let a running host continue although the cluster has lost calls."
        );
        var folder = AddFolder(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            using var host = await CircleHostClient.ConnectAsync(parse.GetRequiredValue(folder), cancelled);
            var copy = await host.AcceptRollbackAsync(cancelled);
            return CommandOutput.Done(
                [$"The host restores the circle from the cluster. Its copy with the lost calls is in {copy}."],
                new { copy }
            );
        });
    }

    private static Argument<string> AddFolder(Command command) =>
        command.AddArgument<string>("folder", "Your private folder for this circle.");

    // The program may start in another directory, as with 'dotnet run'.
    private static string? FullPath(string? path) => path is null ? null : Path.GetFullPath(path);

    private static IEnumerable<CircleTask.Invitation> Invite(string[]? cards, bool isGuest) =>
        from card in cards ?? []
        let end = card.LastIndexOf('=') is >= 0 and var sign ? sign : card.Length
        let roles = card[end..].TrimStart('=').Split(',', StringSplitOptions.RemoveEmptyEntries)
        select new CircleTask.Invitation(Path.GetFullPath(card[..end]), roles, isGuest);

    private static Command WithProgram(
        CommandContext context,
        Command command,
        Func<ParseResult, string, CircleTask> create
    )
    {
        var folder = AddFolder(command);
        var program = SiloProgram.AddArgument(command, "your application", ArgumentArity.OneOrMore);
        return context.WithAction(command, (parse, cancelled) =>
            RunAsync(
                parse.GetRequiredValue(program),
                create(parse, Path.GetFullPath(parse.GetRequiredValue(folder))),
                context.Io,
                cancelled
            )
        );
    }

    /// <summary>Runs the program until it ends, and passes its log on to standard error.</summary>
    private static async Task<CommandOutput> RunAsync(
        string[] command,
        CircleTask task,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        ProcessStartInfo start = new(command[0], command[1..])
        {
            Environment = { [CircleTask.Variable] = JsonSerializer.Serialize(task) },
        };
        if (OperatingSystem.IsLinux() || OperatingSystem.IsWindows())
            start.KillOnParentExit = true;
        using var program = ProcessControl.StartRedirected(start);
        await using var stop = cancelled.Register(() => ProcessControl.Terminate(program));
        CircleTaskResult? result = null;
        await foreach (var line in program.ReadAllLinesAsync(CancellationToken.None))
        {
            if (CircleTaskResult.TryParse(line.Content) is { } answer)
                result = answer;
            else
                await io.Errors.WriteLineAsync(line.Content, CancellationToken.None);
        }

        await program.WaitForExitAsync(CancellationToken.None);
        return result switch
        {
            null when program.ExitCode is < 0 or > 128 => throw new IOException(
                $"The host was killed or has crashed, with exit code {program.ExitCode}. It is safe to start it again."
            ),
            null => throw new IOException(
                $"'{string.Join(' ', command)}' ended with exit code {program.ExitCode} and without an answer. Unless it has crashed, it is not a host. It must begin with 'if (await CircleHost.RunIfAskedAsync(args)) return;', from the package OrleansPbft.Circles."
            ),
            { Fields: null } => CommandOutput.Error(ExitCode.Failure, "refused", result.Lines),
            _ => CommandOutput.Done(result.Lines, result.Fields),
        };
    }
}
