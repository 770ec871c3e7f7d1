namespace OrleansPbft.Storage;

/// <summary>What a member's voting key allows it to do in the current epoch.</summary>
internal enum MemberStanding
{
    /// <summary>The directory has the epoch's voting key and journal, so the replica may run.</summary>
    Voting,

    /// <summary>The organisation is waiting for an epoch that makes it a member.</summary>
    Joining,

    /// <summary>
    /// The member's journal was declared lost. This directory has a new voting key, and waits for an epoch that
    /// installs the key.
    /// </summary>
    Renewing,

    /// <summary>This directory's voting key was replaced, and another directory has the member's current key.</summary>
    Superseded,

    /// <summary>The organisation was removed from the cluster.</summary>
    Removed,
}

/// <summary>
/// A member's directory: its voting key, the cluster file up to its epoch, the journal of that epoch, and the state.
/// </summary>
/// <remarks>
/// <para>This class guarantees that a voting key is used with only one journal in each epoch. With a second, empty
/// journal, the replica could contradict its own votes. The key is stored in this directory, so losing the disk loses
/// the key together with the journal.</para>
/// <para>The cluster file acts as the pointer to the current journal. The file advances to an epoch only after that
/// epoch's journal exists. So a journal of a later epoch has no votes and can be recreated, whereas a missing current
/// journal may have had votes.</para>
/// <para>A missing journal may merely be in another place. So the directory refuses to open, and an operator must
/// decide.</para>
/// <para>Not thread-safe. After an exception, dispose of the instance and open the directory again.</para>
/// </remarks>
internal sealed class MemberDirectory : IDisposable
{
    private const string RetiredFile = "retired";
    private const string UpgradeCheckedFile = "upgrade-checked";

    /// <summary>The temporary name of the next epoch's cluster file, while that epoch's state and journal are being written.</summary>
    private const string NextClusterFile = "cluster.next.json";

    private static readonly string NextKeyFile = ConfigFolder.NextOf(ConfigFolder.VotingKey);

    private readonly IJournalStorage _storage;
    private readonly JournalOptions _options;
    private readonly Func<KeyPair> _createKey;
    private readonly IDisposable _lock;
    private readonly BootstrapMarker _bootstrapMarker; // exists while the voting key has never signed anything

    private MemberDirectory(
        IJournalStorage storage,
        string name,
        ClusterFile cluster,
        JournalOptions options,
        Func<KeyPair> createKey,
        IDisposable held
    )
    {
        _storage = storage;
        Name = name;
        Cluster = cluster;
        _options = options;
        _createKey = createKey;
        _lock = held;
        _bootstrapMarker = new(storage);
        State = new(storage.CreateEngine());
    }

    /// <summary>The member's state database. All epochs share the database, so an epoch change copies no data.</summary>
    public BufferedStateStorage State { get; }

    public string Name { get; }

    public string Path => _storage.Name;

    /// <summary>The cluster, up to the epoch that this member is in.</summary>
    public ClusterFile Cluster { get; private set; }

    public MemberStanding Standing { get; private set; }

    public IJournalStorage Journal => JournalOf(_storage, Cluster.Current.Epoch);

    /// <summary>True if the program of the current epoch has read the whole state once.</summary>
    public bool IsUpgradeChecked => _storage.ReadText(UpgradeCheckedFile) == $"{Cluster.Current.Epoch}\n";

    public static IJournalStorage JournalOf(IJournalStorage storage, long epoch) =>
        storage.Subdirectory($"epoch-{epoch}");

    /// <summary>Reads the cluster file of a member's directory; null if it has none.</summary>
    /// <exception cref="JournalDamagedException">The file is damaged.</exception>
    public static ClusterFile? ReadCluster(IJournalStorage storage) =>
        ReadCluster(storage, static text => ClusterFile.Parse(text));

    private static ClusterFile? ReadCluster(
        IJournalStorage storage,
        Func<string, ClusterFile> parse,
        string file = ConfigFolder.Cluster
    )
    {
        try
        {
            return storage.ReadText(file) is { } text ? parse(text) : null;
        }
        catch (InvalidDataException damaged)
        {
            if (damaged.InnerException is NotSupportedException)
                throw new JournalMismatchException(
                    $"{storage.Name} cannot be used. {damaged.Message} Nothing was changed."
                );
            throw new JournalDamagedException($"{storage.Name}/{file}", 0, damaged.Message.TrimEnd('.'));
        }
    }

