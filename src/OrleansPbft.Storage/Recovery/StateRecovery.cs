namespace OrleansPbft.Storage;

/// <summary>The inputs of a disaster recovery, which are only read.</summary>
/// <param name="Backup">The path of a backup file; null for none.</param>
/// <param name="Journals">The directories with the journals of stopped replicas.</param>
/// <param name="Skipped">The sequence numbers whose batches are left out.</param>
/// <param name="Until">The last sequence number to execute; null for all that are found.</param>
internal sealed record RecoverySources(string? Backup, string[] Journals, long[] Skipped, long? Until);

/// <summary>
/// <em>Disaster recovery</em>: rebuilds the newest possible state from a backup file and the surviving journals, when
/// the cluster cannot continue (docs/internals/trust.md#backups-and-recovery).
/// </summary>
/// <remarks>
/// If at most f journals lie, the result is a certified state plus calls that their clients really sent. The report
/// lists everything that was left out, and every batch that only f or fewer journals support. No code of the
/// application runs: its results and writes are in the batches, and are applied only with valid endorsements.
/// </remarks>
internal sealed class StateRecovery
{
    private readonly RecoverySources _sources;
    private readonly RecoveryStorage _storage;
    private readonly OfflineProgress? _progress;
    private readonly Dictionary<long, EpochLog> _logs = [];
    private readonly List<string> _report = [];
    private readonly Dictionary<(long Epoch, ReplicaId Replica), string> _journals = [];
    private readonly SortedDictionary<SequenceNumber, int> _unapplied = []; // how many outcomes a batch has lost
    private (long From, long Count) _replayed; // the batches after the state from which the recovery starts
    private bool _mayHaveLostCalls;
    private bool _hasAllCalls;

    /// <summary>Reads all sources.</summary>
    /// <exception cref="InvalidDataException">A source is damaged, empty, or of another cluster.</exception>
    public StateRecovery(RecoverySources sources, RecoveryStorage storage, OfflineProgress? progress = null)
    {
        (_sources, _storage, _progress) = (sources, storage, progress);
        var clusters = sources.Journals.Select(path => Read(path, () => ReadJournal(path))).ToList();
        if (sources.Backup is { } backup)
            clusters.Add(Read(backup, () => ReadBackup(backup)));
        Cluster = clusters.Aggregate(static (newest, other) => newest.Newest(other));

        // An epoch's last state is the first state of the next epoch. The cluster file proves these states, so they
        // count as certified in both epochs.
        foreach (var configuration in Cluster.Configurations)
        {
            LogOf(configuration).AddCertified(StartOf(configuration.Epoch));
            if (configuration.Epoch < Cluster.Current.Epoch)
                LogOf(configuration).AddCertified(StartOf(configuration.Epoch + 1));
        }
    }

    /// <summary>The cluster's epochs, as far as any source knows them.</summary>
    public ClusterFile Cluster { get; }

    /// <summary>
    /// Sentences for the operator about which sources were used and which calls may be lost. <see cref="Run"/>
    /// completes the report.
    /// </summary>
    public IReadOnlyList<string> Report => _report;

    /// <summary>Is called with each batch, and with the state before that batch. It must not change the state.</summary>
    public Action<ReplicatedState, Batch>? OnExecuting { get; init; }

    /// <summary>The configuration that applies after a recovered state, even if no source has its certificate.</summary>
    /// <exception cref="InvalidDataException">The configuration needs a newer release of OrleansPbft.</exception>
    public static ClusterConfiguration ConfigurationAfter(StateSnapshot state, ClusterFile cluster)
    {
        if (FindConfigurationAfter(state.Header, cluster) is { } certified)
            return certified;
        var table = state.OpenTables()[^1];
        var next = cluster.Current.Next(ConfigurationService.LastChangesOf(table));
        Invariant.RequireEqual(
            next.Digest,
            new Digest(table.Header),
            "only the newest epoch ends without a certificate"
        );
        return FormatVersions.FindUnsupported(next.Options) is { } unsupported
            ? throw new InvalidDataException(unsupported)
            : next;
    }

