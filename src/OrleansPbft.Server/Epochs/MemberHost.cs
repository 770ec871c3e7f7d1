using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Options;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>Runs one member's replica, epoch after epoch (ADR 0049).</summary>
/// <remarks>
/// Each epoch has a new replica and a new journal. When the replica has certified the end of its epoch, or a peer
/// proves it, this stops the replica, lets the <see cref="MemberDirectory"/> advance, and starts from there as after a
/// restart.
/// </remarks>
internal sealed class MemberHost(
    ReplicaFolder folder,
    CurrentEpoch epochs,
    MachineHosts machines,
    ReplicaJournals journals,
    AddedServices services,
    IServiceProvider provider,
    IOptions<PbftOptions> options,
    IHostApplicationLifetime lifetime,
    TimeProvider time,
    ILogger<MemberHost> log
) : LifecycleService, IDisposable
{
    /// <summary>How often it polls for work that does not wake it.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long it waits after its disk has failed, and before it ends for an upgrade. Peers may need its certificate.
    /// </summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly ReplicaLinks? _links = provider.GetService<ReplicaLinks>();
    private readonly SharedClusterFile? _shared = provider.GetService<SharedClusterFile>();
    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _wake = new(0);
    private readonly Lock _gate = new(); // guards the directory's files, and the writing of _newest
    private MemberDirectory? _directory;
    private volatile ClusterFile _newest = folder.File;
    private KeyPair? _votingKey; // while the replica runs
    private Task _running = Task.CompletedTask;
    private bool _hasOldJournals;
    private bool _isUpgradeUnchecked;
    private (long Epoch, int Working) _reportedWait;

    /// <summary>The application code of this process.</summary>
    public ApplicationProgram Program => field ??= new(provider, services.CreateApplication(epochs.Cluster, provider));

    /// <summary>The settings that name <see cref="Program"/>.</summary>
    public IReadOnlyDictionary<string, string> OwnProgram => field ??= Program.Identify().ToSettings();

    /// <summary>The digest of <see cref="OwnProgram"/>, in hexadecimal digits.</summary>
    public string ProgramDigest => field ??= ConfigurationChanges.Of(OwnProgram).Digest.ToHex();

    private MemberStanding? Standing => epochs.Value.Standing;

    /// <summary>The cluster as far as this silo has heard of it. It may not have entered that epoch yet.</summary>
    public ClusterFile Newest => _newest;

    public override Task StartingAsync(CancellationToken cancellationToken)
    {
        journals.Guard(Open);
        UpdateFolder();
        // The other silos would refuse its key, and Orleans would abort the process.
        if (_shared is not null && Standing == MemberStanding.Joining && _newest.Current.Find(folder.Member) is null)
            throw new CannotJoinException(
                $"{folder.Member} is no member yet. In an Orleans cluster, start this silo after the proposal that adds it has taken effect."
            );
        return Task.CompletedTask;
    }

    public override Task StartedAsync(CancellationToken cancellationToken)
    {
        _running = Task.Run(RunAsync, CancellationToken.None);
        return Task.CompletedTask;
    }

    public override async Task StoppingAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync();
        await _running.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Takes a verified cluster file that may know later epochs.</summary>
    /// <exception cref="InvalidDataException">It is of another history.</exception>
    public void Learn(ClusterFile file)
    {
        lock (_gate)
        {
            if (_newest.Newest(file) == _newest)
                return;
            _newest = file;
        }

        _wake.Release();
    }

    /// <summary>
    /// Makes the key that is to follow the voting key, unless it is there. Null if this silo has another voting key.
    /// </summary>
    /// <param name="replaced">The fingerprint of the voting key.</param>
    public ProvenKey? PrepareVotingKey(string replaced)
    {
        lock (_gate)
        {
            if (
                _directory!.Standing != MemberStanding.Voting
                || _directory.Cluster.Current.Find(folder.Member)!.VotingKey.Fingerprint != replaced
            )
                return null;
            using var key = _directory.PrepareNextKey();
            return ProvenKey.Of(folder.Member, key);
        }
    }

    /// <summary>
    /// Builds all that this silo would run in a proposed epoch, as a handover does, and starts none of it.
    /// </summary>
    /// <returns>Why that fails; null if it works.</returns>
    public string? TryBuild(ClusterConfiguration next, KeyPair identity)
    {
        if (FindProblemWithOptions(next) is { } problem)
            return problem;
        try
        {
            using var votingKey = KeyPair.Create();
            using var certificate = TlsCertificate.Create(identity);
            var epoch = new SiloEpoch(CreateCluster(epochs.Cluster.File!, votingKey, inactive: null, next), provider);
            var created = machines.CreateTrial(epoch, services.Create(epoch.Cluster, provider));
            using (created.Sessions)
                CreateLinks(epoch, created, certificate);
            return null;
        }
        catch (Exception failure) // whatever it is, it would stop this silo in that epoch
        {
            return $"It cannot build what that epoch needs: {failure.GetType().Name}: {failure.Message}";
        }
    }

    /// <summary>
    /// Counts the replicas that say that they work in an epoch, or a later one, and have its first state.
    /// </summary>
    /// <remarks>One that changes its view counts too. It may need this silo's vote to finish that.</remarks>
    public async Task<int> CountWorkingAsync(ClusterFile file, CancellationToken cancellationToken)
    {
        StatusDocument status;
        try
        {
            status = _links is null
                ? await ActivatorUtilities.CreateInstance<ClusterStatus>(provider).ReadAsync(cancellationToken)
                : await FederationStatus.FetchAsync(file.Current, folder.Identity, cancellationToken);
        }
        catch (PbftConnectionException)
        {
            return 0; // none answers
        }

        return status.Replicas.Count(one =>
            one.Epoch >= file.Current.Epoch
            && one.LastExecuted >= file.Start.Sequence.Value
            && one.State is nameof(ReplicaCondition.Normal) or nameof(ReplicaCondition.ViewChanging)
        );
    }

    public void Dispose()
    {
        _directory?.Dispose();
        _votingKey?.Dispose();
        _wake.Dispose();
        _stopping.Dispose();
    }

    private void Open()
    {
        lock (_gate)
        {
            _directory?.Dispose();
            try
            {
                _directory = MemberDirectory.Open(
                    new DirectoryStorage(options.Value.JournalDirectory),
                    folder.Member,
                    folder.File,
                    new(),
                    LoadRecoveredState
                );
            }
            catch (JournalLostException lost)
            {
                throw new JournalLostException(
                    $"{lost.Message} There are two remedies:\n"
                        + "  * Bring the journal back: mount its volume, or correct Pbft:JournalDirectory. Never use a copy.\n"
                        + $"  * If it is gone for good, declare it lost. That needs your administrator's key and a quorum of the others: {DeclareLost}"
                );
            }

            _newest = _directory.Cluster.Newest(_newest);
            _newest = _shared?.Exchange(_newest) ?? _newest;
        }

        Start();
    }

    /// <summary>The command that gives this member a new journal directory.</summary>
    private string DeclareLost =>
        (
            _links is null
                ? $"{LaunchCommands.Console} --endpoint ANOTHER-SILO members declare-lost --folder {folder.Path}"
                : $"{LaunchCommands.Console} --config {folder.Path} members declare-lost"
        )
        + (
            options.Value.JournalDirectory == folder.PathOf(ConfigFolder.Journals)
                ? ""
                : $" --journal {options.Value.JournalDirectory}"
        );

    /// <summary>Starts the replica of the directory's epoch, or says why there is none.</summary>
    private void Start()
    {
        var (file, directory) = (_directory!.Cluster, _directory);
        folder.UseIdentityOf(_newest.Current);
        if (folder.RetiredIdentityProblem is { } unerased)
            log.RetiredIdentityNotErased(folder.Path, unerased);
        var inactive = FindObstacle(directory.Standing, file.Current);
        _votingKey = inactive is null ? directory.LoadVotingKey() : null;
        var cluster = CreateCluster(file, _votingKey, inactive);
        var epoch = new SiloEpoch(cluster, provider) { Standing = directory.Standing };
        if (inactive is null)
        {
            journals.Open(cluster, directory);
            var created = machines.Create(epoch, services.Create(cluster, provider), onEnded: () => _wake.Release());
            _links?.Connect(CreateLinks(epoch, created, folder.Certificate)!);
            epochs.Set(epoch);
            machines.Run(cluster, created);
            log.EpochEntered(file.Current.Epoch, cluster.Hosted[0], cluster.Options.Cluster, file.Start.Sequence);
        }
        else
        {
            _links?.Disconnect();
            epochs.Set(epoch);
            log.NoReplica(
                Standing is MemberStanding.Voting or MemberStanding.Superseded ? LogLevel.Error : LogLevel.Warning,
                file.Current.Epoch,
                inactive
            );
        }

        _hasOldJournals = true;
        _isUpgradeUnchecked =
            file.Configurations is [.., { Program.IsEmpty: false } last, var current]
            && last.DescribeDifference(current.Program) is not null;
    }

    private PbftCluster CreateCluster(
        ClusterFile file,
        KeyPair? votingKey,
        string? inactive,
        ClusterConfiguration? proposed = null
    ) =>
        PbftCluster.CreateMember(
            file,
            folder.Member,
            options.Value.Protocol,
            isOneOrleansCluster: _links is null,
            votingKey,
            inactive,
            proposed
        );

    private ReplicaLinks.OfEpoch? CreateLinks(
        SiloEpoch epoch,
        MachineHosts.Machines own,
        X509Certificate2 certificate
    ) =>
        _links?.Create(
            new(
                own.Replica.Id,
                epoch.Cluster.Membership,
                [.. epoch.Cluster.Configuration!.Members.Select(static one => one.Address)],
                certificate,
                epoch.Cluster.Verifier.Limits
            ),
            new PeerInbox(own.Replica, epoch)
        );

    /// <summary>Says why this silo's own settings do not allow it to run a configuration; null if they do.</summary>
    private string? FindProblemWithOptions(ClusterConfiguration configuration)
    {
        var problems = ClusterParameters.Merge(options.Value.Protocol, configuration.Options).Problems();
        return problems.Count == 0
            ? null
            : $"Its own settings do not fit the agreed options. {string.Join(' ', problems)} Change them, and restart it.";
    }

    private string? FindObstacle(MemberStanding standing, ClusterConfiguration configuration) =>
        standing switch
        {
            MemberStanding.Joining =>
                $"{folder.Member} is no member yet. It joins by itself once a proposal has added it.",
            MemberStanding.Removed =>
                $"{folder.Member} was removed, and its voting key is erased. The log says when this silo is safe to stop.",
            MemberStanding.Superseded =>
                $"The journal of {folder.Member} was declared lost, so the one in {options.Value.JournalDirectory} cannot vote again. "
                    + $"Stop this silo, and rename that directory. Put the one that 'declare-lost' has made in its place, or make another: {DeclareLost}",
            _ when configuration.Find(folder.Member)!.IdentityKey != folder.Identity.PublicKey =>
                $"The identity key of {folder.Member} is {configuration.Find(folder.Member)!.IdentityKey.Fingerprint}, which is not in {folder.Path}. "
                    + "Put it there and restart, or have it replaced: pbft members rotate identity",
            MemberStanding.Renewing =>
                $"It waits for the epoch that has its new voting key. If 'declare-lost' has failed, stop this silo, rename its journal directory, and run it again: {DeclareLost}",
            _ when configuration.DescribeDifference(OwnProgram) is { } difference =>
                $"It has another program than the agreed one: {difference}. Start the agreed build. If an upgrade to this one is under way, it joins by itself.",
            _ => FindProblemWithOptions(configuration),
        };

    /// <summary>Loads the state with which a recovered cluster begins; null for any other cluster or epoch.</summary>
    private StateSnapshot? LoadRecoveredState(IPageStorage pages)
    {
        if (folder.File.Current.Epoch > 0 || folder.File.Start == default)
            return null;
        var path = Path.Combine(options.Value.JournalDirectory, ConfigFolder.RecoveredState);
        if (!File.Exists(path))
            throw new JournalMismatchException(
                $"This cluster was recovered, and begins with the state in {ConfigFolder.RecoveredState}. Copy that file into {options.Value.JournalDirectory}."
            );
        try
        {
            using var backup = BackupFile.Open(path, isCertified: false);
            var state =
                backup.Id == folder.File.Start
                    ? backup.CopyTo(pages)
                    : throw new InvalidDataException("It is not the state that the founding document names.");
            return Program.FindLosses(state) is [_, ..] losses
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

    private async Task RunAsync()
    {
        var isBroken = false;
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                if (isBroken)
                    await RestartAsync(next: null);
                isBroken = false;
                await StepAsync();
                await _wake.WaitAsync(Interval, _stopping.Token);
            }
            catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure) // a full disk, for example. The directory can go on from any point
            {
                log.EpochNotEntered(failure);
                isBroken = true;
                await Task.Delay(Pause, time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task StepAsync()
    {
        var current = _directory!.Cluster;
        var replica = machines.Own;
        // After a restart it first executes its journal, which may lead to the state that the next epoch needs.
        if (replica is { HasStarted: false, Halted: null })
            return;
        if (replica?.End is var (final, stable))
            Learn(current.With(ConfigurationService.Certify(current.Current, stable, final, _votingKey!)));
        if (_shared is not null)
            Learn(_shared.Exchange(_newest));
        if (_isUpgradeUnchecked && replica?.LeaseStableState() is { } lease)
        {
            _isUpgradeUnchecked = false;
            _ = Task.Run(() => CheckUpgrade(current.Current.Epoch, lease)); // it reads the whole state
        }

        var hasState = _hasOldJournals && replica?.Inspect(static machine => machine.HasSavedState) == true;
        lock (_gate)
            _hasOldJournals = _hasOldJournals && !_directory.DeleteOldJournals(hasState);

        var newest = _newest;
        if (newest.Current.Epoch == current.Current.Epoch)
            return;
        if (replica is not null)
            await replica.StopAsync().WaitAsync(_stopping.Token); // first, because its last flush may halt it
        var working = replica is { Halted: null } ? replica : null;
        // A journal that this process cannot execute, after a halt or an early upgrade, may be among the last that lead
        // to the next epoch's state. There is no way back to it, so this waits until a correct replica has that state.
        if (working is null && Standing == MemberStanding.Voting && !await HasWeakQuorumAsync(newest))
        {
            await Task.Delay(Pause, time, _stopping.Token);
            return;
        }

        await RestartAsync(newest, working?.Inspect(static machine => machine.FinalState));
        if (
            replica is not null
            && Standing == MemberStanding.Voting
            && newest.Current.DescribeDifference(OwnProgram) is not null
        )
        {
            log.StopsForUpgrade(newest.Current.Epoch, SiloExitCode.Upgrade);
            await Task.Delay(Pause, time, _stopping.Token);
            Environment.ExitCode = SiloExitCode.Upgrade;
            lifetime.StopApplication();
        }
    }

    /// <summary>True if f + 1 replicas work in the file's epoch. Otherwise the log says how many do.</summary>
    private async Task<bool> HasWeakQuorumAsync(ClusterFile file)
    {
        var (epoch, needed) = (file.Current.Epoch, file.Current.Membership.Cluster.WeakQuorum);
        var working = await CountWorkingAsync(file, _stopping.Token);
        if (working < needed && _reportedWait != (epoch, working))
            log.WaitsForEpoch(epoch, working, needed);
        _reportedWait = (epoch, working);
        return working >= needed;
    }

    /// <summary>
    /// Reports values that were stored after the members had checked the program. Refusing it now would halt the
    /// cluster.
    /// </summary>
    private void CheckUpgrade(long epoch, StateLease lease)
    {
        using (lease)
        {
            try
            {
                foreach (var loss in Program.FindLosses(lease.State))
                    log.UpgradeCannotRead(epoch, loss);
            }
            catch (Exception failure) // its pages may go when the epoch ends, or the silo stops
            {
                log.UpgradeNotChecked(failure.Message);
            }
        }
    }

    /// <summary>Stops the replica, and starts that of a later epoch, or the same one from its journal.</summary>
    /// <param name="next">The cluster up to that later epoch; null for the same one.</param>
    /// <param name="state">The state with which the replica has ended its epoch, if it has.</param>
    private async Task RestartAsync(ClusterFile? next, StateSnapshot? state = null)
    {
        await machines.StopAsync().WaitAsync(_stopping.Token);
        await journals.DisposeAsync();
        var retired = _votingKey;
        if (next is null)
        {
            Open();
        }
        else
        {
            lock (_gate)
                _directory!.Advance(next, state);
            Start();
        }

        retired?.Dispose(); // not earlier: the last messages of the old replica may still have been on their way
        await machines.ActivateAsync().WaitAsync(_stopping.Token);
        UpdateFolder(); // last, because calls wait for the rest
    }

    private void UpdateFolder()
    {
        if (_directory!.Cluster.TryUpdate(folder.PathOf(ConfigFolder.Cluster)) is { } unsaved)
            log.ClusterFileNotUpdated(folder.Path, options.Value.JournalDirectory, unsaved);
    }
}
