using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Journal.Storage;

namespace OrleansPbft.Journal.Recovery;

/// <summary>What a recovery reads. Nothing of it is changed.</summary>
/// <param name="Backup">The path of a backup; null for none.</param>
/// <param name="Journals">The journal directories of stopped members.</param>
/// <param name="Skipped">The sequence numbers whose batches are left out.</param>
/// <param name="Until">The last sequence number to execute; null for all that are found.</param>
internal sealed record RecoverySources(string? Backup, string[] Journals, long[] Skipped, long? Until);

/// <summary>
/// Finds the newest state that a backup and surviving journals lead to, when the cluster cannot go on (ADR 0050). It
/// trusts the journals, and refuses those that contradict each other.
/// </summary>
internal sealed class StateRecovery
{
    private readonly RecoverySources _sources;
    private readonly RecoveryPages _pages;
    private readonly Dictionary<long, EpochLog> _logs = [];
    private readonly List<string> _report = [];
    private readonly Dictionary<string, long> _epochOfJournal = [];

    /// <summary>Reads all sources.</summary>
    /// <param name="sources">What to read.</param>
    /// <param name="pages">Keeps the states, also the result.</param>
    /// <exception cref="InvalidDataException">A source is damaged, empty, or of another cluster. The message names it.</exception>
    /// <exception cref="IOException">A source cannot be read.</exception>
    public StateRecovery(RecoverySources sources, RecoveryPages pages)
    {
        (_sources, _pages) = (sources, pages);
        var clusters = sources.Journals.Select(path => Read(path, () => ReadJournal(path))).ToList();
        if (sources.Backup is { } backup)
            clusters.Add(Read(backup, () => ReadBackup(backup)));
        Cluster = clusters.Aggregate(static (newest, one) => newest.Newest(one));
    }

    /// <summary>The history of the cluster, as far as any source knows it.</summary>
    public ClusterFile Cluster { get; }

    /// <summary>What was used and what may be lost, in sentences. <see cref="Run"/> writes it.</summary>
    public IReadOnlyList<string> Report => _report;

    /// <summary>Executes what follows the newest saved state.</summary>
    /// <param name="createServices">Makes all services of an epoch. It is called only if there is something to execute.</param>
    /// <exception cref="InvalidDataException">The sources contradict each other, or have no state.</exception>
    public StateSnapshot Run(Func<ClusterConfiguration, IStateMachine[]> createServices)
    {
        try
        {
            var state = Execute(createServices);
            state.Verify();
            return state;
        }
        catch (DamagedPageException damaged)
        {
            throw new InvalidDataException(
                "A page of the state is missing or damaged in all of these sources. Give more journals, or a backup.",
                damaged
            );
        }
    }

    private StateSnapshot Execute(Func<ClusterConfiguration, IStateMachine[]> createServices)
    {
        var (epoch, state) = FindBase();
        _report.Add(
            state is null
                ? "It starts from the empty state."
                : $"It starts from the saved state at {state.Sequence}, in epoch {epoch}."
        );
        var hasEnded = true;
        for (; hasEnded && epoch <= Cluster.Current.Epoch; epoch++)
        {
            // An epoch's last state is also the first of the next.
            if (
                state is not null
                && epoch < Cluster.Current.Epoch
                && state.Sequence.Value == Cluster.Certificates[(int)epoch].State.Sequence
            )
                continue;
            hasEnded = Execute(Cluster.Configurations[(int)epoch], createServices, ref state);
        }

        if (state is null)
            throw new InvalidDataException(
                _logs.Values.SelectMany(static log => log.States).MinBy(static one => one.Sequence) is { } oldest
                    ? $"The oldest state of these sources is at {oldest.Sequence}, so it has what you want to leave out. Give an older backup."
                    : "These journals have neither a state nor a batch from the cluster's start. Give more journals, or a backup."
            );
        ReportRisk(state.Sequence, hasEnded);
        return state;
    }

