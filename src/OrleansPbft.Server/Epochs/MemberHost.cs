using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>Gives a member's node the disk, the network and the application of its silo.</summary>
internal sealed class MemberHost : LifecycleService, IMemberHost
{
    private readonly ReplicaFolder _folder;
    private readonly CurrentEpoch _epochs;
    private readonly SiloNodes _nodes;
    private readonly AddedServices _services;
    private readonly IServiceProvider _provider;
    private readonly PbftOptions _options;
    private readonly IHostApplicationLifetime _lifetime;
    private readonly ReplicaLinks? _links;
    private readonly SharedClusterFile? _shared;
    private SiloEpoch? _prepared; // of the replica that was made last

    public MemberHost(
        ReplicaFolder folder,
        CurrentEpoch epochs,
        SiloNodes nodes,
        AddedServices services,
        IServiceProvider provider,
        IOptions<PbftOptions> options,
        IHostApplicationLifetime lifetime,
        ILogger<MemberHost> log
    )
    {
        (_folder, _epochs, _nodes, _services, _provider) = (folder, epochs, nodes, services, provider);
        (_options, _lifetime, Log) = (options.Value, lifetime, log);
        (_links, _shared) = (provider.GetService<ReplicaLinks>(), provider.GetService<SharedClusterFile>());
        Network = ActivatorUtilities.CreateInstance<MemberNetwork>(provider);
        Node = nodes.CreateMember(this);
    }

    public PbftNode Node { get; }

    public EpochManager Epochs => Node.Epochs!;

    public IMemberFolder Folder => _folder;

    public IMemberNetwork Network { get; }

    public ILogger Log { get; }

    public IReadOnlyDictionary<string, string> Program => field ??= Application.Identify().ToSettings();

    public ProtocolOptions Options => _options.Protocol;

    public JournalOptions JournalOptions { get; } = new();

    public string DeclareLostCommand =>
        (
            _links is null
                ? $"{LaunchCommands.Console} --endpoint ANOTHER-SILO members declare-lost --folder {_folder.Path}"
                : $"{LaunchCommands.Console} --config {_folder.Path} members declare-lost"
        )
        + (
            _options.JournalDirectory == _folder.PathOf(ConfigFolder.Journals)
                ? ""
                : $" --journal {_options.JournalDirectory}"
        );

    /// <summary>The application code of this process.</summary>
    private ApplicationProgram Application =>
        field ??= new(_provider, _services.CreateApplication(_epochs.Cluster, _provider));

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

        // The other silos would refuse its key, and Orleans would abort the process.
        if (
            _shared is not null
            && Epochs.Standing == MemberStanding.Joining
            && Epochs.Newest.Current.Find(_folder.Member) is null
        )
            throw new CannotJoinException(
                $"{_folder.Member} is no member yet. In an Orleans cluster, start this silo after the proposal that adds it has taken effect."
            );
        return Task.CompletedTask;
    }

    public override Task StartedAsync(CancellationToken cancellationToken)
    {
        Node.FollowEpochs();
        return Task.CompletedTask;
    }

    public override Task StoppingAsync(CancellationToken cancellationToken)
    {
        Node.StopFollowingEpochs();
        return Task.CompletedTask;
    }

    public MemberDirectory OpenDirectory()
    {
        try
        {
            var storage = _provider.GetService<Func<string, IJournalStorage>>()?.Invoke(_options.JournalDirectory)
                ?? new DirectoryStorage(_options.JournalDirectory);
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

    public PbftCluster CreateCluster(
        ClusterFile file,
        KeyPair? votingKey,
        string? inactive,
        ClusterConfiguration? proposed
    ) =>
        PbftCluster.CreateMember(
            file,
            _folder.Member,
            Options,
            isOneOrleansCluster: _links is null,
            votingKey,
            inactive,
            proposed
        );

    public ReplicaHost CreateReplica(PbftCluster cluster, RecoveredJournal? journal) =>
        _nodes.CreateReplica(
            _prepared = new(cluster, _provider),
            cluster.Hosted[0],
            _services.Create(cluster, _provider),
            journal
        );

    public void TryConnections(PbftCluster cluster, ReplicaHost replica, KeyPair identity)
    {
        using var certificate = TlsCertificate.Create(identity);
        CreateLinks(cluster, replica, certificate);
    }

    public void Enter(PbftCluster cluster, ReplicaHost? replica)
    {
        if (replica is null)
            _links?.Disconnect();
        else
            _links?.Connect(CreateLinks(cluster, replica, _folder.Certificate)!);
        _epochs.Set(replica is null ? new(cluster, _provider) : _prepared!);
    }

    /// <remarks>
    /// It reports values that were stored after the members had checked the program. Refusing the program now would
    /// halt the cluster.
    /// </remarks>
    public void CheckUpgrade(long epoch, StateLease lease) =>
        _ = Task.Run(() => // it reads the whole state
        {
            using var held = lease;
            try
            {
                foreach (var loss in Application.FindLosses(lease.State))
                    Log.UpgradeCannotRead(epoch, loss);
            }
            catch (Exception failure) // its lease ends when the epoch ends, or the silo stops
            {
                Log.UpgradeNotChecked(failure.Message);
            }
        });

    public void StopForUpgrade() => Stop(SiloExitCode.Upgrade);

    public void OnSafeToStop()
    {
        // The others refuse its key now, and no silo can join an Orleans cluster without reaching all that are in it.
        if (_shared is not null)
            Stop(SiloExitCode.Done);
    }

    public void OnFailed(Exception failure)
    {
        if (_lifetime.ApplicationStopping.IsCancellationRequested)
            return; // its calls end with the silo
        Log.MemberFailed(failure);
        Stop(SiloExitCode.Failure);
    }

    /// <summary>Not on the node's thread, which the callbacks of the host may wait for.</summary>
    private void Stop(int exitCode)
    {
        Environment.ExitCode = exitCode;
        _ = Task.Run(_lifetime.StopApplication);
    }

    private ReplicaLinks.OfEpoch? CreateLinks(PbftCluster cluster, ReplicaHost replica, X509Certificate2 certificate) =>
        _links?.Create(
            new(
                replica.Id,
                cluster.Membership,
                [.. cluster.Configuration!.Members.Select(static one => one.Address)],
                certificate,
                cluster.Verifier.Limits
            ),
            new PeerInbox(replica, _nodes.Poller)
        );

    /// <summary>Loads the state with which a recovered cluster begins; null for any other cluster or epoch.</summary>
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
                    : throw new InvalidDataException("It is not the state that the founding document names.");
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
