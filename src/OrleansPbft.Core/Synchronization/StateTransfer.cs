using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// Fetches the state at the stable checkpoint when this replica lacks it, or the pages of it that are damaged.
/// </summary>
/// <remarks>
/// <para>The promise: a transfer or repair is reported only when the journal has saved its state.</para>
/// <para>Chunks come from several donors at once, and each is verified against the certified digest (TOCS 2002, section
/// 6.2). Meanwhile the replica goes on voting. If the checkpoint moves on, the download is finished all the same. The
/// next one then needs only what has changed since, so they get shorter while pages come faster than they
/// change.</para>
/// </remarks>
internal sealed class StateTransfer(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    /// <summary>
    /// How many status intervals a donor has for its answer. Each answer that it still owes doubles this.
    /// </summary>
    private const int TimeoutIntervals = 4;

    private const int MaxTimeoutDoublings = 4;

    /// <summary>
    /// How often one donor is asked in a status interval. It serves twice as many, however the intervals overlap.
    /// </summary>
    public const int MaxRequests = 32;

    /// <summary>How many local pages are read in one step. The walk then pauses for as long as that took.</summary>
    private const int PagesPerSlice = 256;

    private readonly Donor[] _donors =
    [
        .. context.Options.Cluster.All.Without(context.Self).ToIndexes().Select(static index => new Donor(new(index))),
    ];
    private readonly Queue<Finished> _unsaved = [];
    private StateDownload? _download;
    private Instant _intervalBegan = new(long.MinValue / 2);
    private int _nextDonor;
    private bool _hasFailed; // the fetched state did not fit these services and options
    private bool _isUnavailable; // too few donors have the download's target
    private long _damage; // as counted when this transfer began
    private long _repairedDamage;
    private (long Chunks, long Bytes) _taken; // by the earlier downloads of this transfer
    private int _sliceLeft = PagesPerSlice;
    private Instant _sliceBegan; // the step that used up the slice
    private Instant? _nextSliceAt; // null until a later step shows how long that took

    /// <inheritdoc cref="IReplicaState.IsFetchingState"/>
    public bool IsFetching => Replica.NeedsState || LacksPages;

    /// <summary>True from when a damaged page is found, until all are repaired and saved.</summary>
    public bool IsDamaged =>
        LacksPages || (_unsaved.Count > 0 && _unsaved.Any(static one => one.Kind == ProtocolEventKind.StateRepaired));

    /// <summary>The state that it fetches or verifies, if it has the header.</summary>
    public StateSnapshot? Target => _download?.Target;

    /// <summary>How many bytes of the state are there, and how many it has. Null if none is being fetched.</summary>
    public (long Present, long Total)? Progress =>
        _download is { } one ? (one.BytesPresent, one.Target?.Bytes ?? 0) : null;

    public override Instant NextDue =>
        _download is null
            ? (IsFetching && !_hasFailed ? Now : Instant.Never)
            : _donors.Aggregate(
                _download.CanWalk ? _nextSliceAt ?? new(Now.Microseconds + 1) : Instant.Never,
                (due, donor) => Instant.Min(due, DueOf(donor))
            );

    /// <summary>
    /// True when at most f donors are usable. The others have probably dropped this state.
    /// </summary>
    private bool LacksDonors => _donors.Count(static donor => donor.IsUsable) <= Cluster.MaxFaulty;

    private bool LacksPages => state.Pages.Damage != _repairedDamage;

    /// <summary>Empties the cache, because damaged memory may be the cause.</summary>
    public void OnStateDiverged() => state.Pages.Clear();

    public void OnStalled() => _hasFailed = false;

    public void OnStateSaved(SequenceNumber saved)
    {
        while (_unsaved.TryPeek(out var finished) && finished.State.Sequence <= saved)
        {
            _unsaved.Dequeue();
            Report(finished.Kind, finished.State.Sequence, finished.State.Digest, amount: finished.Amount);
        }
    }

    public override void Poll()
    {
        if (!IsFetching || _hasFailed)
            return;
        if (_download is null)
            Start();
        else if (_download.Sequence != LowWatermark && (_isUnavailable || _download.Target is null))
            Begin(_download.CompleteUpTo);
        Walk();
        while (_download!.IsComplete)
        {
            if (!Replica.NeedsState || _download.Sequence == LowWatermark)
            {
                Finish(_download.Target!);
                return;
            }

            Begin(_download.Sequence);
            Walk();
        }

        var hasTimedOut = false;
        foreach (var donor in _donors)
        {
            if (donor.Part is null || donor.Due > Now)
                continue;
            Release(donor);
            ReportDropped(donor.Id);
            hasTimedOut = true;
        }

        if (hasTimedOut && LacksDonors)
            OnUnavailable();
        if (Context.Events.Count == 0)
            RequestChunks();
    }

    public void OnChunks(Chunks chunks)
    {
        var donor = Array.Find(_donors, one => one.Id == chunks.Sender);
        Invariant.Require(donor is not null, "CHUNKS come only from peers");
        if (donor.Unanswered > 0)
            donor.Unanswered--;
        if (_download is not { } download || chunks.Sequence != download.Sequence || donor.IsFaulty)
        {
            Ignore(IgnoreReason.NotWanted, chunks.Sender);
            return;
        }

        // A late answer is as good as any, because every chunk is verified.
        var requested = donor.Part?.Ids ?? [];
        var wasUseful = false;
        foreach (var chunk in chunks.Items)
        {
            var outcome = download.Offer(chunk.Id, chunk.Bytes);
            // Another donor may have been quicker.
            wasUseful |= outcome == ChunkOutcome.Accepted || requested.Contains(chunk.Id);
            if (outcome != ChunkOutcome.Bad)
                continue;
            donor.IsFaulty = true;
            Accuse(new(EvidenceKind.WrongChunk, donor.Id, Replica.View, download.Sequence, download.Digest));
            break;
        }

        // A donor that sends only chunks that were not requested counts as one that lacks the state.
        donor.LacksState = !wasUseful && (chunks.Items.IsEmpty || requested.Any(download.Wants));
        Release(donor);
        if (!donor.IsUsable)
            ReportDropped(donor.Id);
        if (
            !download.IsComplete
            && donor.LacksState
            && (LacksDonors || Array.TrueForAll(_donors, static one => one.Part is null))
        )
            OnUnavailable();
    }

    private void OnUnavailable()
    {
        _isUnavailable |= LacksDonors;
        if (Replica.NeedsState)
            Raise(new ReplicaEvent.StateUnavailable());
    }

    /// <summary>Starts a transfer. After damage or a divergence, it verifies every local page.</summary>
    private void Start()
    {
        (_damage, _taken) = (state.Pages.Damage, default);
        (_sliceLeft, _nextSliceAt) = (PagesPerSlice, null);
        Report(
            LacksPages ? ProtocolEventKind.StateDamaged : ProtocolEventKind.TransferStarted,
            LowWatermark,
            Replica.Stable.Digest
        );
        foreach (var donor in _donors)
            (donor.IsFaulty, donor.Unanswered) = (false, 0);
        Begin(LacksPages || Replica.IsDiverged ? null : Replica.LastCertified);
    }

    /// <summary>Begins a download of the state at the stable checkpoint.</summary>
    private void Begin(SequenceNumber? completeUpTo)
    {
        Invariant.Require(!(completeUpTo > LowWatermark), "a download builds only on an earlier checkpoint");
        foreach (var donor in _donors)
            (donor.Part, donor.LacksState) = (null, false);
        // No certificate names the digest of the cluster's first state.
        var isInitial = LowWatermark == SequenceNumber.Zero;
        var own = isInitial ? state.Initial : Replica.FindSnapshot(LowWatermark);
        (_taken, _isUnavailable) = (Taken, false);
        _download = new(isInitial ? new(LowWatermark, own!.Digest) : Replica.Stable.Id, state, completeUpTo);
        if (own?.Digest == _download.Digest)
            _download.Begin(own.Header);
    }

    private (long Chunks, long Bytes) Taken =>
        (_taken.Chunks + (_download?.ChunksTaken ?? 0), _taken.Bytes + (_download?.BytesTaken ?? 0));

    private void Walk()
    {
        if (_sliceLeft == 0 && Now > _sliceBegan)
        {
            _nextSliceAt ??= Now.Plus(Now.Since(_sliceBegan));
            if (Now >= _nextSliceAt)
                (_sliceLeft, _nextSliceAt) = (PagesPerSlice, null);
        }

        if (_sliceLeft == 0)
            return;
        _sliceLeft -= _download!.Walk(_sliceLeft);
        _sliceBegan = Now;
    }

    /// <summary>Asks every donor without an outstanding request for the next chunks, in turns.</summary>
    private void RequestChunks()
    {
        var isNewInterval = Now >= _intervalBegan.Plus(Options.StatusInterval);
        var retriesAll = LacksDonors; // they may have the state by now, or name a newer one
        if (isNewInterval)
            _intervalBegan = Now;
        foreach (var donor in _donors)
        {
            if (isNewInterval)
                donor.Requests = 0;
            if (retriesAll)
                donor.LacksState = false;
        }

        for (var (i, first) = (0, _nextDonor); i < _donors.Length; i++)
        {
            var index = (first + i) % _donors.Length;
            var donor = _donors[index];
            if (!donor.IsUsable || donor.Part is not null || donor.Requests >= MaxRequests)
                continue;
            if (NextPart() is not { } part)
                return;
            donor.Part = part;
            donor.Due = Now.Plus(
                Options.StatusInterval * (TimeoutIntervals << Math.Min(donor.Unanswered, MaxTimeoutDoublings))
            );
            Invariant.RequireAtMost(part.Ids.Length, FetchChunks.MaxIds, "a FETCH-CHUNKS is within its limit");
            donor.Requests++;
            donor.Unanswered++;
            _nextDonor = index + 1;

            // An answer may have room for only some chunks, so every other donor of a part begins at its end.
            var ids = part.Donors % 2 == 1 ? part.Ids : [.. part.Ids.Reverse()];
            Emit(Effect.Send(donor.Id, new FetchChunks(_download!.Sequence, ids, Self)));
        }
    }

    /// <summary>
    /// Chooses chunks that nobody was asked for. If there are none, chooses chunks that at most f donors were asked
    /// for, because those may all be Byzantine.
    /// </summary>
    private Part? NextPart()
    {
        var ids = ImmutableArray.CreateBuilder<PageId>();
        while (ids.Count < FetchChunks.MaxIds && _download!.TryNextWanted(out var id))
            ids.Add(id);
        if (ids.Count > 0)
            return new(ids.ToImmutable());

        var open = _donors
            .Select(static donor => donor.Part)
            .Where(part => part?.Donors <= Cluster.MaxFaulty && part.Ids.Any(_download!.Wants))
            .MinBy(static part => part!.Donors);
        if (open is not null)
            open.Donors++;
        return open;
    }

    /// <summary>Ends a donor's request. Its chunks that are still missing can be asked of others.</summary>
    private void Release(Donor donor)
    {
        foreach (var id in donor.Part?.Ids ?? [])
            _download!.Release(id);
        donor.Part = null;
    }

    private void Finish(StateSnapshot target)
    {
        Invariant.Require(_download is { IsComplete: true }, "a transfer ends only when it has every page");
        var (taken, isRepair) = (Taken, _damage != _repairedDamage);
        (_download, _repairedDamage) = (null, _damage);
        if (Replica.NeedsState && !TryRestore(target))
            return;
        Emit(Effect.Persist(JournalRecordKind.StateFetched, Replica.View, target.Sequence, target.Digest, target));
        _unsaved.Enqueue(
            isRepair
                ? new(ProtocolEventKind.StateRepaired, target, taken.Chunks)
                : new(ProtocolEventKind.TransferCompleted, target, taken.Bytes)
        );
    }

    private bool TryRestore(StateSnapshot target)
    {
        // No certificate names the digest of the cluster's first state.
        var certified = LowWatermark == SequenceNumber.Zero ? state.Initial.Digest : Replica.Stable.Digest;
        Invariant.RequireEqual(target.Digest, certified, "only the certified state replaces our own");
        try
        {
            _hasFailed = !state.Restore(target);
        }
        catch (DamagedPageException)
        {
            return false; // a page that was not looked at is damaged, so the next transfer looks at all
        }

        if (_hasFailed)
            ReportDropped(Self);
        else
            Raise(new ReplicaEvent.StateRestored(target));
        return !_hasFailed;
    }

    private Instant DueOf(Donor donor) =>
        donor.Part is not null ? donor.Due
        : donor.Requests >= MaxRequests ? _intervalBegan.Plus(Options.StatusInterval)
        : Instant.Never;

    private void ReportDropped(ReplicaId donor) => Report(ProtocolEventKind.DonorDropped, LowWatermark, about: donor);

    /// <summary>What to report once the state is saved.</summary>
    private sealed record Finished(ProtocolEventKind Kind, StateSnapshot State, long Amount);

    /// <summary>A peer as a source of chunks.</summary>
    private sealed class Donor(ReplicaId id)
    {
        public ReplicaId Id => id;

        /// <summary>What it was asked for; null if no request is outstanding.</summary>
        public Part? Part { get; set; }

        public Instant Due { get; set; }

        /// <summary>How often it was asked in this status interval.</summary>
        public int Requests { get; set; }

        /// <summary>How many answers it still owes, also to requests that have timed out.</summary>
        public int Unanswered { get; set; }

        public bool LacksState { get; set; }

        public bool IsFaulty { get; set; }

        public bool IsUsable => !LacksState && !IsFaulty;
    }

    /// <summary>Chunks that are requested together, from one donor or several.</summary>
    private sealed class Part(ImmutableArray<PageId> ids)
    {
        public ImmutableArray<PageId> Ids => ids;

        public int Donors { get; set; } = 1;
    }
}
