namespace OrleansPbft.Storage;

/// <summary>Makes the journal directory of a new local cluster from a backup, without any code of the application.</summary>
/// <remarks>The silo turns the saved state into journals at its first start, because only it knows all its settings.</remarks>
internal sealed class LocalRestore
{
    private readonly BackupFile _backup;
    private readonly OfflineProgress _progress;
    private readonly ClusterConfiguration? _members; // null for the backup of a local cluster

    /// <summary>Reads and verifies the whole backup.</summary>
    /// <exception cref="InvalidDataException">The backup is damaged.</exception>
    public LocalRestore(BackupFile backup, RecoveryStorage storage, OfflineProgress progress)
    {
        (_backup, _progress, backup.Progress) = (backup, progress, progress);
        State = backup.CopyTo(storage.Create());
        Time = State.Header.Timestamp;
        _members = backup.IsLocal ? null : StateRecovery.ConfigurationAfter(State, backup.Cluster);
    }

    public StateSnapshot State { get; }

    /// <summary>The agreed time with which the new cluster begins.</summary>
    public Instant Time { get; set; }

    /// <summary>The keys of the old silos, whose call ids hold for the new silo.</summary>
    public string[] FormerKeys { get; set; } = [];

    /// <summary>True if the silo may have other settings than the old one had.</summary>
    public bool AllowsOtherSettings { get; set; }

    public int Replicas => _members?.Members.Length ?? _backup.Local!.Replicas.Length;

    /// <summary>Writes the directory, which must be empty. No file is replaced.</summary>
    /// <param name="siloKey">The key with which the new silo signs calls.</param>
    /// <returns>The new cluster's id; null if it depends on the silo's settings.</returns>
    public ClusterId? Write(string directory, KeyPair siloKey, bool isRehearsal)
    {
        Invariant.Require(isRehearsal || _members is null, "only a rehearsal makes a local cluster of a members' one");
        // The keys come first, and the origin last. A silo refuses keys without journals, so a directory that a crash
        // has left unfinished does not start empty.
        var keys = WriteKeys(Path.Combine(directory, ConfigFolder.LocalKeys), siloKey);
        var (files, start) = (new DirectoryStorage(directory), CreateStart());
        if (start.Header.IndexOf(ExportedEntry.GrainsTable) >= 0)
            files.WriteText(LocalOrigin.OutboxHeldFile, LocalOrigin.OutboxAdvice + "\n");
        var origin = new LocalOrigin(
            $"{_backup.ClusterId}",
            new(start.Sequence.Value, start.Header.Encode(), []),
            _members?.Options.FormatVersion ?? _backup.Local!.FormatVersion,
            AllowsOtherSettings ? null : _backup.Local?.Parameters,
            _members is null
                ? _backup.Local!.Silo?.Setup
                : LocalSetup.Of(_members.Service, _members.RoleAuthority, _members.Options),
            [.. FormerKeys.Prepend($"{siloKey.ClientId}").Distinct()],
            isRehearsal ? DescribeRehearsed() : null
        );
        var zero = Digest.Zero.ToHex();
        BackupFile.Save(
            Path.Combine(directory, ConfigFolder.RecoveredState),
            new BackupHead(
                Cluster: null,
                origin.State,
                new(Array.ConvertAll(keys, static key => $"{key}"), zero, zero, origin.FormatVersion)
            ),
            _progress.Watch("saving the state", start)
        );
        origin.Save(files);
        return origin.Parameters is { } hex && Digest.TryParse(hex, out var parameters)
            ? new Membership([.. keys], parameters).Id
            : null;
    }

    private RehearsedCluster DescribeRehearsed() =>
        new(
            Replicas,
            _members?.Members.Select(static member => member.Name).ToArray(),
            _members?.Removals.Names.ToArray() ?? []
        );

    private PublicKey[] WriteKeys(string folder, KeyPair siloKey)
    {
        new DirectoryStorage(folder).MakeDirectory();
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), siloKey);
        var keys = new PublicKey[Replicas];
        for (var i = 0; i < keys.Length; i++)
        {
            using var key = KeyPair.Create();
            KeyFile.Save(ConfigFolder.ReplicaKeyIn(folder, i), key);
            keys[i] = key.PublicKey;
        }

        return keys;
    }

    /// <summary>A local cluster has neither of the last tables of members: the list of clients and the configuration.</summary>
    private StateSnapshot CreateStart()
    {
        var ofMembers = _members is null ? 0 : 1 + (_members.Access == AccessMode.Listed ? 1 : 0);
        return StateRecovery
            .BeginNewCluster(State.Take(State.Header.Tables.Length - ofMembers))
            .TakeSnapshot(State.Sequence, Time, Digest.Zero, ProtocolOptions.DefaultRangeBytes);
    }
}