    /// <summary>Begins the first state of a new cluster, which has no sessions and a new ledger.</summary>
    /// <remarks>
    /// The old ledger may have grown beyond this state, so continuing from here could contradict the receipts that
    /// clients already hold.
    /// </remarks>
    public static StateBuffer BeginNewCluster(StateSnapshot state)
    {
        var (ledger, configuration) = (ILedger.TableName, IConfigurationService.TableName);
        var buffer = new StateBuffer(
            state.Without(0, state.Header.IndexOf(ledger), state.Header.IndexOf(configuration))
        );
        new SessionTable(new() { Cluster = new(1) }).State.CommitTo(buffer.Tables[0]); // no option changes an empty one
        return buffer;
    }

    /// <summary>Restores the newest certified state, and replays the journals' later batches.</summary>
    /// <param name="createServices">Makes all services of an epoch. It is called only if there is something to execute.</param>
    /// <exception cref="InvalidDataException">The sources contradict each other, or lack a state or a skipped batch.</exception>
    public StateSnapshot Run(Func<ClusterConfiguration, IReplicatedService[]> createServices)
    {
        foreach (var skipped in _sources.Skipped)
        {
            if (skipped < 1 || !_logs.Values.Any(log => FindBatch(log, new(skipped)) is not null))
                throw new InvalidDataException(
                    $"--skip {skipped} names no batch that this recovery would execute. Take the sequence number from the logs of the halted replicas, and give their journals."
                );
        }

        var (epoch, source, state) = FindBase();
        var from = state?.Sequence.Value ?? 0;
        _replayed = (
            from,
            Math.Min(_sources.Until ?? long.MaxValue, _logs.Values.Max(static log => log.Highest.Value)) - from
        );
        var start = state is null ? "the empty state" : $"the saved state at {state.Sequence} of {source}";
        _report.Add($"The recovery starts from {start}, in epoch {epoch}.");
        try
        {
            return ExecuteEpochs(epoch, state, createServices);
        }
        catch (DamagedStateException damaged)
        {
            throw new InvalidDataException(
                $"The copy of {start} in the temporary directory cannot be read. Check that disk.",
                damaged
            );
        }
    }

    /// <summary>Lists the journals' batches whose outcomes are not in the state that <see cref="Run"/> gave.</summary>
    /// <returns>The batches in order; null if the report says that no acknowledged call is lost.</returns>
    public IEnumerable<(SequenceNumber Sequence, Batch Batch)>? FindLeftOut(StateSnapshot recovered)
    {
        return _hasAllCalls
            ? null
            : _logs.Values.SelectMany(log => log.FindEndorsed(IsLeftOut)).OrderBy(static slot => slot.Sequence);

        bool IsLeftOut(SequenceNumber sequence) =>
            sequence > recovered.Sequence
            || _sources.Skipped.Contains(sequence.Value)
            || _unapplied.ContainsKey(sequence);
    }

    /// <summary>Finds the configuration that applies after a state; null if the cluster file lacks it.</summary>
    private static ClusterConfiguration? FindConfigurationAfter(StateHeader state, ClusterFile cluster) =>
        state.Tables[^1].Header is { Length: Digest.Bytes } named
            ? cluster.Configurations.LastOrDefault(configuration => configuration.Digest == new Digest(named.AsSpan()))
            : cluster.Founding;

    private static ClusterFile Read(string path, Func<ClusterFile> read)
    {
        try
        {
            return read();
        }
        catch (Exception unusable) when (unusable is JournalException or InvalidDataException)
        {
            // The exceptions' own messages give advice for starting a silo, which does not apply to a recovery.
            var problem = unusable switch
            {
                JournalInUseException => "Its silo still runs. Stop all silos first.",
                JournalDamagedException at =>
                    $"It is damaged in {at.File} at byte {at.Offset}: {at.Problem}. Get it again, or leave it out.",
                _ => unusable.Message,
            };
            throw new InvalidDataException($"{path} cannot be used. {problem}", unusable);
        }
    }

    private static bool IsJournalDirectory(string path) =>
        File.Exists(Path.Combine(path, ConfigFolder.Cluster))
        && (
            Directory.Exists(Path.Combine(path, RocksEngine.DirectoryName))
            || Directory.EnumerateDirectories(path, "epoch-*").Any()
        );

