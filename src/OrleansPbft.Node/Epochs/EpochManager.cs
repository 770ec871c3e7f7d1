using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Node;

/// <summary>Runs one member's replica, epoch after epoch (ADR 0049).</summary>
/// <remarks>
/// Each epoch has a new replica and a new journal. When the replica has certified the end of its epoch, or a peer
/// proves it, this stops the replica, lets the <see cref="MemberDirectory"/> advance, and starts from there as after a
/// restart. It runs on the node's thread. Other threads may use its properties, <see cref="Learn"/> and
/// <see cref="PrepareVotingKey"/>.
/// </remarks>
internal sealed class EpochManager(INodeEnvironment host, NodeScheduler scheduler) : IDisposable
{
    /// <summary>How often it polls for work that does not wake it.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long it waits after its disk has failed, and before it ends for an upgrade. Peers may need its certificate.
    /// </summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new(); // guards the directory's files, and the writing of _newest
    private MemberDirectory? _directory;
    private volatile ClusterFile _newest = host.Folder.File;
    private volatile ReplicaHost? _replica;
    private (JournalDirectory? Directory, ReplicaJournal? Journal, KeyPair? VotingKey) _ofReplica;
    private TaskCompletionSource? _polling;
    private bool _hasOldJournals;
    private bool _isUpgradeUnchecked;
    private (long Epoch, int Working) _reportedWait;
    private long _reportedUnsupported;

    public INodeEnvironment Host => host;

    /// <summary>The replica of the current epoch; null while there is none.</summary>
    public ReplicaHost? Replica => _replica;

    /// <summary>The epoch that the member has entered.</summary>
    public EpochContext Cluster { get; private set; } = null!; // set by Start

    /// <summary>What the member's voting key allows it in that epoch.</summary>
    public MemberStanding Standing { get; private set; }

    /// <summary>The cluster as far as the member has heard of it. It may not have entered that epoch yet.</summary>
    public ClusterFile Newest => _newest;

    /// <summary>The digest of the process's program, in hexadecimal digits.</summary>
    public string ProgramDigest => field ??= ConfigurationChanges.Of(host.Program).Digest.ToHex();

    /// <summary>Opens the member's directory, and enters its epoch.</summary>
    /// <param name="exchange">Adds what the process knows of later epochs, before the identity key is chosen.</param>
    /// <exception cref="JournalException">The directory is lost, in use, damaged, or another member's.</exception>
    public void Start(Func<ClusterFile, ClusterFile>? exchange = null)
    {
        Open();
        if (exchange is not null)
            Learn(exchange(_newest));
        Enter();
        UpdateFolder();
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

        Wake();
    }

    /// <summary>Makes the key that is to follow the voting key, unless it is there. Null if it has another voting key.</summary>
    /// <param name="replaced">The fingerprint of the voting key.</param>
    public ProvenKey? PrepareVotingKey(string replaced)
    {
        lock (_gate)
        {
            if (
                _directory!.Standing != MemberStanding.Voting
                || _directory.Cluster.Current.Find(host.Folder.Member)!.VotingKey.Fingerprint != replaced
            )
                return null;
            using var key = _directory.PrepareNextKey();
            return ProvenKey.Of(host.Folder.Member, key);
        }
    }

    /// <summary>Builds all that the member would run in a proposed epoch, as a handover does, and starts none of it.</summary>
    /// <returns>Why that fails; null if it works.</returns>
    public string? TryBuild(ClusterConfiguration next, KeyPair identity)
    {
        if (FindProblemWithOptions(next) is { } problem)
            return problem;
        try
        {
            using var outside = NodeScheduler.Leave();
            using var votingKey = KeyPair.Create();
            var cluster = host.CreateCluster(Cluster.File!, votingKey, inactive: null, next);
            using var replica = host.CreateReplica(cluster, journal: null);
            host.TryConnections(cluster, replica, identity);
            return null;
        }
        catch (Exception failure) // whatever it is, it would stop this member in that epoch
        {
            return $"It cannot build what that epoch needs: {failure.GetType().Name}: {failure.Message}";
        }
    }

    /// <summary>Counts the replicas that say that they work in an epoch, or a later one, and have its first state.</summary>
    /// <remarks>One that changes its view counts too. It may need this member's vote to finish that.</remarks>
    public async Task<int> CountWorkingAsync(ClusterFile file) =>
        (await host.Network.ReadStatusAsync(file)).Count(one =>
            one.Epoch >= file.Current.Epoch
            && one.LastExecuted >= file.Start.Sequence.Value
            && one.State is nameof(ReplicaCondition.Normal) or nameof(ReplicaCondition.ViewChanging)
        );

