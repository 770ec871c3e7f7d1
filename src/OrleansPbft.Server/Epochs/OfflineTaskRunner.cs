namespace OrleansPbft.Server;

/// <summary>
/// Runs an <see cref="OfflineTask"/> and then ends the process, if the console has started this program for that
/// purpose. The task imports data, rebuilds a state from backups or journals, or checks that a new build can read a
/// state. Such tasks need the application's code. The task runs before the silo opens any port or its own storage.
/// </summary>
internal sealed class OfflineTaskRunner(AddedServices services, IServiceProvider provider) : LifecycleService
{
    public override Task StartingAsync(CancellationToken cancellationToken)
    {
        if (Environment.GetEnvironmentVariable(OfflineTask.Variable) is not { Length: > 0 } directory)
            return Task.CompletedTask;
        Run(OfflineTask.Load(directory), directory).Save(directory);
        Environment.Exit(0); // the only way to end successfully without letting the host start
        return Task.CompletedTask;
    }

    private OfflineResult Run(OfflineTask task, string directory)
    {
        try
        {
            if (task.OnlyIdentifies)
                return Identify();
            if (task.DescribesGrains)
                return new([], [], [])
                {
                    OpenApi = IGrainsModule.Deployed?.DescribeGrainsAsync(provider).GetAwaiter().GetResult(),
                };
            using var storage = new RecoveryStorage();
            var progress = new OfflineProgress(line => OfflineTask.WriteProgress(directory, line));
            if (task.Import is not null)
                return Import(task, directory, storage, progress);
            var recovery = new StateRecovery(task.Sources, storage, progress);
            var file = RequireServices(recovery.Cluster);
            var program = services.ProgramOf(services.CreateApplication(ClusterOf(file)));
            var settings = program.Identify().ToSettings();
            // The journals have the outcomes of all calls, so this need not be the build that the cluster ran.
            var state = recovery.Run(configuration => services.Create(ClusterOf(file.UpTo(configuration.Epoch))));
            if (!task.IsRecovery && program.Preview(progress.Watch("checking the state", state)) is { } preview)
                return new(settings, preview.Work, [.. preview.Losses, .. FindRefusals(file, state)])
                {
                    Removals = preview.Removals,
                    Pasts = preview.Pasts,
                };
            SaveState(directory, file, state, progress);
            return new(settings, [.. recovery.Report], [])
            {
                LostRequests = OutgoingWork.FindLost(recovery.FindLeftOut(state)),
                LostRoleChanges = RevivedKeys.FindChanged(recovery.FindLeftOut(state)),
            };
        }
        catch (Exception failure) when (failure is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            return new([], [], [failure.Message]);
        }
    }

    private OfflineResult Identify()
    {
        var selected = services.CreateNamed(provider.GetRequiredService<IOptions<PbftOptions>>().Value.Service);
        return new(services.ProgramOf(selected).Identify().ToSettings(), [], []);
    }

    private OfflineResult Import(OfflineTask task, string directory, RecoveryStorage storage, OfflineProgress progress)
    {
        var draft = RequireServices(
            ClusterFile.Load(Path.Combine(directory, ConfigFolder.Cluster), allowsUnsigned: true)
        );
        var empty = new ReplicatedState(
            draft.Current.Options,
            draft.Id,
            storage.Create(),
            ReplicatedState.DefaultCacheBytes,
            services.Create(ClusterOf(draft))
        );
        var import = new StateImport(empty, provider, share => progress.Show("importing the lines", share, total: 1))
        {
            DefaultDomain = task.DefaultDomain,
            AllowsRemovals = task.AllowsRemovals,
            PastChoices = task.PastChoices ?? [],
            NewSilos = (task.NewSilos ?? []).ToDictionary(static silo => IdOf(silo.Key), static silo => silo.Value),
            OldSilos = task.OldSilos?.Select(IdOf).ToArray(),
            Inheritance = task.Inheritance ?? KeyInheritance.Default,
        };
        var (state, report) = import.Run(task.Import!, task.AllowsDefaults);
        var file = ClusterFile.Of(
            new ClusterConfiguration(
                ConfigurationChanges.Of([
                    .. draft.Founding.Settings,
                    .. import
                        .Removals.Select(static removal => removal.Name)
                        .Concat(import.PastChoices)
                        .Select(static name =>
                            KeyValuePair.Create(Setting.Removal + name, $"for the {Setting.Imported}")
                        ),
                    new(Setting.RecoveredFrom, Setting.Imported),
                    new(Setting.RecoveredSequence, $"{state.Sequence.Value}"),
                    new(Setting.RecoveredState, state.Digest.ToHex()),
                ])
            )
        );
        SaveState(directory, file, state, progress);
        file.Save(Path.Combine(directory, ConfigFolder.Cluster));
        return new([], report, []) { EarlierKeys = import.EarlierKeys };
    }

    private ClusterFile RequireServices(ClusterFile file) =>
        file.Current.Service.Split(',').Except(services.Names).ToArray() is [_, ..] missing
            ? throw new InvalidDataException($"This program does not have the service {string.Join(" and ", missing)}.")
            : file;

    private IEnumerable<string> FindRefusals(ClusterFile file, StateSnapshot state) =>
        new ReplicatedState(
            file.Current.Options,
            file.Id,
            state.Storage,
            ReplicatedState.DefaultCacheBytes,
            services.Create(ClusterOf(file))
        ).Restore(state)
            ? []
            : [ApplicationProgram.CannotRestore];

    private static void SaveState(string directory, ClusterFile file, StateSnapshot state, OfflineProgress progress) =>
        BackupFile.Save(
            Path.Combine(directory, OfflineTask.StateFile),
            file,
            progress.Watch("saving the state", state)
        );

    private static ClientId IdOf(string key) =>
        ClientId.TryParse(key, out var id) ? id : throw new InvalidDataException($"'{key}' is not the id of a key.");

    private static EpochContext ClusterOf(ClusterFile file) =>
        EpochContext.CreateMember(file, member: "", file.Current.Options, votingKey: null, "It works offline.");
}