    /// <summary>
    /// True for the directory of a local cluster, and for the folder of one of its replicas. Those folders have their
    /// segments at the top, where a member has a folder for each epoch.
    /// </summary>
    private static bool IsOfLocalCluster(string path) =>
        Array.Exists([path, Path.GetFullPath("..", path)], static directory =>
            Directory.Exists(directory)
            && Enumerable
                .Range(0, ClusterSize.MaxReplicas)
                .Select(replica => ConfigFolder.JournalOf(directory, replica))
                .Any(static journal =>
                    Directory.Exists(journal) && Directory.EnumerateFiles(journal, "*.segment").Any()
                )
        ) && !IsJournalDirectory(path);

    private static string NamesOf(IEnumerable<string> sources) => string.Join(" and ", sources.Distinct());

    /// <summary>
    /// Counts the requests that have an outcome, but were not executed. An outcome applies only to the state on which
    /// it was computed, so leaving out an outcome voids all later ones.
    /// </summary>
    private static int CountUnapplied(Batch batch, SequenceNumber sequence, EffectBuffer replies)
    {
        var outcomeBytes = batch.OutcomeBytesByRequest();
        var executed = replies
            .Effects.ToArray()
            .Select(static effect => effect.ReplyMessage)
            .Where(reply => reply.Sequence == sequence);
        return batch
            .Requests.Where((_, i) => outcomeBytes.ElementAtOrDefault(i) > 0)
            .Select(static request => request.Id)
            .Except(executed.Select(static reply => reply.Request))
            .Count();
    }

    private ClusterFile ReadBackup(string path)
    {
        using var backup = BackupFile.Open(path);
        backup.Progress = _progress;
        var log = LogOf(backup.Cluster.Current);
        log.States.Add((path, backup.CopyTo(_storage.Create())));
        log.AddCertified(backup.Id);
        return backup.Cluster;
    }

    private ClusterFile ReadJournal(string path)
    {
        _progress?.Show("reading the journals", Array.IndexOf(_sources.Journals, path), _sources.Journals.Length);
        var storage = new DirectoryStorage(path);
        if (IsOfLocalCluster(storage.Name))
            throw new InvalidDataException(
                $"It belongs to a local cluster, and a recovery needs the journals of members. Start the local cluster's silo on its JournalDirectory, or on a copy of it. {BackupFile.LocalClusterAdvice}"
            );
        if (!IsJournalDirectory(storage.Name))
        {
            string[] near = [Path.Combine(path, ConfigFolder.Journals), Path.GetFullPath("..", storage.Name)];
            throw new InvalidDataException(
                "It is not a member's journal directory. "
                    + $"Give {Array.Find(near, IsJournalDirectory) ?? $"the one that has {ConfigFolder.Cluster} and the folders epoch-N"}."
            );
        }

        using var held = MemberDirectory.LockForReading(storage);
        var cluster = MemberDirectory.ReadCluster(storage)!;
        if (FormatVersions.FindUnsupported(cluster.Current.Options) is { } unsupported)
            throw new InvalidDataException(unsupported);
        var store = new StateStore(_storage.Add(storage));
        var original = _storage.AddOriginal(storage) is { } rows ? new StateStore(rows) : null;
        // The states need no verification yet, because each key range is checked against its hash when it is copied.
        StateSnapshot?[] states = [store.UnverifiedState, original?.UnverifiedState];
        foreach (var configuration in cluster.Configurations)
        {
            var epoch = configuration.Epoch;
            if (JournalDirectory.ReadOnly(MemberDirectory.JournalOf(storage, epoch), store) is not { } journal)
                continue;
            var (id, replica, records) = journal;
            if (id != configuration.Membership.Id || !configuration.Membership.Cluster.Contains(replica))
                throw new InvalidDataException($"Its journal of epoch {epoch} is from another cluster. Leave it out.");
            LogOf(configuration).Add(path, replica, records);
            var end = epoch < cluster.Current.Epoch ? cluster.UpTo(epoch + 1).Start.Sequence : (SequenceNumber?)null;
            foreach (var stored in states.OfType<StateSnapshot>())
            {
                if (stored.Sequence >= cluster.UpTo(epoch).Start.Sequence && !(stored.Sequence >= end))
                    LogOf(configuration).AddState(path, replica, stored);
            }

            if (!_journals.TryAdd((epoch, replica), path))
                _report.Add(
                    $"{_journals[(epoch, replica)]} and {path} both claim to be the journal of {configuration.Members[replica.Index].Name} in epoch {epoch}. They count as one."
                );
        }

        return cluster;
    }

