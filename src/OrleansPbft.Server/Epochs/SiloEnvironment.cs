namespace OrleansPbft.Server;

/// <summary>Gives a <see cref="PbftNode"/> the disk, the network and the application of its silo.</summary>
internal sealed class SiloEnvironment : LifecycleService, INodeEnvironment, INodeProvider, IDisposable
{
    /// <summary>
    /// How long a stopping primary keeps running after it has resigned. In this time it votes in the view change, and
    /// forwards the requests of clients that do not know the new primary yet.
    /// </summary>
    private static readonly TimeSpan HandoverDelay = TimeSpan.FromMilliseconds(500);

    private readonly ReplicaFolder _folder;
    private readonly CurrentEpoch _epochs;
    private readonly HostedNode _hosted;
    private readonly AddedServices _services;
    private readonly ReplicaFactory _replicas;
    private readonly PbftOptions _options;
    private readonly IHostApplicationLifetime _lifetime;
    private readonly MemberNetwork _network;
    private readonly Func<string, IJournalStorage> _openStorage;
    private readonly SharedClusterFile? _shared;
    private SiloEpoch? _prepared; // the epoch of the most recently created replica

    public SiloEnvironment(
        ReplicaFolder folder,
        CurrentEpoch epochs,
        SiloNodes nodes,
        AddedServices services,
        ReplicaFactory replicas,
        MemberNetwork network,
        IOptions<PbftOptions> options,
        IHostApplicationLifetime lifetime,
        ILogger<SiloEnvironment> log,
        SharedClusterFile? shared = null,
        Func<string, IJournalStorage>? openStorage = null
    )
    {
        _folder = folder;
        _epochs = epochs;
        _services = services;
        _replicas = replicas;
        _network = network;
        _options = options.Value;
        _lifetime = lifetime;
        _shared = shared;
        _openStorage = openStorage ?? (static path => new DirectoryStorage(path));
        Log = log;
        _hosted = new(() => ReplicaPlacement.OwnKeyIn(epochs.Cluster), wake => Node = new(this, nodes.Clock, wake));
        nodes.Add(_hosted);
        shared?.Epochs = Epochs;
    }

    public PbftNode Node { get; private set; } = null!; // set in the constructor

    public EpochManager Epochs => Node.Epochs!;

    public IMemberFolder Folder => _folder;

    public IMemberNetwork Network => _network;

    public ILogger Log { get; }

    public IReadOnlyDictionary<string, string> Program => field ??= Application.Identify().ToSettings();

    public ProtocolOptions Options => _options.Protocol;

    public JournalOptions JournalOptions { get; } = new();

    public string DeclareLostCommand =>
        ConfigFolder.KeepsKeysOnServer(_folder.Path)
            ? $"run 'pbft keys journal {ShellWord.OfPath(_options.JournalDirectory)} --folder {ShellWord.OfPath(_folder.Path)}' here, and give its line to 'members declare-lost --new-key'"
            : _network.DeclareLostCommand
                + (
                    _options.JournalDirectory == _folder.PathOf(ConfigFolder.Journals)
                        ? ""
                        : $" --journal {ShellWord.OfPath(_options.JournalDirectory)}"
                );

    /// <summary>The application code of this process.</summary>
    private ApplicationProgram Application =>
        field ??= _services.ProgramOf(_services.CreateApplication(_epochs.Cluster));

    public override Task StartingAsync(CancellationToken cancellationToken)
    {
        try
        {
            JournalAccessException.Guard(_options.JournalDirectory, () =>
                Epochs.Start(_shared is null ? null : _shared.Exchange)
            );
        }
        catch (InvalidDataException other)
        {
            throw new JournalMismatchException(
                $"{_options.JournalDirectory} does not fit the cluster file in the silo's folder. {other.Message}"
            );
        }

        // A shared cluster file is used only if the silos connect over TLS. The other silos would then refuse the key
        // of a silo that is not a member yet, and Orleans would abort this process.
        if (
            _shared is not null
            && Epochs.Standing == MemberStanding.Joining
            && Epochs.Newest.Current.Find(_folder.Member) is null
        )
            throw new CannotJoinException(
                $"{_folder.Member} is not a member yet. In an Orleans cluster, start this silo after the proposal that adds it has taken effect."
            );
        ViewChangeRehearsal.Run();
        return Task.CompletedTask;
    }

    public override Task StartedAsync(CancellationToken cancellationToken)
    {
        Node.FollowEpochs();
        return Task.CompletedTask;
    }

