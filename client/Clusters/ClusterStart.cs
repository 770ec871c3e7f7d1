namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>One run of 'cluster start', which starts either all requested silos or none.</summary>
internal sealed class ClusterStart(StartOptions options, ParseResult parse, ConsoleIo io)
{
    /// <summary>
    /// Appears in the log of a silo whose operator has declared the replica's journal lost. The silo runs a replica
    /// again as soon as the cluster has accepted its new voting key, so it is worth waiting for.
    /// </summary>
    private const string Renewing = "new voting key";

    private readonly SiloLauncher _launcher = new(io);

    public ClusterFolder Cluster { get; } = options.FolderOf(parse);

    /// <summary>Makes keys if there are none, and starts the silos that do not run.</summary>
    /// <param name="names">The names of the members whose silos are started. Empty for all members.</param>
    /// <returns>The silos that this run has started.</returns>
    /// <exception cref="StartFailedException">A silo did not start.</exception>
    public async Task<SiloFolder[]> RunAsync(string[] names, CancellationToken cancelled)
    {
        var launch = await options.LaunchOfAsync(parse, Cluster, io, cancelled);
        var started = await (
            Cluster.HasKeys ? ResumeAsync(names, launch, cancelled) : FoundAsync(names, launch, cancelled)
        );
        // The silos now accept requests, and may have acknowledged writes. So a later failure must not delete the new
        // cluster's files.
        await AwaitReadinessAsync(started, cancelled);
        return started;
    }

    private async Task<SiloFolder[]> ResumeAsync(string[] names, LaunchSettings launch, CancellationToken cancelled)
    {
        if (options.KeyOptionsIn(parse) is [_, ..] ignored)
            Notify(
                $"{Cluster.Root} has keys already. Ignored: {string.Join(", ", ignored)}. Name another folder for new keys."
            );
        try
        {
            return await StartAsync(names, launch, cancelled);
        }
        catch (StartFailedException failure)
        {
            throw new StartFailedException([
                .. failure.Lines,
                "No silo was started. To start only some, name each with --member.",
            ]);
        }
    }

    private async Task<SiloFolder[]> FoundAsync(string[] names, LaunchSettings launch, CancellationToken cancelled)
    {
        var (root, existed) = (Cluster.Root, Directory.Exists(Cluster.Root.FullName));
        if (existed && root.EnumerateFileSystemInfos().Any())
            throw new UsageException($"{root} has no members' folders, and is not empty. Name another folder.");
        options.MakeKeys(parse, Cluster, launch);
        try
        {
            return await StartAsync(names, launch, cancelled);
        }
        catch (Exception failure) when (failure is StartFailedException { HasEnded: true } or UsageException)
        {
            // Delete the new files, because they fix the ports and services, and would make the next attempt fail too.
            // They are kept after an interruption or a time-out, because the silos may have stored data meanwhile.
            foreach (var folder in root.GetDirectories())
                folder.Delete(recursive: true);
            foreach (var file in root.GetFiles())
                file.Delete();
            if (!existed)
                root.Delete();
            if (failure is not StartFailedException { Lines: var lines })
                throw;
            throw new StartFailedException([
                .. lines,
                $"No silo was started, and the new keys are deleted.{AdviceFor(failure.Message)}",
            ]);
        }
    }

    /// <summary>
    /// Chooses advice for a failed start. Only the silo's own messages are matched, because the wording of .NET's
    /// messages may change.
    /// </summary>
    private static string AdviceFor(string failure) =>
        failure.Contains("Another program uses", StringComparison.Ordinal)
            ? " For other ports, add: --port 7100 --http-port 5180. An address in a --setting is the same for all silos, so put that into each member's appsettings.json."
        : failure.Contains("Service ('", StringComparison.Ordinal) ? " Name the silo's services with --service."
        : "";

    private async Task<SiloFolder[]> StartAsync(string[] names, LaunchSettings launch, CancellationToken cancelled)
    {
        var configuration = Cluster.ReadConfiguration(); // first, so that a refused folder gets no lock file
        using var held = Cluster.Lock();
        var wanted = Array.FindAll(Cluster.Silos(names), silo =>
            names is not [] || ClusterFolder.ReplicaOf(silo, configuration) is not null
        );
        // Silos that are still stopping must exit before they can start again.
        await _launcher.StopAsync(Array.FindAll(wanted, static silo => silo.ReadProcessId() is null), cancelled);
        var stopped = Array.FindAll(wanted, static silo => !silo.IsRunning);
        if (stopped is [])
        {
            Notify("Nothing was started or changed, because the silos are already running.");
            return [];
        }

        await _launcher.StartAsync(
            stopped,
            launch.Command is [] ? launch.WithAssembly(await SiloBuild.StandardAsync(io, cancelled)) : launch,
            cancelled
        );
        SettingsFile.Save(Cluster.LaunchFile, launch);
        return stopped;
    }

    private async Task AwaitReadinessAsync(SiloFolder[] silos, CancellationToken cancelled)
    {
        var configuration = Cluster.ReadConfiguration();
        var running = Array.FindAll(SiloStatus.ReadAll(Cluster, configuration), static status =>
            status is { IsRunning: true, Replica: not null }
        );
        var withReplica = Array.FindAll(silos, static silo =>
            silo.ReadWhyNoReplica()?.Contains(Renewing, StringComparison.Ordinal) != false
        );
        if (running.Length >= configuration.Membership.Cluster.Quorum)
        {
            var started = running.Where(status => withReplica.Contains(status.Folder));
            if (await _launcher.WaitUntilReadyAsync([.. started], cancelled) is [_, ..] unready)
                Notify(
                    $"Not ready yet: {string.Join(", ", unready.Select(static status => status.Folder.Name))}. 'doctor' says why."
                );
        }

        foreach (var silo in silos)
        {
            if (silo.ReadWhyNoReplica() is { } reason)
                Notify($"{silo.Name}: {reason}");
        }
    }

    private void Notify(string notice)
    {
        io.ShowProgress("");
        io.Errors.WriteLine(Screen.Wrap(notice, io.ErrorColumns));
    }
}