    public async Task RunAsync()
    {
        var isBroken = false;
        while (true)
        {
            try
            {
                if (isBroken)
                    await RestartAsync(next: null);
                isBroken = false;
                _polling = new(); // first, so that no wake-up is lost while the poll waits
                await PollAsync();
                await scheduler.Delay(Interval, _polling);
            }
            catch (Exception failure) // a full disk, for example. The directory can go on from any point
            {
                host.Log.EpochNotEntered(failure);
                isBroken = true;
                await scheduler.Delay(Pause);
            }
        }
    }

    public void Dispose()
    {
        CloseReplica();
        _directory?.Dispose();
    }

    private void Wake() => scheduler.Post(_ => _polling?.TrySetResult(), null);

    private void Open()
    {
        lock (_gate)
        {
            _directory?.Dispose();
            _directory = host.OpenDirectory();
            _newest = _directory.Cluster.Newest(_newest);
        }
    }

    /// <summary>Starts the replica of the directory's epoch, or says why there is none.</summary>
    private void Enter(bool endsForUpgrade = false)
    {
        using var outside = NodeScheduler.Leave();
        var (file, standing) = (_directory!.Cluster, _directory.Standing);
        host.Folder.UseIdentityOf(_newest.Current);
        if (host.Folder.RetiredIdentityProblem is { } unerased)
            host.Log.RetiredIdentityNotErased(host.Folder.Path, unerased);
        var inactive = FindObstacle(standing, file.Current);
        _ofReplica.VotingKey = inactive is null ? _directory.LoadVotingKey() : null;
        var cluster = host.CreateCluster(file, _ofReplica.VotingKey, inactive, proposed: null);
        var replica = inactive is null ? CreateReplica(cluster) : null;

        (Cluster, Standing, _replica) = (cluster, standing, replica);
        host.Enter(cluster, replica);
        if (inactive is null)
            host.Log.EpochEntered(file.Current.Epoch, cluster.Hosted[0], cluster.Options.Cluster, file.Start.Sequence);
        else if (standing == MemberStanding.Superseded || (standing == MemberStanding.Voting && !endsForUpgrade))
            host.Log.NoReplica(LogLevel.Error, file.Current.Epoch, inactive);
        else
            host.Log.NoReplica(LogLevel.Information, file.Current.Epoch, inactive);

        _hasOldJournals = true;
        _isUpgradeUnchecked =
            file.Configurations is [.., { Program.IsEmpty: false } last, var current]
            && last.DescribeDifference(current.Program) is not null;
    }

    private ReplicaHost CreateReplica(EpochContext cluster)
    {
        var (storage, id) = (_directory!.Journal, cluster.Hosted[0]);
        var recovered = JournalAccessException.Guard(storage.Name, () =>
        {
            _ofReplica.Directory = JournalDirectory.Acquire(
                storage,
                cluster.Membership.Id,
                id,
                host.JournalOptions,
                _directory.State
            );
            return _ofReplica.Directory.Open();
        });
        _ofReplica.Journal = recovered.Journal;
        var replica = host.CreateReplica(cluster, recovered);
        replica.Monitor.OnEnded = Wake;
        return replica;
    }

    /// <summary>Closes the journal, and erases the replica's keys from memory.</summary>
    private void CloseReplica()
    {
        var (replica, (directory, journal, votingKey)) = (_replica, _ofReplica);
        (_replica, _ofReplica) = (null, default);
        using (votingKey)
        using (directory)
        using (journal)
            replica?.Dispose();
    }

    /// <summary>Says why the process's build or its own settings do not allow it to run a configuration; null if they do.</summary>
    private string? FindProblemWithOptions(ClusterConfiguration configuration)
    {
        if (FormatVersions.FindUnsupported(configuration.Options) is { } unsupported)
            return unsupported;
        var problems = AgreedParameters.Merge(host.Options, configuration.Options).Problems();
        return problems.Count == 0
            ? null
            : $"Its own settings do not fit the agreed options. {string.Join(' ', problems)} Change them, and restart it.";
    }