    /// <summary>Locks a member's directory, which may be read-only, until the result is disposed of.</summary>
    /// <exception cref="JournalInUseException">A running silo has locked the directory.</exception>
    public static IDisposable? LockForReading(DirectoryStorage storage) =>
        !storage.List().Contains(FileNames.Lock)
            ? null
            : FileLock.TryAcquire(System.IO.Path.Combine(storage.Name, FileNames.Lock), FileAccess.Read)
                ?? throw new JournalInUseException(storage.Name, JournalDirectory.ReadOwner(storage));

    public static void Create(IJournalStorage storage, KeyPair votingKey)
    {
        new BootstrapMarker(storage).Create();
        storage.WriteText(ConfigFolder.VotingKey, votingKey.ToPem());
    }

    /// <summary>Checks that a directory has neither a journal nor a voting key, so that it can replace a lost directory.</summary>
    /// <remarks>
    /// Even a key that has not voted here is refused. Overwriting the key is wrong, because the cluster may have
    /// installed it or may still do so. Reusing the key is unsafe, because a copy may have voted elsewhere.
    /// </remarks>
    /// <exception cref="JournalMismatchException">The directory has a key, or the remains of a journal.</exception>
    public static void RequireEmpty(IJournalStorage storage)
    {
        var files = storage.List().Except([FileNames.Lock, FileNames.Owner]).ToArray();
        if (files.Contains(RetiredFile) || (files.Length > 0 && !new BootstrapMarker(storage).Exists))
            throw new JournalMismatchException(
                $"{storage.Name} has a journal, or a part of one. Nothing was changed. Only if that is damaged or out of date, stop its silo, rename the directory, "
                    + "and keep it until the replica works again. Then run this again."
            );
        if (storage.ReadText(ConfigFolder.VotingKey) is null)
            return;
        throw new JournalMismatchException(
            $"{storage.Name} has a voting key that has not voted here, probably from an earlier attempt. Nothing was changed. "
                + $"If 'pbft members' lists the key that 'pbft keys show' shows for {System.IO.Path.Combine(storage.Name, ConfigFolder.VotingKey)}, and no copy of it has ever run, start the silo with this directory. "
                + "Otherwise stop its silo, rename the directory, and keep it until the replica works again. Then run this again."
        );
    }

    /// <summary>Locks the directory, and completes an epoch change that a crash has interrupted.</summary>
    /// <param name="known">
    /// The cluster file for a new directory. A directory that has its own cluster file stays in that file's epoch.
    /// </param>
    /// <param name="loadStart">
    /// Copies the initial state of a cluster that was founded from a backup file or from old journals into the
    /// database. Returns null if that state is not available.
    /// </param>
    /// <param name="createKey">Creates a voting key; a random one by default.</param>
    /// <exception cref="JournalLostException">The voting key or its journal is missing.</exception>
    /// <exception cref="JournalException">
    /// The directory is in use or damaged, or belongs to another cluster or a newer release.
    /// </exception>
    public static MemberDirectory Open(
        IJournalStorage storage,
        string name,
        ClusterFile known,
        JournalOptions options,
        Func<IStateStorage, StateSnapshot?>? loadStart = null,
        Func<KeyPair>? createKey = null
    )
    {
        // This check precedes the lock, which would create a missing directory. That empty directory would be in the
        // way when the operator restores the real directory.
        var files = storage.List();
        var isRetired = files.Contains(RetiredFile);
        if (!isRetired && !files.Contains(ConfigFolder.VotingKey))
            throw Lost(storage, name, ConfigFolder.VotingKey);
        var held = storage.TryLock(FileNames.Lock)
            ?? throw new JournalInUseException(storage.Name, JournalDirectory.ReadOwner(storage));
        MemberDirectory? directory = null;
        try
        {
            var own = ReadCluster(storage, ClusterFile.ParseVerified);
            if (own is not null && own.Id != known.Id)
            {
                throw new JournalMismatchException(
                    $"The journal in {storage.Name} belongs to cluster {own.Id}, but this is cluster {known.Id}. A new cluster needs new folders. Nothing was changed."
                );
            }

            var next = own is null ? null : ReadNextCluster(storage, own);
            if (FormatVersions.FindUnsupported((next ?? own ?? known).Current.Options) is { } unsupported)
                throw new JournalMismatchException(
                    $"{storage.Name} cannot be used. {unsupported} Nothing was changed."
                );
            directory = new MemberDirectory(storage, name, own ?? known, options, createKey ?? KeyPair.Create, held);
            directory.RequireOwnKey();
            if (isRetired)
                directory.EraseKeys(); // keys left by a crash could vote again with an older cluster file
            else
                directory.RequireJournal(hasPointer: own is not null);
            storage.WriteText(FileNames.Owner, options.Owner + "\n");
            if (own is null)
                directory.Enter(known, directory.HasVotingKeyOf(known) ? loadStart?.Invoke(directory.State) : null);
            // The crash came after the next epoch's initial state had replaced the state that the old journal builds
            // on. The old epoch cannot be replayed, so the epoch change must be completed.
            else if (next is not null && new StateStore(directory.State).State is { } state && state.Id == next.Start)
                directory.Enter(next, state);
            else
                directory.ReconcileKeys();
            return directory;
        }
        catch
        {
            (directory ?? held).Dispose();
            throw;
        }
    }

