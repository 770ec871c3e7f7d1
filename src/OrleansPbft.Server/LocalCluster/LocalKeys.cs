namespace OrleansPbft.Server;

/// <summary>
/// Manages the keys of a local cluster that keeps its state in journals on disk. The start that founds the cluster
/// creates the keys, and later starts read them.
/// </summary>
internal static class LocalKeys
{
    private const string Folder = ConfigFolder.LocalKeys;
    private const string RoleAuthorityFile = "role-authority.txt";

    /// <summary>Makes a local cluster. With journals it has the same keys at every start, and so the same id.</summary>
    /// <param name="keys">The replicas' keys; null to load them from the journal directory, or to create them.</param>
    public static EpochContext CreateCluster(PbftOptions settings, ImmutableArray<KeyPair>? keys = null)
    {
        var options = settings.ToProtocolOptions();
        var roleAuthority = RoleAuthorityList.Parse(settings.RoleAuthority);
        keys ??= settings.HasJournals
            ? LoadOrCreate(settings, roleAuthority)
            : [.. Enumerable.Range(0, settings.Replicas).Select(static _ => KeyPair.Create())];
        var origin = settings.HasJournals
            ? JournalAccessException.Guard(settings.JournalDirectory, () =>
                LocalOrigin.Load(new DirectoryStorage(settings.JournalDirectory))
            )
            : null;
        return EpochContext.CreateLocal(
            options,
            ILedger.AddTo(settings.Service, options),
            keys.Value,
            roleAuthority,
            origin
        );
    }

    /// <summary>Reads the keys of n replicas, or founds a cluster if there is none and the settings allow it.</summary>
    /// <exception cref="JournalLostException">There is no cluster, or the key of its silo is missing.</exception>
    /// <exception cref="JournalMismatchException">
    /// The keys belong to a cluster of another size or role authority, or are missing although there are journals.
    /// </exception>
    /// <exception cref="JournalAccessException">
    /// A key cannot be read or written, its file holds no key, or others than its owner can open it.
    /// </exception>
    private static ImmutableArray<KeyPair> LoadOrCreate(PbftOptions settings, RoleAuthorityList roleAuthority)
    {
        try
        {
            return LoadOrCreateAll(settings, roleAuthority);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new JournalAccessException(settings.JournalDirectory, failure);
        }
    }

    /// <summary>Reads the key of the silo's own client. <see cref="CreateCluster"/> must have run.</summary>
    public static KeyPair LoadClient(string journalDirectory) => KeyFile.Load(ClientKeyIn(journalDirectory));

    /// <summary>Makes the silo's key for a cluster of an earlier release that has never needed one.</summary>
    /// <exception cref="JournalLostException">The cluster has had such a key.</exception>
    public static void AddUnusedClientKey(PbftOptions settings)
    {
        RequireClientKey(settings);
        if (ClientKeyIn(settings.JournalDirectory) is var path && !File.Exists(path))
            KeyFile.LoadOrCreate(path).Dispose();
    }

    private static ImmutableArray<KeyPair> LoadOrCreateAll(PbftOptions settings, RoleAuthorityList roleAuthority)
    {
        var (journalDirectory, replicas) = (settings.JournalDirectory, settings.Replicas);
        var folder = Path.Combine(journalDirectory, Folder);
        if (!Directory.Exists(folder))
        {
            if (Enumerable.Range(0, replicas).Any(replica => HasJournal(journalDirectory, replica)))
            {
                throw new JournalMismatchException(
                    $"{journalDirectory} has journals, but their keys in {folder} are missing. Put that folder back. Nothing was changed."
                );
            }

            if (!settings.AllowNewCluster)
            {
                throw new JournalLostException(
                    $"There is no cluster in {Path.GetFullPath(journalDirectory)}. Nothing was changed. If its data is elsewhere, start in that folder, mount its volume, or set Pbft:JournalDirectory. "
                        + "To found a new, empty cluster, start once with --new-cluster. A host of your own sets PbftOptions.AllowNewCluster."
                );
            }

            Create(folder, replicas, roleAuthority);
        }

        var found = Directory.GetFiles(folder, "replica-*.pem").Length;
        if (found != replicas)
        {
            throw new JournalMismatchException(
                $"{folder} has the keys of {found} replicas, but Replicas is {replicas}. The size of a cluster cannot change. Set Replicas back. "
                    + LocalStorage.HowToStartEmpty(journalDirectory)
            );
        }

        if (RestoredJournals.IsUnused(journalDirectory)) // its first start compares all settings with the backup
            SaveRoleAuthority(folder, roleAuthority);
        RequireRoleAuthority(folder, roleAuthority);
        RequireClientKey(settings);
        return [.. Enumerable.Range(0, replicas).Select(i => KeyFile.Load(PathOf(folder, i)))];
    }

