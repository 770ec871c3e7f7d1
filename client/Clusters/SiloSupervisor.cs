namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// The parent process of one silo, which outlives the console. It holds the folder's lock, writes the log, and stops
/// the silo on request. So nobody has to signal a recorded process id, which may belong to another process by now.
/// </summary>
/// <remarks>
/// An HTTP route that stops a silo would also exist in production. The supervisor never restarts its silo, so that
/// users can kill one and watch the cluster react.
/// </remarks>
internal static class SiloSupervisor
{
    /// <summary>The first argument that makes the console a supervisor. The folder and the silo's command follow.</summary>
    public const string Argument = "--supervise";

    /// <summary>How long a silo may take to stop before it is killed.</summary>
    public static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(40);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan OutputTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Starts a supervisor, which starts the silo.</summary>
    /// <exception cref="IOException">The supervisor cannot be started.</exception>
    public static Process Start(SiloFolder folder, LaunchSettings launch)
    {
        folder.RotateLog();
        string[] arguments =
        [
            typeof(SiloSupervisor).Assembly.Location,
            Argument,
            folder.FullName,
            .. launch.CommandFor(folder),
        ];
        return ProcessControl.StartDetached(
            new(SiloBuild.Dotnet, arguments) { WorkingDirectory = launch.WorkingDirectory }
        );
    }

    /// <summary>The supervisor's main program. It returns when the silo has ended.</summary>
    public static async Task<int> RunAsync(SiloFolder folder, string[] command)
    {
        using var signalled = new CancellationTokenSource();
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
        using var quit = PosixSignalRegistration.Create(PosixSignal.SIGQUIT, OnSignal);
        using var held = await LockAsync(folder);
        await using var file = SiloFolder.OpenShared(
            PrivateFiles.CreateIfMissing(folder.LogFile),
            FileMode.Create,
            FileAccess.Write
        );
        var log = new SiloLog(file);
        try
        {
            using var silo = ProcessControl.StartRedirected(new(command[0], command[1..]));
            await SuperviseAsync(silo, folder, log, signalled.Token);
            log.WriteLine($"{SiloFolder.EndedWith}{silo.ExitCode}");
            return ExitCode.Done;
        }
        catch (IOException failure)
        {
            log.WriteLine(failure.Message);
            return ExitCode.Failure;
        }

        void OnSignal(PosixSignalContext signal)
        {
            signal.Cancel = true;
            signalled.Cancel();
        }
    }

    private static async Task<IDisposable> LockAsync(SiloFolder folder)
    {
        // Retry, because a console briefly holds the lock when it checks whether the silo runs.
        for (var attempt = 0; attempt < 10; attempt++)
        {
            if (FileLock.TryAcquire(folder.LockFile) is { } held)
                return held;
            await Task.Delay(PollInterval);
        }

        throw new IOException($"Another process has locked {folder.LockFile}.");
    }

    private static async Task SuperviseAsync(Process silo, SiloFolder folder, SiloLog log, CancellationToken signalled)
    {
        using var reading = new CancellationTokenSource();
        var output = Task.CompletedTask;
        var exit = silo.WaitForExitAsync(CancellationToken.None);
        try
        {
            folder.WriteProcessId(silo.Id); // must precede the log line that reports a successful start
            output = Task.WhenAll(
                log.CopyAsync(silo.StandardOutput, reading.Token),
                log.CopyAsync(silo.StandardError, reading.Token)
            );
            while (!exit.IsCompleted && !signalled.IsCancellationRequested && folder.ReadProcessId() == silo.Id)
                await EndsWithinAsync(exit, PollInterval);
            // Delete only this silo's pid file. If the folder was recreated, the file may belong to another silo.
            if (folder.ReadProcessId() == silo.Id)
                FileSharing.Retry(() => File.Delete(folder.PidFile));
        }
        finally
        {
            ProcessControl.Terminate(silo);
            if (!await EndsWithinAsync(exit, StopTimeout))
            {
                log.WriteLine($"The silo did not stop within {StopTimeout.TotalSeconds} s, and is killed.");
                silo.Kill(entireProcessTree: true);
                await exit;
            }

            // Limit the wait for the end of the output, because a child process of the silo may keep the pipes open.
            if (!await EndsWithinAsync(output, OutputTimeout))
                await reading.CancelAsync();
        }
    }

    private static async Task<bool> EndsWithinAsync(Task task, TimeSpan limit)
    {
        await task.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }
}
