using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Backups;

/// <summary>
/// Runs a silo's executable so that it performs an <see cref="OfflineTask"/>, such as checking a backup file, instead
/// of starting a silo. The task's files are kept in a private temporary directory.
/// </summary>
internal sealed class SiloProgram : IDisposable
{
    public static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(250);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pbft-");

    /// <summary>Adds the argument that takes the program's command line.</summary>
    public static Argument<string[]> AddArgument(Command command, string program, ArgumentArity arity)
    {
        var description = $"After --, the command that starts {program}, such as: dotnet out/Bank.Silo.dll";
        var argument = command.AddArgument<string[]>("command", description);
        argument.Arity = arity;
        return argument;
    }

    public string PathOf(string name) => Path.Combine(_directory.FullName, name);

    /// <summary>Runs the program until it exits, and reads the result that it has written.</summary>
    /// <exception cref="OfflineTaskException">The program cannot do the task. The message has the reasons.</exception>
    /// <exception cref="IOException">The program does not start, or exits without a result.</exception>
    public async Task<OfflineResult> RunAsync(
        string[] command,
        OfflineTask task,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        var running = ProcessControl.RunAsync(Prepare(command, task, io), cancelled);
        while (await Task.WhenAny(running, Task.Delay(ProgressInterval, io.Time, CancellationToken.None)) != running)
        {
            if (OfflineTask.ReadProgress(_directory.FullName) is { Length: > 0 } line)
                io.ShowProgress(line);
        }

        var (exitCode, output, errors) = await running;
        io.ShowProgress("");
        return OfflineResult.Load(_directory.FullName) switch
        {
            null => throw new IOException(
                $"'{string.Join(' ', command)}' ended with exit code {exitCode} and without an answer. Either it is not a silo's program, or it has crashed. "
                    + (
                        task.IsRecovery
                            ? "If a batch halts the replicas, add --skip and the sequence number from their logs. "
                            : ""
                    )
                    + $"Its output: {(output + errors).Trim().ReplaceLineEndings(" ")}"
            ),
            { Problems: [_, ..] problems } => throw new OfflineTaskException(
                (
                    task.IsRecovery || task.Import is not null || task.DescribesGrains
                        ? ""
                        : "This build cannot use the data. "
                ) + string.Join(' ', problems)
            ),
            var result => result,
        };
    }

    /// <summary>Runs a rehearsal until the caller cancels, and passes the program's output on to standard error.</summary>
    /// <param name="announce">Gets the address of the rehearsal, once that serves.</param>
    /// <exception cref="OfflineTaskException">The program cannot use the data, or ends by itself.</exception>
    public async Task ServeAsync(
        string[] command,
        OfflineTask task,
        ConsoleIo io,
        Func<string, Task> announce,
        CancellationToken cancelled
    )
    {
        var start = Prepare(command, task, io);
        start.Environment["OTEL_SDK_DISABLED"] = "true"; // grains inject the application's loggers
        using var silo = ProcessControl.StartRedirected(start);
        var ended = RelayOutputAsync(silo, io, cancelled);
        try
        {
            while (!ended.IsCompleted && OfflineResult.Load(_directory.FullName) is null)
                await Task.WhenAny(ended, Task.Delay(ProgressInterval, io.Time, CancellationToken.None));
            io.ShowProgress("");
            var result = OfflineResult.Load(_directory.FullName);
            if (result is { Problems: [_, ..] problems })
                throw new OfflineTaskException($"This silo cannot run the backup. {string.Join(' ', problems)}");
            if (result?.Endpoint is not { } endpoint)
            {
                await ended;
                throw new OfflineTaskException(
                    $"'{string.Join(' ', command)}' ended with exit code {silo.ExitCode} before it served. It must be a silo of this release."
                );
            }

            await announce(endpoint);
            await ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!cancelled.IsCancellationRequested && silo.ExitCode != 0) // Ctrl-C may reach the silo first
                throw new OfflineTaskException($"The rehearsal's silo has ended with exit code {silo.ExitCode}.");
        }
        finally
        {
            silo.Kill(entireProcessTree: true);
            await silo.WaitForExitAsync(CancellationToken.None);
        }
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static async Task RelayOutputAsync(Process silo, ConsoleIo io, CancellationToken cancelled)
    {
        await foreach (var line in silo.ReadAllLinesAsync(cancelled))
            await io.Errors.WriteLineAsync(line.Content, CancellationToken.None);
        await silo.WaitForExitAsync(cancelled);
    }

    private ProcessStartInfo Prepare(string[] command, OfflineTask task, ConsoleIo io)
    {
        task.Save(_directory.FullName);
        io.ShowProgress($"running {command[0]} ...");
        ProcessStartInfo start = new(command[0], command[1..])
        {
            Environment = { [OfflineTask.Variable] = _directory.FullName },
        };
        if (OperatingSystem.IsLinux() || OperatingSystem.IsWindows())
            start.KillOnParentExit = true; // so that a killed console leaves no recovery running
        return start;
    }
}
