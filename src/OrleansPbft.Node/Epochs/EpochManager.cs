namespace OrleansPbft.Node;

/// <summary>Runs the replica of one member across epochs (docs/internals/trust.md#epochs).</summary>
/// <remarks>
/// <para>Each epoch has a new replica and a new journal. When the replica has certified the end of its epoch, or a peer
/// has sent that certificate, the manager performs a <em>handover</em>: it stops the replica, advances the
/// <see cref="MemberDirectory"/>, and starts a new replica from that directory as it would after a restart.</para>
/// <para>The manager runs on the node's thread. Other threads may use its properties, <see cref="Learn"/> and
/// <see cref="PrepareVotingKey"/>.</para>
/// </remarks>
internal sealed class EpochManager(INodeEnvironment host, NodeScheduler scheduler) : IDisposable
{
    /// <summary>The polling interval during and after a handover, for conditions that cause no wake-up.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The delay before a failed or blocked handover is retried. If the next epoch needs another program, the process
    /// also waits this long before it exits, because peers may still need to fetch the epoch's certificate.
    /// </summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new(); // guards the directory's files, and the writing of _newest
    private MemberDirectory? _directory;
    private volatile ClusterFile _newest = host.Folder.File;
    private volatile ReplicaHost? _replica;
    private (JournalDirectory? Directory, ReplicaJournal? Journal, KeyPair? VotingKey) _ofReplica;
    private TaskCompletionSource? _polling;
    private TaskCompletionSource? _changed;
    private bool _hasOldJournals;
    private bool _isUpgradeUnchecked;
    private Task<bool>? _upgradeCheck;
    private (long Epoch, int Working) _reportedWait;
    private long _reportedUnsupported;

    public INodeEnvironment Host => host;

    /// <summary>The replica of the current epoch; null while there is none.</summary>
    public ReplicaHost? Replica => _replica;

    /// <summary>The epoch that the member has entered.</summary>
    public EpochContext Cluster { get; private set; } = null!; // set by Start

    /// <summary>
    /// Whether the member may vote in the entered epoch, and if not, why. The epoch must list the member's voting key.
    /// </summary>
    public MemberStanding Standing { get; private set; }

    /// <summary>The newest cluster file that the member knows. The member may not have entered the file's last epoch yet.</summary>
    public ClusterFile Newest => _newest;

    /// <summary>The digest of this process's application code, in hexadecimal digits.</summary>
    public string ProgramDigest => field ??= ConfigurationChanges.Of(host.Program).Digest.ToHex();

    /// <summary>True if this process checks, or has checked, that its epoch's new program reads the whole state.</summary>
    public bool ChecksUpgrade => _isUpgradeUnchecked || _upgradeCheck is not null;

    /// <summary>Opens the member's directory, and enters its epoch.</summary>
    /// <param name="exchange">
    /// Receives the newest known cluster file, and returns it with any later epochs that the process knows. It is
    /// called before the epoch is entered, because the newest epoch decides which of the member's identity keys is
    /// used.
    /// </param>
    /// <exception cref="JournalException">The directory is lost, in use, damaged, or another member's.</exception>
    public void Start(Func<ClusterFile, ClusterFile>? exchange = null)
    {
        Open();
        if (exchange is not null)
            Learn(exchange(_newest));
        Enter();
        UpdateFolder();
    }

    /// <summary>Adopts a verified cluster file if the file has later epochs than <see cref="Newest"/>.</summary>
    /// <exception cref="InvalidDataException">The file contradicts the epochs that this member knows.</exception>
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

    /// <summary>Creates the member's next voting key, or loads that key if it exists already.</summary>
    /// <param name="replaced">The fingerprint of the voting key to be replaced.</param>
    /// <returns>The next key; null if the member is not voting, or if its current key has another fingerprint.</returns>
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