    private EpochLog LogOf(ClusterConfiguration configuration) =>
        _logs.TryGetValue(configuration.Epoch, out var log) ? log : _logs[configuration.Epoch] = new(configuration);

    private CheckpointId StartOf(long epoch) => Cluster.UpTo(epoch).Start;

    /// <summary>
    /// Returns true if the operator has excluded no batch up to this sequence number, by skipping it or by stopping
    /// earlier.
    /// </summary>
    private bool IsWhollyKept(SequenceNumber sequence) => !(sequence.Value > _sources.Until) && !HasSkipped(sequence);

    private bool HasSkipped(SequenceNumber upTo) => _sources.Skipped.Any(skipped => skipped <= upTo.Value);

    /// <summary>Copies the newest certified state for which every key range is intact in some source.</summary>
    private (long Epoch, string? Source, StateSnapshot? State) FindBase()
    {
        List<(long Epoch, string Source, StateSnapshot State)> proven = [];
        foreach (var (epoch, log) in _logs)
        {
            foreach (var (source, state) in log.States)
            {
                if (log.Proves(state))
                    proven.Add((epoch, source, state));
                else
                    _report.Add($"Not used: the state at {state.Sequence} of {source}, which no certificate proves.");
            }
        }

        var usable = proven.FindAll(candidate => IsWhollyKept(candidate.State.Sequence));
        var conflict = usable
            .GroupBy(static candidate => candidate.State.Sequence)
            .FirstOrDefault(static same => same.DistinctBy(static candidate => candidate.State.Digest).Count() > 1);
        if (conflict is not null)
            throw new InvalidDataException(
                $"The sources have different certified states at {conflict.Key}. Give only those that you trust."
            );
        foreach (
            var (epoch, source, state) in usable
                .OrderByDescending(static candidate => (candidate.State.Sequence, candidate.Epoch))
                .DistinctBy(static candidate => candidate.State.Id)
        )
        {
            try
            {
                return (epoch, source, _storage.Assemble(_progress?.Watch("copying the state", state) ?? state));
            }
            catch (DamagedStateException)
            {
                _report.Add(
                    $"Not used: the state at {state.Sequence} of {source}, of which a part is missing or damaged in all sources."
                );
            }
        }

        if (Cluster.Founding.Recovered == default && FindBatch(_logs[0], SequenceNumber.Zero.Next) is not null)
            return (0, null, null);
        throw new InvalidDataException(
            usable.Count > 0
                ? "A part of each state is missing or damaged in all of these sources. Give more journals, or a backup."
            : proven.Count > 0
                ? $"The oldest state of these sources is at {proven.Min(static candidate => candidate.State.Sequence)}, so it already includes what you want to leave out. Give an older backup."
            : "These journals have neither a state nor a batch to start from. A state is usable only with its certificate. Give more journals, or a backup."
        );
    }

    private StateSnapshot ExecuteEpochs(
        long epoch,
        StateSnapshot? state,
        Func<ClusterConfiguration, IReplicatedService[]> createServices
    )
    {
        var hasEnded = true;
        for (; hasEnded && epoch <= Cluster.Current.Epoch; epoch++)
        {
            var (log, first) = (_logs[epoch], (state?.Sequence ?? default).Next);
            state = ExecuteCertified(log, state, createServices);
            (state, var prepared) = ExecuteUncertified(log, state, createServices);
            if (state.Sequence >= first)
                _report.Add(
                    $"The recovery executes {first} to {state.Sequence}."
                        + (
                            prepared == 0
                                ? ""
                                : $" {prepared} of these batches were only prepared: their callers may have received no reply."
                        )
                );

            ReportFindings(log);
            var next = FindConfigurationAfter(state.Header, Cluster);
            hasEnded = next?.Epoch != epoch;
            if (
                hasEnded
                && epoch < Cluster.Current.Epoch
                && (next?.Epoch != epoch + 1 || state.Sequence != StartOf(epoch + 1).Sequence)
            )
                throw new InvalidDataException(
                    $"The journals end epoch {epoch} in another way than the cluster certified. Give only those that you trust, or a backup of a later epoch."
                );
        }

        ReportRisk(state!.Sequence, hasEnded);
        return state;
    }

