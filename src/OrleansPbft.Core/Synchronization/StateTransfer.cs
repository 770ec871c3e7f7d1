namespace OrleansPbft.Core;

/// <summary>
/// Runs state transfers and repairs. A <em>state transfer</em> fetches the state at the stable checkpoint when this
/// replica lacks it. A <em>repair</em> fetches only the ranges of that state that are damaged on its disk.
/// </summary>
/// <remarks>
/// <para>Chunks come from several donors at once. Each chunk is verified against the certified digest (TOCS 2002,
/// section 6.2), so a faulty donor can only waste time. Unless its state has diverged, the replica keeps voting
/// meanwhile. That is safe, because a vote depends on the log and not on the state.</para>
/// <para>If the stable checkpoint advances, the current download is still finished. The next download needs only the
/// changes since, so the replica catches up as long as it fetches changes faster than the cluster makes them.</para>
/// <para>A transfer or repair is reported as complete only when the journal has saved its state.</para>
/// </remarks>
internal sealed class StateTransfer(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    /// <summary>
    /// A donor's time-out, as a multiple of <see cref="ProtocolOptions.StatusInterval"/>. It doubles for each earlier
    /// request that the donor has not answered.
    /// </summary>
    private const int TimeoutIntervals = 4;

    private const int MaxTimeoutDoublings = 4;

    /// <summary>How often one donor is asked in a status interval, so that empty answers cause no busy loop.</summary>
    public const int MaxRequests = 32;

    /// <summary>
    /// How many local rows are applied or verified in one uninterrupted step, or slice. The work then pauses for a
    /// quarter of the time that the step took, so that the replica can handle messages.
    /// </summary>
    private const int RowsPerSlice = 4096;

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
    private long _damage; // the storage's damage counter when this transfer began
    private bool _isRepair;
    private Instant _renewAt; // when the donors are next asked to keep the target state
    private (long Chunks, long Bytes) _taken; // by the earlier downloads of this transfer
    private long _sliceLeft = RowsPerSlice;
    private Instant _sliceBegan; // when the last slice began (see RowsPerSlice)
    private Instant? _nextSliceAt; // null until the clock advances and shows how long the last slice took

    /// <summary>True from when damage is found, until all is repaired and saved.</summary>
    public bool IsDamaged =>
        state.IsLost
        || (_unsaved.Count > 0 && _unsaved.Any(static done => done.Kind == ProtocolEventKind.StateRepaired));

    /// <summary>
    /// The download's progress, with the longest chunk that has partly arrived. On a slow link, one large chunk may
    /// take minutes.
    /// </summary>
    public (long Present, long Total)? Progress =>
        _download?.Progress is var (done, total)
            ? (Math.Min(total, done + _donors.Select(PartialBytesOf).DefaultIfEmpty().Max()), total)
            : null;

    public override Instant NextDue =>
        _download is null || Storage.Damage != _damage
            ? (Replica.NeedsState && !_hasFailed ? new(Now.Microseconds + 1) : Instant.Never)
            : _donors.Aggregate(
                Instant.Min(_renewAt, _download.CanWalk ? _nextSliceAt ?? new(Now.Microseconds + 1) : Instant.Never),
                (due, donor) => Instant.Min(due, DueOf(donor))
            );

    /// <summary>True when at most f donors are usable. The others have probably dropped this state.</summary>
    private bool LacksDonors => _donors.Count(static donor => donor.IsUsable) <= Cluster.MaxFaulty;

    private IStateStorage Storage => state.Store.Storage;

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
        if (!Replica.NeedsState || _hasFailed)
            return;
        using var measured = Measure(WorkloadKind.StateTransfer);
        if (_download is null || Storage.Damage != _damage)
            Start();
        else if (
            _download.IsOvertaken || (_download.Sequence != LowWatermark && (_isUnavailable || !_download.HasHeader))
        )
            Begin();
        if (LowWatermark == SequenceNumber.Zero)
        {
            Finish(state.Initial); // the initial state has no certificate, and every replica has it in memory
            return;
        }

        for (Walk(); _download!.Result is { } result; Walk())
        {
            if (result.Sequence == LowWatermark)
            {
                Finish(result);
                return;
            }

            Begin();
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
        if (Now >= _renewAt)
            RenewLeases();
    }

    public void OnChunks(Chunks chunks)
    {
        var donor = Array.Find(_donors, peer => peer.Id == chunks.Sender);
        Invariant.Require(donor is not null, "CHUNKS come only from peers");
        if (donor.Unanswered > 0)
            donor.Unanswered--;
        if (
            _download is not { } download
            || chunks.Sequence != download.Sequence
            || download.IsOvertaken
            || donor.IsFaulty
        )
        {
            Ignore(IgnoreReason.NotWanted, chunks.Sender);
            return;
        }

        // A late answer is as good as any, because every chunk is verified.
        var requested = donor.Part?.Ids ?? [];
        var wasUseful = false;
        foreach (var chunk in chunks.Items)
        {
            var outcome = donor.Assemble(chunk, download) is { } whole
                ? download.Offer(chunk.Id, whole)
                : ChunkOutcome.NotWanted;
            // A requested chunk counts as useful even if another donor has delivered it first.
            wasUseful |= outcome == ChunkOutcome.Accepted || requested.Contains(chunk.Id);
            if (outcome != ChunkOutcome.Bad)
                continue;
            donor.IsFaulty = true;
            Accuse(new(EvidenceKind.WrongChunk, donor.Id, Replica.View, download.Sequence, download.Id.Digest));
            break;
        }

        if (!wasUseful && !chunks.Items.IsEmpty)
            Ignore(IgnoreReason.NotWanted, chunks.Sender);

        // A donor that sends only chunks that were not requested counts as one that lacks the state.
        donor.LacksState = !wasUseful && (chunks.Items.IsEmpty || requested.Any(download.Wants));
        if (
            donor.IsUsable
            && donor.Partial is { } partial
            && requested.Contains(partial.Id)
            && download.Wants(partial.Id)
        )
            donor.Due = Instant.Never; // RequestChunks asks this donor for the rest of the chunk
        else
            Release(donor);
        if (!donor.IsUsable)
            ReportDropped(donor.Id);
        if (
            download.Result is null
            && donor.LacksState
            && (LacksDonors || Array.TrueForAll(_donors, static peer => peer.Part is null))
        )
            OnUnavailable();
    }

    private void OnUnavailable()
    {
        if (LacksDonors && _download!.NeedsHistory)
        {
            _download.SkipHistory();
            ResetDonors();
            return;
        }

        _isUnavailable |= LacksDonors;
        Raise(new ReplicaEvent.StateUnavailable());
    }

    /// <summary>
    /// Starts a transfer, or restarts it because more damage was found. If the stored state is damaged, or differs from
    /// the certified state, no local row is trusted until it is verified.
    /// </summary>
    private void Start()
    {
        if (_download is null)
        {
            _taken = default;
            _isRepair = false;
            _sliceLeft = RowsPerSlice;
            _nextSliceAt = null;
        }
        state.Store.Reload();
        _damage = Storage.Damage;
        if (_download is null || (state.IsLost && !_isRepair))
        {
            _isRepair = state.IsLost;
            var cause = Storage.DamageReport ?? "Rows differ from the agreed ones, although their files are sound.";
            if (_isRepair)
                Emit(Effect.Report(ProtocolEventKind.StateDamaged, Replica.View, LowWatermark, cause));
            else
                Report(ProtocolEventKind.TransferStarted, LowWatermark, Replica.Stable.Digest);
        }

        if (_isRepair || Replica.IsDiverged)
            state.Store.Invalidate();
        foreach (var donor in _donors)
            (donor.IsFaulty, donor.Unanswered) = (false, 0);
        Begin();
    }

    /// <summary>Begins a download of the state at the stable checkpoint.</summary>
    private void Begin()
    {
        ResetDonors();
        _taken = Taken;
        _isUnavailable = false;
        _renewAt = Now.Plus(Options.StatusInterval);
        _download = new(Replica.Stable.Id, state, Context);
    }

    private void ResetDonors()
    {
        foreach (var donor in _donors)
        {
            donor.Part = null;
            donor.Partial = null;
            donor.LacksState = false;
        }
    }

    /// <summary>
    /// Asks the idle donors to keep the target state. A donor keeps that state only for a limited time after each
    /// request, which could otherwise run out while this replica spends a long time verifying its own rows.
    /// </summary>
    private void RenewLeases()
    {
        _renewAt = Now.Plus(StateDonor.LeaseTime / 5);
        foreach (var donor in _donors.Where(static peer => peer.Part is null))
            Emit(Effect.Send(donor.Id, new FetchChunks(_download!.Sequence, [], Self) { Since = _download.Since }));
    }

    private (long Chunks, long Bytes) Taken =>
        (_taken.Chunks + (_download?.ChunksTaken ?? 0), _taken.Bytes + (_download?.BytesTaken ?? 0));

    private void Walk()
    {
        if (_sliceLeft <= 0 && Now > _sliceBegan)
        {
            _nextSliceAt ??= Now.Plus(Now.Since(_sliceBegan) / 4);
            if (Now >= _nextSliceAt)
                (_sliceLeft, _nextSliceAt) = (RowsPerSlice, null);
        }

        if (_sliceLeft <= 0)
            return;
        _sliceLeft -= _download!.Walk(_sliceLeft);
        _sliceBegan = Now;
    }

    /// <summary>Asks every donor without an outstanding request for the next chunks, in turns.</summary>
    private void RequestChunks()
    {
        var isNewInterval = Now >= _intervalBegan.Plus(Options.StatusInterval);
        var retriesAll = LacksDonors; // donors may have the state by now, or may send a newer certificate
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
            if (!donor.IsUsable || (donor.Part is not null && donor.Due != Instant.Never))
                continue;
            if (donor.Partial is { } partial && !_download!.Wants(partial.Id))
            {
                donor.Partial = null; // another donor was quicker
                Release(donor);
            }

            if (donor.Requests >= MaxRequests || (donor.Part ??= NextPart()) is not { } part)
                continue;
            donor.Due = Now.Plus(
                Options.StatusInterval * (TimeoutIntervals << Math.Min(donor.Unanswered, MaxTimeoutDoublings))
            );
            Invariant.RequireAtMost(part.Ids.Length, FetchChunks.MaxIds, "a FETCH-CHUNKS is within its limit");
            donor.Requests++;
            donor.Unanswered++;
            _nextDonor = index + 1;
            ImmutableArray<ChunkId> ids = [.. part.Ids.Where(_download!.Wants).OrderBy(id => id != donor.Partial?.Id)];
            var offset = donor.Partial?.Id == ids[0] ? donor.Partial.Length : 0;
            Emit(
                Effect.Send(
                    donor.Id,
                    new FetchChunks(_download.Sequence, ids, Self) { Since = _download.Since, Offset = offset }
                )
            );
        }
    }

    /// <summary>
    /// Chooses chunks that nobody was asked for. If there are none, chooses chunks that at most f donors were asked
    /// for, because those may all be Byzantine.
    /// </summary>
    private Part? NextPart()
    {
        var ids = ImmutableArray.CreateBuilder<ChunkId>();
        for (
            var bytes = 0L;
            ids.Count < FetchChunks.MaxIds && bytes < Options.ChunkBytes && _download!.TryNextWanted(out var id);
            bytes += _download.BytesOf(id)
        )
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
        var (taken, isRepair) = (Taken, _isRepair);
        (_download, Storage.RepairedDamage) = (null, _damage);
        if (!TryRestore(target))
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
        // The state at sequence number 0 has no signed checkpoint, so its digest comes from our own initial state.
        var certified = LowWatermark == SequenceNumber.Zero ? state.Initial.Digest : Replica.Stable.Digest;
        Invariant.RequireEqual(target.Digest, certified, "only the certified state replaces our own");
        try
        {
            _hasFailed = !state.Restore(target);
        }
        catch (DamagedStateException)
        {
            return false; // a local row that this transfer trusted is damaged, so the next verifies all rows
        }

        if (_hasFailed)
            ReportDropped(Self);
        else
            Raise(new ReplicaEvent.StateRestored(target));
        return !_hasFailed;
    }

    private int PartialBytesOf(Donor donor) =>
        donor.Partial is { Id.Kind: ChunkKind.Changes or ChunkKind.Range } partial && _download!.Wants(partial.Id)
            ? partial.Length
            : 0;

    private Instant DueOf(Donor donor) =>
        donor.Part is not null && donor.Due != Instant.Never ? donor.Due
        : donor.Requests >= MaxRequests ? _intervalBegan.Plus(Options.StatusInterval)
        : Instant.Never;

    private void ReportDropped(ReplicaId donor) => Report(ProtocolEventKind.DonorDropped, LowWatermark, about: donor);

    /// <summary>What to report once the state is saved.</summary>
    private sealed record Finished(ProtocolEventKind Kind, StateSnapshot State, long Amount);

    /// <summary>A peer as a source of chunks.</summary>
    private sealed class Donor(ReplicaId id)
    {
        public ReplicaId Id => id;

        /// <summary>The chunks that the donor was asked for; null if it has no open request.</summary>
        public Part? Part { get; set; }

        /// <summary>
        /// When the donor's answer is overdue. It is <c>Never</c> while the donor has yet to be asked for the rest of a
        /// chunk.
        /// </summary>
        public Instant Due { get; set; }

        /// <summary>
        /// The chunk of which the donor has sent only the beginning. A whole chunk comes from one donor, so that a
        /// wrong chunk identifies the faulty donor.
        /// </summary>
        public PartialChunk? Partial { get; set; }

        /// <summary>How often the donor was asked in this status interval.</summary>
        public int Requests { get; set; }

        /// <summary>How many requests the donor has not answered, including requests that have timed out.</summary>
        public int Unanswered { get; set; }

        public bool LacksState { get; set; }

        public bool IsFaulty { get; set; }

        public bool IsUsable => !LacksState && !IsFaulty;

        /// <summary>
        /// Appends received bytes to a missing chunk. Returns the whole chunk once it has its certified length, and
        /// null before.
        /// </summary>
        public ReadOnlyMemory<byte>? Assemble(Chunk chunk, StateDownload download)
        {
            if (!download.Wants(chunk.Id))
                return null;
            var total = download.BytesOf(chunk.Id);
            if (chunk.Offset == 0 && chunk.Bytes.Length >= total)
                return chunk.Bytes;
            if (chunk.Offset == 0 && Partial?.Id != chunk.Id)
                Partial = new(chunk.Id);
            if (Partial is not { } partial || (partial.Id, partial.Length) != (chunk.Id, chunk.Offset))
                return null;
            partial.Bytes.Write(chunk.Bytes.Span);
            if (partial.Length < total)
                return null;
            Partial = null;
            return partial.Bytes.WrittenMemory;
        }
    }

    private sealed class PartialChunk(ChunkId id)
    {
        public ChunkId Id => id;

        public ArrayBufferWriter<byte> Bytes { get; } = new();

        public int Length => Bytes.WrittenCount;
    }

    /// <summary>Chunks that are requested together, from one donor or several.</summary>
    private sealed class Part(ImmutableArray<ChunkId> ids)
    {
        public ImmutableArray<ChunkId> Ids => ids;

        public int Donors { get; set; } = 1;
    }
}