    /// <summary>Builds the replica and connections of a proposed epoch as a dry run, without starting them.</summary>
    /// <returns>Why the dry run failed; null if it succeeded.</returns>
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
        catch (Exception failure) // any exception here would also stop the member in the proposed epoch
        {
            return $"The silo cannot create the components for that epoch: {failure.GetType().Name}: {failure.Message}";
        }
    }

    /// <summary>
    /// Counts the replicas that report that they are running in the file's newest epoch, or a later epoch, and have
    /// that epoch's initial state.
    /// </summary>
    /// <remarks>A replica in a view change counts too, because it may need this member's vote to finish the view change.</remarks>
    public async Task<int> CountWorkingAsync(ClusterFile file) =>
        (await host.Network.ReadStatusAsync(file)).Count(status =>
            status.Epoch >= file.Current.Epoch
            && status.LastExecuted >= file.Start.Sequence.Value
            && status.State is nameof(ReplicaCondition.Normal) or nameof(ReplicaCondition.ViewChanging)
        );

    /// <summary>Waits until the replica executes a batch, changes its condition, or is replaced.</summary>
    public Task WaitForChangeAsync() => (_changed ??= new()).Task;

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
                _polling = new(); // created before the poll, so that a wake-up during the poll is not lost
                await PollAsync();
                var isBehind = _newest.Current.Epoch > _directory!.Cluster.Current.Epoch;
                var mustPoll = isBehind || _hasOldJournals || _isUpgradeUnchecked;
                await (mustPoll ? scheduler.Delay(Interval, _polling) : _polling.Task);
            }
            catch (Exception failure) // such as a full disk; reopening the directory recovers from any point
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

    private void OnChanged()
    {
        (var changed, _changed) = (_changed, null);
        changed?.SetResult();
    }

    private void Open()
    {
        lock (_gate)
        {
            _directory?.Dispose();
            _directory = host.OpenDirectory();
            _newest = _directory.Cluster.Newest(_newest);
        }
    }

    /// <summary>Starts the replica of the directory's epoch, or logs why the member cannot run a replica.</summary>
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

        Cluster = cluster;
        Standing = standing;
        _replica = replica;
        host.Enter(cluster, replica);
        OnChanged();
        if (inactive is null)
            host.Log.EpochEntered(file.Current.Epoch, cluster.Hosted[0], cluster.Options.Cluster, file.Start.Sequence);
        else if (standing == MemberStanding.Superseded || (standing == MemberStanding.Voting && !endsForUpgrade))
            host.Log.NoReplica(LogLevel.Error, file.Current.Epoch, inactive);
        else
            host.Log.NoReplica(LogLevel.Information, file.Current.Epoch, inactive);

        _hasOldJournals = true;
        _upgradeCheck = null;
        _isUpgradeUnchecked =
            file.Configurations is [.., { Program.IsEmpty: false } last, var current]
            && last.DescribeDifference(current.Program) is not null
            && !_directory.IsUpgradeChecked;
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
        replica.Monitor.OnChanged = OnChanged;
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

    /// <summary>Returns why the process's build or its own settings cannot run a configuration; null if they can.</summary>
    private string? FindProblemWithOptions(ClusterConfiguration configuration)
    {
        if (FormatVersions.FindUnsupported(configuration.Options) is { } unsupported)
            return unsupported;
        var problems = AgreedParameters.Merge(host.Options, configuration.Options).Problems();
        return problems.Count == 0
            ? null
            : $"The silo's own settings conflict with the agreed options. {string.Join(' ', problems)} Change the settings, and restart the silo.";
    }

    private string? FindObstacle(MemberStanding standing, ClusterConfiguration configuration)
    {
        var folder = host.Folder;
        return standing switch
        {
            MemberStanding.Joining =>
                $"{folder.Member} is not a member yet. It joins automatically once a proposal has added it.",
            MemberStanding.Removed =>
                $"{folder.Member} was removed, and its voting key is erased. The log says when this silo is safe to stop, if it can dial the members to ask them.",
            MemberStanding.Superseded =>
                $"The journal of {folder.Member} was declared lost, so the one in {_directory!.Path} cannot vote again. "
                    + $"Stop this silo, and rename that directory. Put the one that 'declare-lost' has made in its place, or make another: {host.DeclareLostCommand}",
            _ when configuration.Find(folder.Member)!.IdentityKey != folder.Identity.PublicKey =>
                $"The identity key of {folder.Member} is {configuration.Find(folder.Member)!.IdentityKey.Fingerprint}, which is not in {folder.Path}. "
                    + "Put it there and restart, or have it replaced: pbft members rotate identity",
            MemberStanding.Renewing =>
                $"The silo is waiting for the epoch that contains its new voting key. If 'declare-lost' has failed, stop this silo, rename its journal directory, and run it again: {host.DeclareLostCommand}",
            _ when configuration.DescribeDifference(host.Program) is { } difference =>
                $"It has another program than the agreed one: {difference}. Start the agreed build. If an upgrade to this one is under way, it joins by itself.",
            _ => FindProblemWithOptions(configuration),
        };
    }

    private async Task PollAsync()
    {
        var (current, replica) = (_directory!.Cluster, _replica);

        // A restarted replica must first replay its journal, which may produce the initial state of the next epoch.
        if (replica is { Monitor.HasStepped: false, Halted: null })
            return;
        if (replica?.Loop.End is var (final, stable))
            Learn(current.With(ConfigurationService.Certify(current.Current, stable, final, _ofReplica.VotingKey!)));
        if (_isUpgradeUnchecked)
            PollUpgradeCheck(current.Current.Epoch, replica);

        var hasState = _hasOldJournals && replica?.Inspect(static machine => machine.HasSavedState) == true;
        lock (_gate)
            _hasOldJournals = _hasOldJournals && !_directory.DeleteOldJournals(hasState);

        // While a flush is pending, as on a full disk, the replica's state is ahead of its journal. A handover then
        // would rely on records that a crash could lose.
        if (_newest.Current.Epoch > current.Current.Epoch && replica?.Loop.NeedsFlush != true)
            await HandOverAsync(_newest, replica);
    }

    /// <summary>A check that fails or is interrupted runs again after a restart, so that its findings are logged.</summary>
    private void PollUpgradeCheck(long epoch, ReplicaHost? replica)
    {
        if (_upgradeCheck is null && replica?.LeaseStableState() is { } lease)
            _upgradeCheck = host.CheckUpgradeAsync(epoch, lease);
        if (_upgradeCheck is not { IsCompleted: true, Result: var hasPassed })
            return;
        lock (_gate)
            _isUpgradeUnchecked = hasPassed && !_directory!.TryMarkUpgradeChecked();
    }

    private async Task HandOverAsync(ClusterFile newest, ReplicaHost? replica)
    {
        // Stay in the old epoch if this build does not support the new epoch's data formats, because the build would
        // create the new journal in an older format.
        if (FormatVersions.FindUnsupported(newest.Current.Options) is { } unsupported)
        {
            if (_reportedUnsupported != newest.Current.Epoch)
                host.Log.NoReplica(LogLevel.Error, newest.Current.Epoch, unsupported);
            _reportedUnsupported = newest.Current.Epoch;
            return;
        }

        // If the replica has halted, or the silo was restarted with new application code too early, this process cannot
        // replay its journal to compute the next epoch's initial state. Few other journals may have that state, and a
        // handover gives up this journal permanently. So the handover waits until f + 1 replicas, at least one of them
        // correct, report that they have the state.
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

    /// <summary>Returns true if f + 1 replicas are running in the file's newest epoch. Otherwise logs how many are.</summary>
    private async Task<bool> HasWeakQuorumAsync(ClusterFile file)
    {
        var (epoch, needed) = (file.Current.Epoch, file.Current.Membership.Cluster.WeakQuorum);
        var working = await CountWorkingAsync(file);
        if (working < needed && _reportedWait != (epoch, working))
            host.Log.WaitsForEpoch(epoch, working, needed);
        _reportedWait = (epoch, working);
        return working >= needed;
    }

    /// <summary>
    /// Stops the replica, and then either starts the replica of a later epoch or restarts the current epoch from its
    /// journal.
    /// </summary>
    /// <param name="next">The cluster file that ends with the later epoch; null to restart the current epoch.</param>
    /// <param name="state">The final state of the old epoch; null if the replica has not reached that state.</param>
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
        await Task.Yield(); // let the new replica handle waiting requests before the file write below
        UpdateFolder();
    }

    private void UpdateFolder()
    {
        if (host.Folder.TryUpdate(_directory!.Cluster) is { } unsaved)
            host.Log.ClusterFileNotUpdated(host.Folder.Path, _directory.Path, unsaved);
    }
}
