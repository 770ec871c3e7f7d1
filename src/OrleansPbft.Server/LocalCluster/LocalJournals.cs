namespace OrleansPbft.Server;

/// <summary>
/// Opens the journals of a local cluster before the replicas are created. Closes the journals after the replicas have
/// stopped.
/// </summary>
/// <param name="options">The silo's options, which name the journal directory, if any.</param>
/// <param name="services">Makes the services with which the stored data is checked.</param>
/// <param name="log">Receives messages about missing journals and changed programs.</param>
/// <param name="media">Opens the storage at a path. The file system by default.</param>
internal sealed class LocalJournals(
    IOptions<PbftOptions> options,
    AddedServices services,
    ILogger<LocalJournals> log,
    Func<string, IJournalStorage>? media = null
) : IDisposable
{
    private readonly Dictionary<ReplicaId, JournalDirectory> _directories = [];
    private readonly List<ReplicaJournal> _opened = [];

    /// <summary>Opens the journals of a local cluster, if it has a journal directory.</summary>
    /// <exception cref="JournalException">
    /// A journal is in use, damaged, lost, unreadable or another replica's, or has data that this build would lose.
    /// </exception>
    public Dictionary<ReplicaId, RecoveredJournal> Open(EpochContext cluster, ApplicationProgram program)
    {
        if (!options.Value.HasJournals)
            return [];
        var (root, identity) = (options.Value.JournalDirectory, program.Identify());
        // Taking a lock writes its owner's name, so refuse a newer version before that. Another silo may still change
        // the limits until the locks are taken, so they are read again afterwards.
        ReadLimits();
        if (cluster.Origin is not null)
            JournalAccessException.Guard(root, () =>
                RestoredJournals.Create(root, cluster, services.Create(cluster).Select(static service => service.Name))
            );
        var present = cluster.Hosted.Where(Exists).ToArray();
        foreach (var replica in present)
            Acquire(cluster.Id, replica);
        var limits = ReadLimits();
        var previous = present
            .Select(replica => Access(replica, () => _directories[replica].Program))
            .FirstOrDefault(recorded => recorded != identity.ToString());
        var batches = new JournaledBatches();
        // The classes name most migrated values, so only another choice makes the start read the state.
        string[] migrated = Consent.FindWrongChoice([]) is null ? [] : FindMigrated(cluster, program);
        var doubt = Consent.FindWrongChoice(migrated);
        foreach (var replica in previous is null && limits.IsCurrent && doubt is null ? [] : present)
            Access(replica, () => batches.Add(_directories[replica].ReadRecords()));
        limits.RequireVersionOf(batches.Highest);
        if (doubt is not null && present is not [])
            doubt = PreviewStored(cluster, program, limits, batches) is { } found
                ? Consent.FindWrongChoice(migrated.Concat(MigratedIn(found)))
                : doubt;
        if (doubt is not null)
            throw new JournalMismatchException($"Pbft:AllowRemovals is wrong, so nothing was changed. {doubt}");
        if (previous is not null)
            RequireNoLosses(
                identity.DescribeChangeFrom(previous),
                PreviewStored(cluster, program, limits, batches) is { } preview
                    ? ReasonsToRefuse(preview)
                    :
                    [
                        "No replica has an undamaged state to check. The previous build can repair them from each other.",
                    ]
            );

        var recovered = present.ToDictionary(static replica => replica, Open);
        var lost = cluster.Hosted.Except(present).Where(replica => !IsNew(replica)).ToArray();
        var outdated = Array.FindAll(present, replica => IsOutdated(cluster, replica, recovered));
        RequireEnough(cluster, lost, outdated);
        foreach (var replica in outdated)
            log.JournalOutdated(replica, PathOf(replica));
        foreach (var replica in lost)
            log.JournalMissing(replica, PathOf(replica));
        foreach (var replica in cluster.Hosted.Except(present))
        {
            Acquire(cluster.Id, replica);
            recovered.Add(replica, Open(replica));
        }

        foreach (var replica in cluster.Hosted)
            Access(replica, new BootstrapMarker(PathOf(replica)).Delete);
        foreach (var (replica, directory) in _directories)
            Access(replica, () => Record(directory, identity));
        JournalAccessException.Guard(root, () => LocalKeys.AddUnusedClientKey(options.Value));
        // This one atomic write is the switch to a new format version. No replica has run yet, so an older build can
        // still use everything that was written before it.
        if (!limits.IsCurrent)
            JournalAccessException.Guard(root, () => limits.Append(batches.Highest.Next));
        foreach (var journal in recovered.Values)
            journal.OptionsAt = limits.At;
        return recovered;

        LimitHistory ReadLimits() =>
            JournalAccessException.Guard(root, () => new LimitHistory(MediumOf(root), cluster.Options));
    }

    /// <summary>Waits for the last flush of each journal.</summary>
    public void Dispose()
    {
        _opened.ForEach(static journal => journal.Dispose());
        foreach (var directory in _directories.Values)
            directory.Dispose();
    }

    private static void Record(JournalDirectory directory, ProgramIdentity identity)
    {
        if (directory.Program != identity.ToString())
            directory.Program = identity.ToString();
    }

    private static IEnumerable<string> MigratedIn(UpgradePreview preview) =>
        preview.Removals.Where(static one => one.IsMigrated).Select(static one => one.Name).Concat(preview.Pasts.Keys);

    /// <summary>Lists the removals of the values that this build's migrations read, whatever is stored.</summary>
    private string[] FindMigrated(EpochContext cluster, ApplicationProgram program)
    {
        var empty = new ReplicatedState(cluster.Options, cluster.Id, services.Create(cluster));
        return [.. MigratedIn(program.Preview(empty.TakeSnapshot()))];
    }

    /// <param name="difference">How this build differs from the previous build.</param>
    private void RequireNoLosses(string difference, string[] losses)
    {
        if (losses.Length > 0)
        {
            throw new JournalMismatchException(
                $"The data in {options.Value.JournalDirectory} was written by other code: {difference}. Nothing was changed, and all data is still there. "
                    + $"This build would lose some of it:{string.Concat(losses.Select(static loss => $"\n  * {loss}"))}\n"
                    + $"Change the code as it says, or start the previous build. {HowToStartEmpty}"
            );
        }

        log.ProgramChanged(difference);
    }

    /// <summary>
    /// Replays the journals in memory, from the newest stored state that is intact, and has this build read the result.
    /// </summary>
    /// <returns>Null if no replica has such a state.</returns>
    private UpgradePreview? PreviewStored(
        EpochContext cluster,
        ApplicationProgram program,
        LimitHistory limits,
        JournaledBatches batches
    )
    {
        foreach (
            var replica in _directories.Keys.OrderByDescending(replica =>
                ReadStored(replica, static stored => stored?.Sequence.Value)
            )
        )
        {
            if (ReadStored(replica, Check) is { } preview)
                return preview;
        }

        return null;

        UpgradePreview? Check(StateSnapshot? stored)
        {
            var state = new ReplicatedState(
                cluster.Options,
                cluster.Id,
                stored?.Storage ?? new MemoryStateStorage(),
                ReplicatedState.DefaultCacheBytes,
                services.Create(cluster)
            )
            {
                OptionsAt = limits.At,
            };
            try
            {
                if (stored is not null && !state.Restore(stored))
                    return new([ApplicationProgram.CannotRestore], [], []);
                var last = batches.ApplyTo(state);
                return last.Sequence >= batches.Stable ? program.Preview(last) : null;
            }
            catch (DamagedStateException)
            {
                return null; // the replica repairs that after the start
            }
        }
    }

    /// <remarks>No call runs between this check and the start, so a grain type without data needs no consent.</remarks>
    private string[] ReasonsToRefuse(UpgradePreview preview) =>
        [
            .. preview.Losses,
            .. Consent
                .FindMissing(preview.Removals.Where(static removal => removal.TouchesData))
                .Select(static removal =>
                    $"{removal} To allow that, add {removal.Name} to Pbft:AllowRemovals. {Removal.Manual}"
                ),
            .. Consent
                .FindUnchosen(preview.Removals.Where(static removal => removal.TouchesData))
                .Select(static removal =>
                    $"A migration reads {removal.Name}. Choose whether its past stays readable in histories and the ledger: "
                    + $"add {PastChoice.Keep}{removal.Name} or {PastChoice.Hide}{removal.Name} to Pbft:AllowRemovals. {PastChoice.Manual}"
                ),
        ];

    /// <summary>Passes a replica's stored checkpoint to a function, or null if there is no verified checkpoint.</summary>
    private T ReadStored<T>(ReplicaId replica, Func<StateSnapshot?, T> read) => Access(replica, () =>
        {
            // Open the storage engine read-only, because merely opening it for writing would change its files.
            using var storage = new BufferedStateStorage(MediumOf(replica).CreateEngine(isReadOnly: true));
            return read(new StateStore(storage).State);
        });

    /// <summary>Returns true if another journal keeps a position that the replica has signed, and its own journal lacks.</summary>
    private static bool IsOutdated(
        EpochContext cluster,
        ReplicaId replica,
        Dictionary<ReplicaId, RecoveredJournal> journals
    )
    {
        var signer = new PositionSigner(cluster.Membership.Id, replica, cluster.KeyOf(replica));
        return journals.Values.Any(peer =>
            peer.Journal.Positions.KeptOf(replica) is { } kept
            && !journals[replica].Journal.Positions.Contains(kept.Position)
            && signer.HasSigned(kept)
        );
    }

    /// <summary>
    /// Throws if a local cluster has lost more than f journals, because confirmed requests may have been lost with
    /// them. Up to f replicas without a journal, or with an older copy, can fetch the state from their peers.
    /// </summary>
    private void RequireEnough(EpochContext cluster, ReplicaId[] missing, ReplicaId[] outdated)
    {
        var size = cluster.Options.Cluster;
        ReplicaId[] lost = [.. missing, .. outdated];
        if (lost.Length <= size.MaxFaulty)
            return;
        var copies = outdated is []
            ? ""
            : $"An older copy counts as lost, and stands in for {string.Join(", ", outdated)}. ";
        throw new JournalLostException(
            $"The journals of {string.Join(", ", lost)} are lost, and the cluster in {options.Value.JournalDirectory} is not new. At most {size.MaxFaulty} of "
                + $"{size.Replicas} replicas can lose their journals at a time. {copies}Put their folders back. {HowToStartEmpty}"
        );
    }

    private RemovalConsent Consent => RemovalConsent.Parse(options.Value.AllowRemovals);

    private string HowToStartEmpty => LocalStorage.HowToStartEmpty(options.Value.JournalDirectory);

    private void Acquire(ClusterId cluster, ReplicaId replica) =>
        _directories.Add(
            replica,
            Access(replica, () => JournalDirectory.Acquire(MediumOf(replica), cluster, replica, new()))
        );

    private RecoveredJournal Open(ReplicaId replica)
    {
        var recovered = Access(replica, _directories[replica].Open);
        _opened.Add(recovered.Journal);
        return recovered;
    }

    private bool Exists(ReplicaId replica) =>
        Access(replica, () =>
            MediumOf(replica).List().Any(static name => name.EndsWith(".segment", StringComparison.Ordinal))
        );

    private bool IsNew(ReplicaId replica) => Access(replica, () => new BootstrapMarker(PathOf(replica)).Exists);

    private void Access(ReplicaId replica, Action use) => Access(replica, () =>
        {
            use();
            return true;
        });

    private T Access<T>(ReplicaId replica, Func<T> use)
    {
        try
        {
            return JournalAccessException.Guard(PathOf(replica), use);
        }
        catch (JournalMismatchException other) // as when another program has used the same directory
        {
            throw new JournalMismatchException($"{other.Message} {HowToStartEmpty}");
        }
    }

    private IJournalStorage MediumOf(ReplicaId replica) => MediumOf(PathOf(replica));

    private IJournalStorage MediumOf(string path) => media?.Invoke(path) ?? new DirectoryStorage(path);

    private string PathOf(ReplicaId replica) => ConfigFolder.JournalOf(options.Value.JournalDirectory, replica.Index);
}