    /// <summary>
    /// Loads the voting key, which a joining or renewing member has before any epoch lists it. The caller disposes of
    /// the key.
    /// </summary>
    public KeyPair LoadVotingKey() =>
        Load(ConfigFolder.VotingKey) ?? throw new InvalidOperationException($"{Name} is {Standing}.");

    /// <summary>Loads the next voting key, and creates it if there is none. The caller disposes of it.</summary>
    public KeyPair PrepareNextKey()
    {
        if (Load(NextKeyFile) is { } prepared)
            return prepared;
        var key = _createKey();
        _storage.WriteText(NextKeyFile, key.ToPem());
        return key;
    }

    /// <summary>
    /// Moves the directory to a later epoch. The replica of the current epoch must have stopped, and its journal must
    /// be closed.
    /// </summary>
    /// <param name="state">
    /// The state with which the current epoch has ended; null if the replica did not reach that state.
    /// </param>
    /// <exception cref="JournalException">There is no disk space, or the disk has failed.</exception>
    public void Advance(ClusterFile cluster, StateSnapshot? state)
    {
        Invariant.RequireEqual(cluster.Id, Cluster.Id, "a member stays in its cluster");
        Invariant.RequireAbove(cluster.Current.Epoch, Cluster.Current.Epoch, "a member enters each epoch once");
        Enter(cluster, state);
    }

    /// <summary>Deletes the journals of earlier epochs, once the current epoch has a durable state.</summary>
    /// <returns>False if the deletion must wait for that state, so that the caller should try again later.</returns>
    public bool DeleteOldJournals(bool hasState)
    {
        if (Standing != MemberStanding.Voting || !hasState)
            return Standing != MemberStanding.Voting || Cluster.Current.Epoch == 0;
        for (var epoch = 0L; epoch < Cluster.Current.Epoch; epoch++)
            JournalOf(_storage, epoch).DeleteAll();
        return true;
    }