    /// <summary>Throws if the silo's own key is lost. The ids of calls over HTTP and through Orleans belong to that key.</summary>
    private static void RequireClientKey(PbftOptions settings)
    {
        var path = ClientKeyIn(settings.JournalDirectory);
        if (File.Exists(path))
            return;
        var limits = new LimitHistory(new DirectoryStorage(settings.JournalDirectory), settings.ToProtocolOptions());
        if (limits.Last is { } last && FormatVersions.AlwaysHasLocalSiloKey(last))
        {
            throw new JournalLostException(
                $"The silo's key in {Path.GetFullPath(path)} is missing. Nothing was changed. Put it back, because under a new key a repeated call would run again. "
                    + "If it is gone for good, make another with 'pbft keys id --create FILE'."
            );
        }
    }

    private static string ClientKeyIn(string journalDirectory) =>
        Path.Combine(journalDirectory, Folder, ConfigFolder.ClientKey);

    /// <summary>
    /// Throws if the role authority has changed since the first start. The authority is hashed into the cluster's id,
    /// so the journals would detect the change too. But their error could not name the original value.
    /// </summary>
    private static void RequireRoleAuthority(string folder, RoleAuthorityList roleAuthority)
    {
        var path = Path.Combine(folder, RoleAuthorityFile);
        var original = File.Exists(path) ? InputFile.ReadText(path, TextKind.Settings).Trim() : "";
        if (roleAuthority.Matches(original))
            return;
        throw new JournalMismatchException(
            $"The cluster in {Path.GetDirectoryName(folder)} was founded with RoleAuthority '{original}', but Pbft:RoleAuthority is now '{roleAuthority}'. "
                + $"It cannot change, so set it back. Nothing was changed. {LocalStorage.HowToStartEmpty(Path.GetDirectoryName(folder)!)}"
        );
    }

    private static void SaveRoleAuthority(string folder, RoleAuthorityList roleAuthority)
    {
        var path = Path.Combine(folder, RoleAuthorityFile);
        File.WriteAllText(path, roleAuthority + "\n");
        using var file = File.OpenHandle(path, access: FileAccess.Write);
        FileSync.Flush(file, path);
    }

    private static bool HasJournal(string journalDirectory, int replica)
    {
        var path = ConfigFolder.JournalOf(journalDirectory, replica);
        return Directory.Exists(path) && Directory.EnumerateFiles(path, "*.segment").Any();
    }

    /// <summary>Creates all keys atomically, in a temporary folder that is renamed when it is complete.</summary>
    private static void Create(string folder, int replicas, RoleAuthorityList roleAuthority)
    {
        var unfinished = folder + ".new";
        if (Directory.Exists(unfinished))
            Directory.Delete(unfinished, recursive: true);
        new DirectoryStorage(Path.GetDirectoryName(folder)!).MakeDirectory();
        PrivateFiles.CreateDirectory(unfinished);
        for (var i = 0; i < replicas; i++)
        {
            using var key = KeyPair.Create();
            KeyFile.Save(PathOf(unfinished, i), key);
        }

        using var client = KeyPair.Create();
        KeyFile.Save(Path.Combine(unfinished, ConfigFolder.ClientKey), client);
        if (!roleAuthority.IsEmpty)
            SaveRoleAuthority(unfinished, roleAuthority);
        for (var i = 0; i < replicas; i++)
            new BootstrapMarker(ConfigFolder.JournalOf(Path.GetDirectoryName(folder)!, i)).Create();
        new DirectoryStorage(unfinished).FlushDirectory(); // the keys must be on disk before any journal is
        FileSharing.MoveDirectory(unfinished, folder);
        new DirectoryStorage(Path.GetDirectoryName(folder)!).FlushDirectory();
    }

    private static string PathOf(string folder, int replica) => ConfigFolder.ReplicaKeyIn(folder, replica);
}