    private static ClusterFile Read(string path, Func<ClusterFile> read)
    {
        try
        {
            return read();
        }
        catch (Exception damaged) when (damaged is JournalException or InvalidDataException)
        {
            // Without the advice that a silo's operator gets.
            var problem = damaged is JournalDamagedException at
                ? $"It is damaged in {at.File} at byte {at.Offset}: {at.Problem}."
                : damaged.Message;
            throw new InvalidDataException($"{path} cannot be used. {problem} Leave it out.", damaged);
        }
    }

    private ClusterFile ReadBackup(string path)
    {
        using var backup = BackupFile.Open(path);
        LogOf(backup.Cluster.Current.Epoch).States.Add(backup.CopyTo(_pages));
        return backup.Cluster;
    }

    private ClusterFile ReadJournal(string path)
    {
        var storage = new DirectoryStorage(path);
        var cluster = MemberDirectory.ReadCluster(storage)
            ?? throw new InvalidDataException(
                $"It is no member's journal directory: it has no {ConfigFolder.Cluster}."
            );
        using var held = MemberDirectory.LockForReading(storage);
        _pages.Add(storage);
        foreach (var configuration in cluster.Configurations)
        {
            if (
                JournalDirectory.ReadOnly(MemberDirectory.JournalOf(storage, configuration.Epoch), _pages)
                is not var (id, records)
            )
                continue;
            if (id != configuration.Membership.Id)
                throw new InvalidDataException($"Its journal of epoch {configuration.Epoch} is of another cluster.");
            foreach (var record in records)
                LogOf(configuration.Epoch).Add(record);
            _epochOfJournal[storage.Name] = configuration.Epoch;
        }

        return cluster;
    }

    private EpochLog LogOf(long epoch) => _logs.TryGetValue(epoch, out var log) ? log : _logs[epoch] = new();

    private (long Epoch, StateSnapshot? State) FindBase()
    {
        var states = _logs
            .SelectMany(static log => log.Value.States.Select(state => (Epoch: log.Key, State: state)))
            .Where(one => !(one.State.Sequence.Value > _sources.Until))
            .Where(one => _sources.Skipped.All(skipped => skipped > one.State.Sequence.Value))
            .ToArray();
        foreach (
            var same in states
                .GroupBy(static one => one.State.Sequence)
                .Where(static same => same.DistinctBy(static one => one.State.Digest).Count() > 1)
        )
            throw new InvalidDataException(
                $"The sources have different states at {same.Key}. Give only those that you trust."
            );
        if (states.Length > 0)
            return states.MaxBy(static one => (one.State.Sequence, one.Epoch));
        return Cluster.Founding.Recovered == default
            ? (0, null)
            : throw new InvalidDataException("These sources have no state. Give more journals, or a backup.");
    }

    /// <returns>True if the epoch has ended.</returns>
    private bool Execute(
        ClusterConfiguration configuration,
        Func<ClusterConfiguration, IStateMachine[]> createServices,
        ref StateSnapshot? snapshot
    )
    {
        var (log, first) = (LogOf(configuration.Epoch), (snapshot?.Sequence ?? default).Next);
        if (FindBatch(log, first, out _) is null)
            return false;
        var state = new ReplicatedState(
            configuration.Options,
            configuration.Membership.Id,
            new PageStore(_pages),
            createServices(configuration)
        );
        if (snapshot is not null && !state.Restore(snapshot))
            throw new InvalidDataException(
                $"This program cannot read the state at {snapshot.Sequence}. Use the build that the cluster ran."
            );
        var (outbox, prepared) = (new Outbox(), 0);
        for (var n = first; !state.HasEnded && FindBatch(log, n, out var isCommitted) is { } batch; n = n.Next)
        {
            var isSkipped = _sources.Skipped.Contains(n.Value);
            if (isSkipped)
                _report.Add(
                    $"Lost: the requests of {n}, which is skipped ({batch.Requests.Length} in all). Later calls may have other results than their callers got."
                );
            prepared += isCommitted ? 0 : 1;
            if (!state.Execute(n, isSkipped ? BatchEncoding.Null : batch, View.Initial, default, outbox))
                throw new DamagedPageException();
            outbox.Clear();
            if (
                !_sources.Skipped.Any(one => one <= n.Value)
                && log.Certified.TryGetValue(state.LastExecuted, out var digest)
                && digest != state.ComputeDigest()
            )
            {
                throw new InvalidDataException(
                    $"Executing the journals gives another state at {state.LastExecuted} than the cluster certified. Use the build that the cluster ran, or a backup from there on."
                );
            }
        }

        snapshot = state.TakeSnapshot();
        _report.Add(
            $"It executes {first} to {snapshot.Sequence}."
                + (
                    prepared == 0
                        ? ""
                        : $" {prepared} of these batches were only prepared: their callers may have got no answer."
                )
        );
        return state.HasEnded;
    }