    /// <summary>Sets <see cref="IsUpgradeChecked"/>. Returns false if the disk is full.</summary>
    public bool TryMarkUpgradeChecked()
    {
        try
        {
            _storage.WriteText(UpgradeCheckedFile, $"{Cluster.Current.Epoch}\n");
            return true;
        }
        catch (StorageFullException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        State.Dispose();
        _lock.Dispose();
    }

    private static JournalLostException Lost(IJournalStorage storage, string name, string missing) =>
        new($"The journal of {name} is not in {storage.Name}: {missing} is missing. Nothing was changed.");

    private void Enter(ClusterFile cluster, StateSnapshot? state)
    {
        _storage.WriteText(NextClusterFile, cluster.ToJson());
        if (HasVotingKeyOf(cluster))
        {
            // Any existing journal of this epoch was left by a crash before the cluster file advanced. No replica has
            // run with that journal, so deleting it loses no vote.
            var journal = JournalOf(_storage, cluster.Current.Epoch);
            journal.DeleteAll();
            var isStart = state is not null && state.Id == cluster.Start;
            JournalDirectory.Create(
                journal,
                cluster.Current.Membership.Id,
                cluster.Current.ReplicaOf(Name)!.Value,
                isStart ? state : null,
                _options,
                State
            );
        }

        // This rename commits the epoch change. Afterwards the journal may contain votes, and must never be recreated.
        _storage.Rename(NextClusterFile, ConfigFolder.Cluster);
        _storage.FlushDirectory();
        Cluster = cluster;
        ReconcileKeys();
    }

    /// <summary>Reads the next cluster file that an interrupted epoch change has left. Returns null if there is none.</summary>
    private static ClusterFile? ReadNextCluster(IJournalStorage storage, ClusterFile own) =>
        ReadCluster(storage, ClusterFile.ParseVerified, NextClusterFile) is { } next
        && next.Id == own.Id
        && next.Current.Epoch > own.Current.Epoch
            ? next
            : null;

    /// <summary>
    /// Refuses the directory of another member. Its key would otherwise be mistaken for a new key of this member that
    /// is waiting to be installed.
    /// </summary>
    private void RequireOwnKey()
    {
        var key = KeyIn(ConfigFolder.VotingKey);
        if (
            Cluster.Current.Members.FirstOrDefault(member => member.VotingKey == key && member.Name != Name) is
            { } owner
        )
            throw new JournalMismatchException(
                $"The journal in {_storage.Name} belongs to {owner.Name}, but this is {Name}. Nothing was changed."
            );
    }

    /// <summary>Refuses a voting key that may have signed something which no journal records.</summary>
    private void RequireJournal(bool hasPointer)
    {
        if (_bootstrapMarker.Exists)
            return;
        if (!hasPointer)
            throw Lost(_storage, Name, ConfigFolder.Cluster);
        if (HasVotingKeyOf(Cluster) && !Journal.List().Any(static name => FileNames.IsSegment(name, out _)))
            throw Lost(_storage, Name, $"epoch-{Cluster.Current.Epoch}");
        if (Journal.ReadText(FileNames.Outdated) is { } reason)
        {
            throw new JournalLostException(
                $"The journal of {Name} in {_storage.Name} is an older copy. {reason.TrimEnd()} Nothing was changed. Rename that directory, because it must never vote again."
            );
        }
    }

    /// <summary>
    /// Activates the next voting key if the epoch lists it, erases retired keys, and sets <see cref="Standing"/>.
    /// Idempotent.
    /// </summary>
    private void ReconcileKeys()
    {
        var member = Cluster.Current.Find(Name);
        if (member is not null && KeyIn(NextKeyFile) == member.VotingKey)
        {
            _storage.Rename(NextKeyFile, ConfigFolder.VotingKey);
            _storage.FlushDirectory();
        }

        var key = KeyIn(ConfigFolder.VotingKey);
        if (member is not null && key == member.VotingKey)
        {
            _bootstrapMarker.Delete();
            _storage.Delete(ConfigFolder.RecoveredState); // a recovered cluster's initial state, now imported
            Standing = MemberStanding.Voting;
        }
        else if (key is { } waiting && !Cluster.ValuesOf(Setting.VotingKeyOf(Name)).Contains($"{waiting}"))
        {
            Standing = member is null ? MemberStanding.Joining : MemberStanding.Renewing;
        }
        else
        {
            // The file "retired" is written before the keys are erased. Without that file, the next start would mistake
            // the missing key for a lost disk.
            _storage.WriteText(
                RetiredFile,
                "The voting key of this directory was retired, and is erased. No replica runs from here again.\n"
            );
            EraseKeys();
            Standing = member is null ? MemberStanding.Removed : MemberStanding.Superseded;
        }
    }

    private void EraseKeys()
    {
        _storage.Delete(ConfigFolder.VotingKey);
        _storage.Delete(NextKeyFile);
        _storage.FlushDirectory();
    }

    /// <summary>True if this directory has the voting key of the cluster's current epoch.</summary>
    private bool HasVotingKeyOf(ClusterFile cluster) =>
        cluster.Current.Find(Name)?.VotingKey is { } key
        && (KeyIn(ConfigFolder.VotingKey) == key || KeyIn(NextKeyFile) == key);

    private PublicKey? KeyIn(string file)
    {
        using var key = Load(file);
        return key?.PublicKey;
    }

    private KeyPair? Load(string file)
    {
        try
        {
            return _storage.ReadText(file) is { } pem ? KeyPair.FromPem(pem) : null;
        }
        catch (System.Security.Cryptography.CryptographicException)
        {
            throw new JournalDamagedException($"{_storage.Name}/{file}", 0, "the file contains no key");
        }
    }
}
