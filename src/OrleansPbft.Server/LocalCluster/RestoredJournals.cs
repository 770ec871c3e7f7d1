namespace OrleansPbft.Server;

/// <summary>Turns the state that a <see cref="LocalRestore"/> has saved into the journals of a local cluster.</summary>
/// <remarks>
/// Each replica's folder appears complete or not at all, and one that exists is never changed. The saved state is
/// deleted last, so the next start continues after a crash.
/// </remarks>
internal static class RestoredJournals
{
    /// <summary>True if a directory was restored, and no silo has accepted it yet.</summary>
    public static bool IsUnused(string root) =>
        File.Exists(Path.Combine(root, LocalOrigin.FileName))
        && File.Exists(Path.Combine(root, ConfigFolder.RecoveredState))
        && !Directory.Exists(ConfigFolder.JournalOf(root, 0));

    /// <summary>Creates the journals that are still missing, if the directory has a saved state.</summary>
    /// <param name="services">The names of the tables of this silo's services.</param>
    /// <exception cref="JournalException">The state does not fit this silo's settings, or is damaged.</exception>
    public static void Create(string root, EpochContext cluster, IEnumerable<string> services)
    {
        var (directory, path) = (new DirectoryStorage(root), Path.Combine(root, ConfigFolder.RecoveredState));
        if (cluster.Origin is not { } origin || !File.Exists(path))
            return;
        using var held = directory.TryLock(FileNames.Lock)
            ?? throw new JournalInUseException(directory.Name, "another silo, which restores it");
        RequireSettings(directory.Name, cluster, origin, services);
        if (IsUnused(root))
            new LimitHistory(directory, cluster.Options).Append(cluster.Options.Start.Sequence.Next);
        foreach (var replica in cluster.Hosted)
        {
            if (ConfigFolder.JournalOf(root, replica.Index) is var folder && !Directory.Exists(folder))
                CreateJournal(folder, path, cluster, replica);
        }

        directory.FlushDirectory();
        directory.Delete(ConfigFolder.RecoveredState);
        directory.FlushDirectory();
    }

    private static void RequireSettings(
        string root,
        EpochContext cluster,
        LocalOrigin origin,
        IEnumerable<string> services
    )
    {
        var stored = origin.State.Read().Header.Tables.Skip(1).Select(static table => table.Name).ToArray();
        var own = LocalSetup.Of(cluster.Service, cluster.RoleAuthority, cluster.Options);
        var missing = origin.Setup?.ListSettings().Except(own.ListSettings()).ToArray() ?? [];
        if (cluster.Options.FormatVersion < origin.FormatVersion)
            throw Refuse($"Set Pbft:FormatVersion to {origin.FormatVersion}, because the version cannot be lowered.");
        if (origin.Parameters is not null && missing is [_, ..])
            throw Refuse($"Set {string.Join(' ', missing)}. To change them, recover again with --new-settings.");
        if (!stored.SequenceEqual(services))
            throw Refuse($"Its services were {string.Join(", ", stored)}. Set Pbft:Service and Pbft:LedgerMiB to fit.");
        if (origin.Parameters is { } parameters && parameters != cluster.Membership.Parameters.ToHex())
            throw Refuse(
                "The backup does not record their values. Set its RoleAuthority, its CheckpointInterval and its limits of requests. To change them, recover again with --new-settings."
            );

        JournalMismatchException Refuse(string advice) =>
            new($"{root} has the backup of a cluster with other settings. Nothing was changed. {advice}");
    }

    private static void CreateJournal(string folder, string statePath, EpochContext cluster, ReplicaId replica)
    {
        var unfinished = new DirectoryStorage(folder + ".new");
        if (Directory.Exists(unfinished.Name))
            Directory.Delete(unfinished.Name, recursive: true);
        unfinished.MakeDirectory();
        try
        {
            using var saved = BackupFile.Open(statePath, isCertified: false);
            if (!saved.State.Header.Encode().AsSpan().SequenceEqual(cluster.Origin!.State.Header))
                throw new InvalidDataException($"It is not the state that {LocalOrigin.FileName} names.");
            using var rows = new BufferedStateStorage(unfinished.CreateEngine());
            var state = saved.State.CopyTo(rows, cluster.Options.Start);
            JournalDirectory.Create(unfinished, cluster.Id, replica, state, new(), rows);
        }
        catch (InvalidDataException damaged)
        {
            throw new JournalMismatchException($"{statePath} cannot be used. {damaged.Message} Recover again.");
        }

        FileSharing.MoveDirectory(unfinished.Name, folder);
    }
}
