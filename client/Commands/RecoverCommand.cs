using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>cluster recover: founds a new cluster with the data of a cluster that can no longer make progress.</summary>
internal static class RecoverCommand
{
    /// <summary>
    /// How far the recovered state's agreed time may be ahead of this machine's clock. A later time counts as corrupt.
    /// </summary>
    private static readonly TimeSpan MaxAhead = TimeSpan.FromMinutes(5);

    private const string ForkWarning =
        "This machine cannot tell whether the old cluster is down, or only out of its reach. If both clusters run, their data can never be merged. "
        + "So each old member must confirm that its silo stays stopped, before any founder signs.";

    public static Command Create(CommandContext context)
    {
        var command = new Command("recover", "Found a new cluster from a backup or journals. It changes neither.");
        var build = SiloProgram.AddArgument(
            command,
            "any build of the silo, if the cluster had grains",
            ArgumentArity.ZeroOrMore
        );
        var journals = command.AddOption<DirectoryInfo[]>(
            "--journal",
            "folder",
            "The journal directory of a stopped member. Give all that are left."
        );
        var backup = command.AddOption<FileInfo?>(
            "--backup",
            "file",
            $"A backup. Journals continue it. {BackupInput.Help}"
        );
        var members = command.AddOption<FileInfo[]>(
            "--member",
            "file",
            $"The {ConfigFolder.Member} of a founder of the new cluster, with new keys. Give one for each, and none for a local cluster."
        );
        var output = command.AddRequired<DirectoryInfo>(
            "--out",
            "folder",
            "The new folder for document and state. For a local cluster, its new JournalDirectory."
        );
        var skipped = command.AddOption<long[]>("--skip", "sequence", "Leave out a batch that halts replicas.");
        var until = command.AddOption<long?>("--until", "sequence", "Leave out everything after this batch.");
        var resetTime = command.AddOption<DateTimeOffset?>(
            "--reset-time",
            "time",
            "Set the agreed time back to this one, such as 2030-01-31T12:00Z."
        );
        var inheritance = new InheritanceOptions(command);
        var local = new LocalRecovery(command, context.Io);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var sources = new RecoverySources(
                parse.GetValue(backup)?.FullName,
                [.. (parse.GetValue(journals) ?? []).Select(static path => path.FullName)],
                parse.GetValue(skipped) ?? [],
                parse.GetValue(until)
            );
            if (sources is { Backup: null, Journals: [] })
                throw new UsageException("Give the data with --journal or --backup.");
            var (folder, keys) = (parse.GetRequiredValue(output), inheritance.Read(parse));
            KeyFolder.RequireEmpty(folder);
            if (parse.GetValue(members) is null or [])
            {
                if (
                    sources is not { Journals: [], Skipped: [], Until: null }
                    || keys is not { Kept: [], LeftOut: [] }
                    || parse.GetValue(build) is [_, ..]
                )
                    throw new UsageException(
                        "Give --member for each founder. A local cluster has none, and is restored from its --backup alone: without journals, batches, inherited keys or a silo's command."
                    );
                return local.Run(parse, parse.GetValue(backup)!, folder, parse.GetValue(resetTime));
            }

            if (Array.Find(local.Options, parse.Has) is { } option)
                throw new UsageException($"{option.Name} is for a local cluster, which has no --member.");
            await context.Io.ConfirmAsync(ForkWarning, cancelled);
            var founders = Array.ConvertAll(parse.GetValue(members)!, static path => MemberFile.Load(path.FullName));
            using var storage = new RecoveryStorage();
            using var progress = new OfflineProgress(context.Io.ShowProgress);
            using var silo = new SiloProgram();
            if (parse.GetValue(backup) is { } given)
                sources = sources with
                {
                    Backup = await new BackupInput(given, context.Io).ToFileAsync(silo.PathOf("piped.pbft"), cancelled),
                };
            var program = parse.GetValue(build) ?? [];
            var (old, state, report, lost, changed) = await RecoverStateAsync(
                sources,
                storage,
                silo,
                program,
                progress,
                context.Io,
                cancelled
            );
            var time = TimeOf(state, context.Io.Time.GetUtcNow(), parse.GetValue(resetTime));
            var (file, start, earlier) = Found(old, state, founders, time, keys, mayLackCalls: changed is not null);
            KeyFolder.Create(folder.FullName);
            BackupFile.Save(
                Path.Combine(folder.FullName, ConfigFolder.RecoveredState),
                file,
                progress.Watch("saving the state", start)
            );
            file.Save(Path.Combine(folder.FullName, ConfigFolder.Cluster));
            ComputedDigest.Save(file, parse.GetValue(members)!);
            report =
            [
                .. report,
                .. DescribeTime(state, time),
                .. ListOutgoing(state, lost, context.Io.Time.GetUtcNow(), folder),
                .. RevivedKeys.FindSettings(file.Founding, StateRecovery.ConfigurationAfter(state, old), old.Current),
                .. changed is null ? [] : ListRevived(start, file.Founding.Access, changed, folder),
                .. InheritanceOptions.Report(earlier, folder),
            ];
            return CommandOutput.Done(
                [
                    .. report,
                    .. KeyDescription.LinesOf(file),
                    ForkWarning,
                    $"Send {folder} to the founders. Each runs this command too, and then 'keys sign', which compares the results. The folder contains all data, so keep it confidential.",
                    $"This is a new cluster. Each client needs the signed {ConfigFolder.Cluster}, and must not repeat a call whose outcome it does not know.",
                ],
                KeyDescription.JsonOf(file),
                new
                {
                    from = old.Id,
                    state.Sequence,
                    report,
                }
            );
        });
    }

    private static async Task<Recovered> RecoverStateAsync(
        RecoverySources sources,
        RecoveryStorage storage,
        SiloProgram silo,
        string[] command,
        OfflineProgress progress,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        if (command is [])
        {
            var recovery = new StateRecovery(sources, storage, progress);
            var recovered = recovery.Run(CreateBuiltIn);
            var leftOut = recovery.FindLeftOut(recovered);
            return new(
                recovery.Cluster,
                recovered,
                [.. recovery.Report],
                OutgoingWork.FindLost(leftOut),
                RevivedKeys.FindChanged(leftOut)
            );
        }

        var result = await silo.RunAsync(command, new(sources, IsRecovery: true), io, cancelled);
        using var state = BackupFile.Open(silo.PathOf(OfflineTask.StateFile), isCertified: false);
        state.Progress = progress;
        return new(
            state.Cluster,
            state.CopyTo(storage.Create()),
            result.Report,
            result.LostRequests,
            result.LostRoleChanges
        );
    }

    /// <summary>Saves what the grains may already have sent to external systems, and returns a summary.</summary>
    internal static List<string> ListOutgoing(
        StateSnapshot state,
        JsonObject[]? lost,
        DateTimeOffset now,
        DirectoryInfo folder,
        bool isHeld = false
    )
    {
        var grains = state.Header.IndexOf(ExportedEntry.GrainsTable);
        if (grains < 0)
            return [];
        var agreed = state.Header.Timestamp.ToDateTimeOffset();
        return SaveList(folder, OutgoingWork.FileName, writer =>
            OutgoingWork.Write(state.OpenTables()[grains], lost, agreed > now ? agreed : now, writer, isHeld)
        );
    }

    internal static List<string> ListRevived(
        StateSnapshot start,
        AccessMode access,
        string[] changed,
        DirectoryInfo folder
    )
    {
        var tables = start.OpenTables();
        var grains = tables.ElementAtOrDefault(start.Header.IndexOf(ExportedEntry.GrainsTable));
        return SaveList(folder, RevivedKeys.FileName, writer =>
            RevivedKeys.Write(grains, access == AccessMode.Listed ? tables[^2] : null, changed, writer)
        );
    }

    internal static List<string> SaveList(DirectoryInfo folder, string name, Func<TextWriter, List<string>> write)
    {
        var path = Path.Combine(folder.FullName, name);
        using var file = PrivateFiles.Create(path);
        using var writer = new StreamWriter(file) { NewLine = "\n" };
        var summary = write(writer);
        writer.Flush();
        FileSync.Flush(file.SafeFileHandle, path);
        FileSync.FlushDirectory(folder.FullName);
        return summary;
    }

    internal static string[] DescribeTime(StateSnapshot state, Instant time) =>
        time == state.Header.Timestamp
            ? []
            :
            [
                $"The agreed time changes from {state.Header.Timestamp.ToDateTimeOffset():u} to {time.ToDateTimeOffset():u}.",
            ];

    private static IReplicatedService[] CreateBuiltIn(ClusterConfiguration configuration)
    {
        if (
            configuration.Program.IsEmpty
            || configuration.DescribeDifference(ClusterConfiguration.BuiltInProgram) is not null
        )
            throw new UsageException(
                "The console lacks this cluster's services. Add -- and the command that starts its silo. A repaired build will do."
            );
        var clients =
            configuration.Access == AccessMode.Listed ? new ClientRegister(configuration.PermanentClients) : null;
        IReplicatedService[] own =
        [
            .. configuration
                .Service.Split(',')
                .Select(static name =>
                    name == nameof(KeyValueStore)
                        ? new KeyValueStore()
                        : throw new UsageException($"The console has no service {name}. Add -- and the silo's command.")
                ),
        ];
        return
        [
            .. own,
            .. configuration.Options.LedgerMiB == 0
                ? []
                : new[]
                {
                    new LedgerService(
                        configuration.Options,
                        configuration.AllServices.Split(','),
                        own,
                        configuration.RoleAuthority,
                        clients
                    ),
                },
            .. clients is null ? [] : new[] { clients },
            new ConfigurationService(configuration, clients),
        ];
    }

    /// <summary>
    /// Chooses the initial agreed time of the new cluster. To reset that time, the operator gives an explicit value.
    /// This machine's clock is not used as the value, because all organisations that found the cluster must compute the
    /// same state.
    /// </summary>
    internal static Instant TimeOf(StateSnapshot state, DateTimeOffset now, DateTimeOffset? reset)
    {
        var time = reset ?? state.Header.Timestamp.ToDateTimeOffset();
        if (time > now + MaxAhead || time < DateTimeOffset.UnixEpoch)
            throw new UsageException(
                $"The agreed time would be {time:u}, and it is {now:u} here. If this clock is right, use --reset-time {now.UtcDateTime:yyyy-MM-dd'T'HH':'mm}Z"
            );
        return reset is null ? state.Header.Timestamp : new(time.ToUnixTimeMilliseconds() * 1000);
    }

    /// <summary>
    /// Creates the new cluster's founding document and initial state. That state has no client sessions and no ledger,
    /// and its client list includes the new members' silos. The keys that this list loses may be inherited.
    /// </summary>
    private static (ClusterFile File, StateSnapshot Start, EarlierKey[] Earlier) Found(
        ClusterFile old,
        StateSnapshot state,
        MemberFile[] founders,
        Instant time,
        KeyInheritance keys,
        bool mayLackCalls
    )
    {
        var last = StateRecovery.ConfigurationAfter(state, old);
        var used = old
            .Configurations.Append(last)
            .SelectMany(static configuration => configuration.Members)
            .SelectMany(static member => member.Keys)
            .ToHashSet();
        if (Array.Find(founders, founder => founder.ToMember().Keys.Any(used.Contains)) is { } stale)
            throw new UsageException(
                $"{stale.Name} has keys of the old cluster. Each founder makes new keys in new folders, also a new administrator's key."
            );
        ListedClient[] staying =
        [
            .. last.Clients.Where(client =>
                last.Find(client.Name) is null && !founders.Any(founder => founder.Name == client.Name)
            ),
        ];
        var clients = last.Access == AccessMode.Listed ? staying : null;
        var authority = last.RoleAuthority.RestrictTo([.. founders.Select(static founder => founder.Name)]);
        var sequence = state.Sequence.RoundUp(last.Options.CheckpointInterval);
        var buffer = StateRecovery.BeginNewCluster(state);
        var register = last.Access == AccessMode.Listed ? ClientRegister.Open(new(buffer.Tables[^2])) : null;
        var entries = register?.ReadAll() ?? [];
        register?.SetPermanent(
            FoundingOptions
                .Found(founders, last.Service, last.Options, clients, authority.Settings)
                .Founding.PermanentClients
        );
        var hasGrains = state.Header.IndexOf(ExportedEntry.GrainsTable) >= 0;
        var earlier = keys.Apply(hasGrains ? register : null, entries, mayLackRevocations: mayLackCalls);
        register?.State.CommitTo(buffer.Tables[^2]);

        var start = buffer.TakeSnapshot(sequence, time, Digest.Zero, last.Options.RangeBytes);
        KeyValuePair<string, string>[] more =
        [
            new(Setting.RecoveredFrom, old.Id.ToString()),
            new(Setting.RecoveredSequence, $"{sequence.Value}"),
            new(Setting.RecoveredState, start.Digest.ToHex()),
            .. authority.Settings,
            // The state may be from before the replicas had carried out the approved removals.
            .. last.Settings.Where(static setting => Setting.IsRemoval(setting.Key)),
            // The "program" settings name the build that all replicas must run. Keep them only if the cluster has just
            // the built-in services. Otherwise leave them out, so that the new cluster adopts the build that a quorum
            // of its silos runs, which may be a repaired build.
            .. last.DescribeDifference(ClusterConfiguration.BuiltInProgram) is null
                ? last.Program
                : last.Program.Clear(),
        ];
        return (FoundingOptions.Found(founders, last.Service, last.Options, clients, more), start, earlier);
    }

    private sealed record Recovered(
        ClusterFile Cluster,
        StateSnapshot State,
        string[] Report,
        JsonObject[]? LostRequests,
        string[]? LostRoleChanges
    );
}