    private string? FindObstacle(MemberStanding standing, ClusterConfiguration configuration)
    {
        var folder = host.Folder;
        return standing switch
        {
            MemberStanding.Joining =>
                $"{folder.Member} is no member yet. It joins by itself once a proposal has added it.",
            MemberStanding.Removed =>
                $"{folder.Member} was removed, and its voting key is erased. The log says when this silo is safe to stop.",
            MemberStanding.Superseded =>
                $"The journal of {folder.Member} was declared lost, so the one in {_directory!.Path} cannot vote again. "
                    + $"Stop this silo, and rename that directory. Put the one that 'declare-lost' has made in its place, or make another: {host.DeclareLostCommand}",
            _ when configuration.Find(folder.Member)!.IdentityKey != folder.Identity.PublicKey =>
                $"The identity key of {folder.Member} is {configuration.Find(folder.Member)!.IdentityKey.Fingerprint}, which is not in {folder.Path}. "
                    + "Put it there and restart, or have it replaced: pbft members rotate identity",
            MemberStanding.Renewing =>
                $"It waits for the epoch that has its new voting key. If 'declare-lost' has failed, stop this silo, rename its journal directory, and run it again: {host.DeclareLostCommand}",
            _ when configuration.DescribeDifference(host.Program) is { } difference =>
                $"It has another program than the agreed one: {difference}. Start the agreed build. If an upgrade to this one is under way, it joins by itself.",
            _ => FindProblemWithOptions(configuration),
        };
    }

    private async Task PollAsync()
    {
        var (current, replica) = (_directory!.Cluster, _replica);

        // After a restart it first executes its journal, which may lead to the state that the next epoch needs.
        if (replica is { Monitor.HasStepped: false, Halted: null })
            return;
        if (replica?.Loop.End is var (final, stable))
            Learn(current.With(ConfigurationService.Certify(current.Current, stable, final, _ofReplica.VotingKey!)));
        if (_isUpgradeUnchecked && replica?.LeaseStableState() is { } lease)
        {
            _isUpgradeUnchecked = false;
            host.CheckUpgrade(current.Current.Epoch, lease);
        }

        var hasState = _hasOldJournals && replica?.Inspect(static machine => machine.HasSavedState) == true;
        lock (_gate)
            _hasOldJournals = _hasOldJournals && !_directory.DeleteOldJournals(hasState);

        // While its disk is full, the replica knows more than its journal.
        if (_newest.Current.Epoch > current.Current.Epoch && replica?.Loop.NeedsFlush != true)
            await HandOverAsync(_newest, replica);
    }

    private async Task HandOverAsync(ClusterFile newest, ReplicaHost? replica)
    {
        // It would begin that epoch's journal in an older format.
        if (FormatVersions.FindUnsupported(newest.Current.Options) is { } unsupported)
        {
            if (_reportedUnsupported != newest.Current.Epoch)
                host.Log.NoReplica(LogLevel.Error, newest.Current.Epoch, unsupported);
            _reportedUnsupported = newest.Current.Epoch;
            return;
        }

        // A journal that this process cannot execute, after a halt or an early upgrade, may be among the last that lead
        // to the next epoch's state. There is no way back to it, so this waits until a correct replica has that state.
        var working = replica is { Halted: null } ? replica : null;
        if (working is null && Standing == MemberStanding.Voting && !await HasWeakQuorumAsync(newest))
        {
            await scheduler.Delay(Pause);
            return;
        }

        var isUpgrade = replica is not null && newest.Current.DescribeDifference(host.Program) is not null;
        await RestartAsync(newest, working?.Inspect(static machine => machine.FinalState), isUpgrade);
        if (isUpgrade && Standing == MemberStanding.Voting)
        {
            host.Log.StopsForUpgrade(newest.Current.Epoch, SiloExitCode.Upgrade);
            await scheduler.Delay(Pause);
            host.StopForUpgrade();
        }
    }

    /// <summary>True if f + 1 replicas work in the file's epoch. Otherwise the log says how many do.</summary>
    private async Task<bool> HasWeakQuorumAsync(ClusterFile file)
    {
        var (epoch, needed) = (file.Current.Epoch, file.Current.Membership.Cluster.WeakQuorum);
        var working = await CountWorkingAsync(file);
        if (working < needed && _reportedWait != (epoch, working))
            host.Log.WaitsForEpoch(epoch, working, needed);
        _reportedWait = (epoch, working);
        return working >= needed;
    }

    /// <summary>Stops the replica, and starts that of a later epoch, or the same one from its journal.</summary>
    /// <param name="next">The cluster up to that later epoch; null for the same one.</param>
    /// <param name="state">The state with which the replica has ended its epoch, if it has.</param>
    private async Task RestartAsync(ClusterFile? next, StateSnapshot? state = null, bool endsForUpgrade = false)
    {
        _replica?.Loop.Stop();
        CloseReplica();
        if (next is null)
        {
            Open();
        }
        else
        {
            lock (_gate)
                _directory!.Advance(next, state);
        }

        Enter(endsForUpgrade);
        await Task.Yield(); // calls wait for the new replica's first step, and not for the folder
        UpdateFolder();
    }

    private void UpdateFolder()
    {
        if (host.Folder.TryUpdate(_directory!.Cluster) is { } unsaved)
            host.Log.ClusterFileNotUpdated(host.Folder.Path, _directory.Path, unsaved);
    }
}