    private Batch? FindBatch(EpochLog log, SequenceNumber sequence, out bool isCommitted)
    {
        isCommitted = false;
        return sequence.Value > _sources.Until ? null : log.Find(sequence, out isCommitted);
    }

    private void ReportRisk(SequenceNumber last, bool hasLastEpochEnded)
    {
        var known = _logs.Values.Select(static log => log.Highest).Append(Cluster.Start.Sequence).Max();
        if (known > last)
            _report.Add($"Lost: everything after {last}. The cluster got at least as far as {known}.");

        // Each acknowledged batch was prepared by a quorum, so it is in any n - q + 1 journals.
        var size = Cluster.Current.Membership.Cluster;
        var (journals, needed) = (
            _epochOfJournal.Values.Count(one => one == Cluster.Current.Epoch),
            size.Replicas - size.Quorum + 1
        );
        if (hasLastEpochEnded)
            _report.Add($"May be lost: all calls after {last}. An epoch ends there, and no source has the next one.");
        else if (journals < needed)
            _report.Add(
                $"May be lost: calls that were acknowledged after {last}. Only {needed} journals together are sure to have all, and there are {journals}."
            );
        else if (known <= last && _sources is { Skipped: [], Until: null })
            _report.Add(
                $"No acknowledged call is lost, if these {journals} journals are up to date and no member has lied."
            );
    }

    /// <summary>What all sources together have of one epoch.</summary>
    private sealed class EpochLog
    {
        private readonly Dictionary<Digest, Batch> _batches = new()
        {
            [BatchEncoding.Null.Digest] = BatchEncoding.Null,
        };
        private readonly Dictionary<SequenceNumber, HashSet<Digest>> _committed = [];
        private readonly Dictionary<SequenceNumber, (View View, Digest Digest)> _prepared = [];

        public List<StateSnapshot> States { get; } = [];

        public Dictionary<SequenceNumber, Digest> Certified { get; } = [];

        /// <summary>The last sequence number that is known to have committed.</summary>
        public SequenceNumber Highest => _committed.Keys.Concat(Certified.Keys).DefaultIfEmpty().Max();

        public void Add(in JournalRecord record)
        {
            if (record.Subject is PrePrepare proposal)
                _batches.TryAdd(proposal.Digest, proposal.Batch);
            if (record.Subject is StateSnapshot state)
                States.Add(state);
            switch (record.Kind)
            {
                case JournalRecordKind.Committed:
                    _committed.TryAdd(record.Sequence, []);
                    _committed[record.Sequence].Add(record.Digest);
                    break;
                case JournalRecordKind.Prepared
                    when !_prepared.TryGetValue(record.Sequence, out var known) || known.View < record.View:
                    _prepared[record.Sequence] = (record.View, record.Digest);
                    break;
                case JournalRecordKind.Certificate:
                    Certified[record.Sequence] = record.Digest;
                    break;
            }
        }

        /// <summary>Finds the batch that committed, or else the one that was prepared in the latest view.</summary>
        public Batch? Find(SequenceNumber sequence, out bool isCommitted)
        {
            isCommitted = _committed.TryGetValue(sequence, out var digests);
            if (digests?.Count > 1)
            {
                throw new InvalidDataException(
                    $"The journals have committed different batches at {sequence}. Give only those that you trust, or stop before it: --until {sequence.Value - 1}"
                );
            }

            return isCommitted ? _batches.GetValueOrDefault(digests!.First())
                : _prepared.TryGetValue(sequence, out var entry) ? _batches.GetValueOrDefault(entry.Digest)
                : null;
        }
    }
}