    /// <summary>
    /// Replays batches up to the last certified checkpoint that the journals reach. A matching digest at that
    /// checkpoint proves the replay correct, so these batches need no other check.
    /// </summary>
    /// <returns>The state at that checkpoint, or <paramref name="start"/> if no later checkpoint is reached.</returns>
    private StateSnapshot? ExecuteCertified(
        EpochLog log,
        StateSnapshot? start,
        Func<ClusterConfiguration, IReplicatedService[]> createServices
    )
    {
        var (certified, goal) = (start, log.Certified.Max(static checkpoint => checkpoint.Sequence));
        ReplicatedState? state = null;
        for (
            var n = (start?.Sequence ?? default).Next;
            n <= goal && IsWhollyKept(n) && state?.HasEnded != true && FindBatch(log, n) is { } chosen;
            n = n.Next
        )
        {
            state ??= Restore(log.Configuration, start, createServices);
            if (!Execute(log, state, chosen.Batch))
                continue;
            Invariant.Require(state.Store.Save(certified = state.Checkpoint), "it goes on from the stored checkpoint");
            state.Store.Storage.WriteOut();
            state.Store.Storage.Retain([certified.Rows]);
        }

        return certified;
    }

    /// <summary>Replays the batches after the last certified checkpoint, and leaves out requests that may be forged.</summary>
    /// <returns>The resulting state, and the number of batches that were prepared but that no journal has committed.</returns>
    private (StateSnapshot State, int Prepared) ExecuteUncertified(
        EpochLog log,
        StateSnapshot? start,
        Func<ClusterConfiguration, IReplicatedService[]> createServices
    )
    {
        var first = (start?.Sequence ?? default).Next;
        if (
            start is not null
            && (
                FindConfigurationAfter(start.Header, Cluster)?.Epoch != log.Configuration.Epoch
                || FindBatch(log, first) is null
            )
        )
            return (start, 0);
        var state = Restore(log.Configuration, start, createServices);
        List<(SequenceNumber Sequence, ChosenBatch Chosen)> executed = [];
        for (var n = first; !state.HasEnded && FindBatch(log, n) is { } chosen; n = n.Next)
        {
            Execute(log, state, Screen(log, n, chosen));
            executed.Add((n, chosen));
        }

        if (executed.FindAll(static slot => !slot.Chosen.IsConfirmed) is [var (from, _), ..] unconfirmed)
            _report.Add(
                $"Unconfirmed: {unconfirmed.Count} of the batches from {from} on, on the word of {NamesOf(unconfirmed.SelectMany(static slot => slot.Chosen.Sources))} alone. "
                    + $"Their calls are signed, but a liar could have chosen their order and their times, up to {state.LastTimestamp.ToDateTimeOffset():u}. "
                    + $"Give more journals, or leave them out: --until {from.Value - 1}"
            );
        return (state.TakeSnapshot(), executed.Count(static slot => !slot.Chosen.IsCommitted));
    }

    /// <summary>Removes skipped and possibly forged requests from an uncertified batch, and lists them in the report.</summary>
    private Batch Screen(EpochLog log, SequenceNumber sequence, ChosenBatch chosen)
    {
        const string Consequence = "Later calls may have other results than their callers got.";
        var batch = chosen.Batch;
        if (chosen.Dissenters is [_, ..])
            _report.Add(
                $"Not executed: another batch at {sequence}, which {NamesOf(chosen.Dissenters)} has. That of {NamesOf(chosen.Sources)} has more support, or a later view."
            );
        if (_sources.Skipped.Contains(sequence.Value))
        {
            _report.Add(
                $"Lost: the requests of {sequence}, which is skipped ({batch.Requests.Length} in all). {Consequence}"
            );
            return BatchEncoding.Null;
        }

        var unproven = log.FindUnproven(chosen);
        if (unproven.IsEmpty)
            return batch;
        _mayHaveLostCalls = true;
        _report.Add(
            $"Not executed: requests at {sequence} in the name of {NamesOf(unproven.Select(static request => $"{request.Id.Client}"))} ({unproven.Length} in all). "
                + $"Their signatures are wrong, and only {NamesOf(chosen.Sources)} has them. They may be forged or acknowledged: more journals can tell. {Consequence}"
        );
        // The batch keeps its original digest. The digest seeds the deterministic random numbers that services receive,
        // and those must be the same as in the first execution. The batch must not keep its encoding, or the bytes
        // beyond the remaining requests would be read as an outcome that nobody has verified.
        return new(
            batch.Timestamp,
            [.. batch.Requests.Where(request => !unproven.Contains(request))],
            ReadOnlyMemory<byte>.Empty,
            batch.Digest
        );
    }