    /// <summary>Makes a primary resign before it stops, so that its peers need not wait to detect its absence.</summary>
    public override async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (Node.Replica is { } replica && replica.Monitor.Primary == replica.Id)
        {
            replica.Resign();
            await Task.Delay(HandoverDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Node.StopFollowingEpochs();
    }

    public Task DrainAsync(CancellationToken cancellationToken) => _network.DrainAsync(cancellationToken);

    public void Dispose() => _hosted.Dispose();

    public MemberDirectory OpenDirectory()
    {
        try
        {
            var storage = _openStorage(_options.JournalDirectory);
            return MemberDirectory.Open(storage, _folder.Member, _folder.File, JournalOptions, LoadRecoveredState);
        }
        catch (JournalLostException lost)
        {
            throw new JournalLostException(
                $"{lost.Message} There are two remedies:\n"
                    + "  * Bring the journal back: mount its volume, or correct Pbft:JournalDirectory. Never use a copy.\n"
                    + $"  * If it is gone for good, declare it lost. That needs your administrator's key and a quorum of the others: {DeclareLostCommand}"
            );
        }
    }

    public EpochContext CreateCluster(
        ClusterFile file,
        KeyPair? votingKey,
        string? inactive,
        ClusterConfiguration? proposed
    ) => EpochContext.CreateMember(file, _folder.Member, Options, votingKey, inactive, proposed);

    public ReplicaHost CreateReplica(EpochContext cluster, RecoveredJournal? journal)
    {
        _prepared = _epochs.Prepare(cluster);
        return _prepared.Replica = _replicas.Create(
            _prepared,
            cluster.Hosted[0],
            _services.Create(cluster),
            journal,
            _hosted.Wake
        );
    }

    public void TryConnections(EpochContext cluster, ReplicaHost replica, KeyPair identity) =>
        _network.TryConnections(cluster, replica, identity.Certificate);

    public void Enter(EpochContext cluster, ReplicaHost? replica)
    {
        _network.Enter(cluster, replica);
        _epochs.Set(replica is null ? _epochs.Prepare(cluster) : _prepared!);
    }

    /// <remarks>
    /// Before an upgrade, the members check that the new build can read the state. Data that was stored after that
    /// check may still be unreadable. Such data is only logged, because refusing the build now would halt the cluster.
    /// </remarks>
    public Task<bool> CheckUpgradeAsync(long epoch, StateLease lease) =>
        Task.Run(() => // in the background, because the check reads the whole state
        {
            using var held = lease;
            try
            {
                var losses = Application.FindLosses(lease.State);
                foreach (var loss in losses)
                    Log.UpgradeCannotRead(epoch, loss);
                return losses is [];
            }
            catch (Exception failure) // for example, the state was closed because the epoch or silo ended
            {
                Log.UpgradeNotChecked(failure.Message);
                return false;
            }
        });

    public void StopForUpgrade() => Stop(SiloExitCode.Upgrade);

    public void OnSafeToStop()
    {
        // This member was removed, so the other silos now refuse its TLS key. This silo must leave the Orleans cluster,
        // because no silo can join unless it can reach all active silos.
        if (_shared is not null)
            Stop(SiloExitCode.Done);
    }

    public void OnFailed(Exception failure)
    {
        if (_lifetime.ApplicationStopping.IsCancellationRequested)
            return; // the node's calls are expected to fail during shutdown
        Log.MemberFailed(failure);
        Stop(SiloExitCode.Failure);
    }

    /// <summary>
    /// Stops the application from the thread pool, because the host's shutdown callbacks may wait for the node's
    /// thread.
    /// </summary>
    private void Stop(int exitCode)
    {
        Environment.ExitCode = exitCode;
        _ = Task.Run(_lifetime.StopApplication);
    }

    /// <summary>
    /// Loads the initial state of a cluster that was founded from a backup, old journals or an import; null for any
    /// other cluster, and after the first epoch.
    /// </summary>
    private StateSnapshot? LoadRecoveredState(IStateStorage storage)
    {
        if (_folder.File.Current.Epoch > 0 || _folder.File.Start == default)
            return null;
        var path = Path.Combine(_options.JournalDirectory, ConfigFolder.RecoveredState);
        if (!File.Exists(path))
            throw new JournalMismatchException(
                $"This cluster was recovered or imported, and begins with the state in {ConfigFolder.RecoveredState}. Copy that file into {_options.JournalDirectory}."
            );
        try
        {
            using var backup = BackupFile.Open(path, isCertified: false);
            var state =
                backup.Id == _folder.File.Start
                    ? backup.CopyTo(storage)
                    : throw new InvalidDataException(
                        "The file does not contain the state that the founding document names."
                    );
            return Application.FindLosses(state) is [_, ..] losses
                ? throw new JournalMismatchException(
                    $"This build would lose some of the recovered state:{string.Concat(losses.Select(static loss => $"\n  * {loss}"))}"
                )
                : state;
        }
        catch (InvalidDataException damaged)
        {
            throw new JournalMismatchException($"{path} cannot be used. {damaged.Message} Get it again.");
        }
    }
}