    private ReplicatedState Restore(
        ClusterConfiguration configuration,
        StateSnapshot? snapshot,
        Func<ClusterConfiguration, IReplicatedService[]> createServices
    )
    {
        var state = new ReplicatedState(
            configuration.Options,
            configuration.Membership.Id,
            snapshot?.Storage ?? _storage.Create(),
            ReplicatedState.DefaultCacheBytes,
            createServices(configuration)
        );
        return snapshot is null || state.Restore(snapshot)
            ? state
            : throw new InvalidDataException(
                $"This program cannot read the state at {snapshot.Sequence}. Use a build with the same services."
            );
    }

    /// <summary>Executes the next batch.</summary>
    /// <returns>True if the resulting state is a certified checkpoint.</returns>
    private bool Execute(EpochLog log, ReplicatedState state, Batch batch)
    {
        OnExecuting?.Invoke(state, batch);
        var (sequence, output) = (state.LastExecuted.Next, new EffectBuffer());
        _progress?.Show("executing the batches", sequence.Value - _replayed.From, _replayed.Count);
        if (!state.Execute(sequence, batch, View.Initial, default, output))
            throw new DamagedStateException();
        if (CountUnapplied(batch, sequence, output) is > 0 and var count)
            _unapplied[sequence] = count;
        var reached = state.LastExecuted;
        if (HasSkipped(reached) || !log.Certified.Any(checkpoint => checkpoint.Sequence == reached))
            return false;
        return log.Certified.Contains(new(reached, state.ComputeDigest()))
            ? true
            : throw new InvalidDataException(
                $"Executing the journals gives another state at {reached} than the cluster certified. Either a journal lies, or this build has other services. "
                    + "Give more journals, or a backup from there on."
            );
    }

    private ChosenBatch? FindBatch(EpochLog log, SequenceNumber sequence) =>
        sequence.Value > _sources.Until ? null : log.Find(sequence);

    private void ReportFindings(EpochLog log)
    {
        if (log.Forgers.Count > 0)
            _report.Add(
                $"Not executed: batches of {NamesOf(log.Forgers)} with outcomes that their endorsements do not prove. They are forged."
            );
        if (log.Split.Count > 0)
            _report.Add(
                $"Split: {NamesOf(log.Split)} saw that no quorum could agree on a checkpoint. Calls after the last certified one may have other results than their callers got."
            );
    }

    private void ReportRisk(SequenceNumber last, bool hasLastEpochEnded)
    {
        if (_unapplied.Count > 0)
        {
            _mayHaveLostCalls = true;
            _report.Add(
                $"Lost: the requests for grains from {_unapplied.Keys.First()} on ({_unapplied.Values.Sum()} in all). Their outcomes rely on calls that are left out."
            );
        }

        var known = _logs.Values.Max(static log => log.Highest);
        if (known > last)
            _report.Add($"Lost: everything after {last}. The cluster got at least as far as {known}.");

        // Every acknowledged batch was prepared by a quorum. Any n - quorum + 1 journals intersect that quorum, so at
        // least one of them has the batch.
        var size = Cluster.Current.Membership.Cluster;
        var (journals, needed) = (
            _journals.Keys.Count(journal => journal.Epoch == Cluster.Current.Epoch),
            size.Replicas - size.Quorum + 1
        );
        if (hasLastEpochEnded)
            _report.Add($"May be lost: all calls after {last}. An epoch ends there, and no source has the next one.");
        else if (journals < needed)
            _report.Add(
                $"May be lost: calls that were acknowledged after {last}. Only {needed} journals together are sure to have all, and there are {journals}."
            );
        else
            _hasAllCalls = known <= last && !_mayHaveLostCalls && _sources is { Skipped: [], Until: null };
        if (_hasAllCalls)
            _report.Add(
                $"No acknowledged call is lost, if these {journals} journals are up to date and no member has lied."
            );
    }
}
