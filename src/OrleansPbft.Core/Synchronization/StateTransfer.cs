using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// Fetches the state at the stable checkpoint when this replica lacks it, and serves peers that do the same.
/// </summary>
/// <remarks>Chunks come from several donors at once, and each is verified against the certified digest (TOCS 2002,
/// section 6.2). Meanwhile the replica goes on voting.</remarks>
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
    private const int MaxRequests = 32;

    private readonly Quota<ReplicaId> _served = new(context.Options, 2 * MaxRequests);
    private readonly Donor[] _donors =
    [
        .. context.Options.Cluster.All.Without(context.Self).ToIndexes().Select(static index => new Donor(new(index))),
    ];
    private StateDownload? _download;
    private Instant _intervalBegan = new(long.MinValue / 2);
    private int _nextDonor;
    private bool _hasFailed; // the fetched state did not fit these services and options

    public override Instant NextDue =>
        _download is null
            ? Instant.Never
            : _donors.Aggregate(Instant.Never, (due, donor) => Instant.Min(due, DueOf(donor)));

    /// <summary>
    /// True when all donors that still help may be Byzantine. The others have probably dropped this state.
    /// </summary>
    private bool LacksDonors => _donors.Count(static donor => donor.Helps) <= Cluster.MaxFaulty;

    /// <summary>
    /// Digests the state again, because damaged memory would still show the digests that it once had.
    /// </summary>
    public void OnStateDiverged() => state.Rehash();

    public void OnStalled() => _hasFailed = false;

    public override void Poll()
    {
        if (!Replica.NeedsState || _hasFailed)
            return;
        if (_download?.Sequence != LowWatermark)
            Begin(Replica.Stable.Id);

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
            Raise(new ReplicaEvent.StateUnavailable());
        else
            RequestChunks();
    }

    public void OnFetchChunks(FetchChunks fetch)
    {
        if (!_served.TryUse(fetch.Sender, Now))
        {
            Ignore(IgnoreReason.TooSoon, fetch.Sender);
            return;
        }

        var items = ImmutableArray.CreateBuilder<Chunk>();
        if (!Replica.IsDiverged && Replica.FindSnapshot(fetch.Sequence) is { } snapshot)
        {
            for (var (i, bytes) = (0, 0); i < fetch.Ids.Length && bytes < Chunks.BytesAim; i++)
            {
                if (!snapshot.TryRead(fetch.Ids[i], StateSnapshot.ChunkBytesDefault, out var chunk))
                    continue;
                items.Add(new(fetch.Ids[i], chunk));
                bytes += chunk.Length;
            }
        }
        else if (!Replica.IsDiverged && LowWatermark > fetch.Sequence)
        {
            Emit(Effect.Send(fetch.Sender, new StableCheckpoint(Replica.Stable, Self)));
        }

        Emit(Effect.Send(fetch.Sender, new Chunks(fetch.Sequence, items.ToImmutable(), Self)));
    }

    public void OnChunks(Chunks chunks)
    {
        var donor = Array.Find(_donors, one => one.Id == chunks.Sender)!;
        if (donor.Unanswered > 0)
            donor.Unanswered--;
        if (_download is not { } download || chunks.Sequence != download.Sequence || donor.HasLied)
        {
            Ignore(IgnoreReason.NotWanted, chunks.Sender);
            return;
        }

        // A late answer is as good as any, because every chunk is verified.
        var requested = donor.Part?.Ids ?? [];
        var hasHelped = false;
        foreach (var chunk in chunks.Items)
        {
            var outcome = download.Offer(chunk.Id, chunk.Bytes);
            // Another donor may have been quicker.
            hasHelped |= outcome == ChunkOutcome.Accepted || requested.Contains(chunk.Id);
            if (outcome != ChunkOutcome.Bad)
                continue;
            donor.HasLied = true;
            Accuse(new(EvidenceKind.WrongChunk, donor.Id, Replica.View, download.Sequence, download.Digest, default));
            break;
        }

        // A donor that keeps sending chunks that nobody asked for helps as little as one that has nothing.
        donor.LacksState = !hasHelped && (chunks.Items.IsEmpty || requested.Any(download.Wants));
        Release(donor);
        if (!donor.Helps)
            ReportDropped(donor.Id);
        if (download.IsComplete)
            Finish(download);
        else if (donor.LacksState && (LacksDonors || Array.TrueForAll(_donors, static one => one.Part is null)))
            Raise(new ReplicaEvent.StateUnavailable());
    }

    /// <summary>
    /// Starts a download, or continues it with a newer state. The chunks that both states share stay.
    /// </summary>
    private void Begin(CheckpointId target)
    {
        if (_download is null)
            Report(ProtocolEventKind.TransferStarted, target.Sequence, target.Digest);
        foreach (var donor in _donors)
        {
            if (_download is null)
                (donor.HasLied, donor.Unanswered) = (false, 0);
            (donor.Part, donor.LacksState) = (null, false);
        }

        _download = _download?.Retarget(target.Sequence, target.Digest) ?? new(target.Sequence, target.Digest, state);
    }

    /// <summary>Asks every donor without an outstanding request for the next chunks, in turns.</summary>
    private void RequestChunks()
    {
        var isNewInterval = Now >= _intervalBegan.Plus(Options.StatusInterval);
        var triesAllAgain = LacksDonors; // they may have the state by now, or name a newer one
        if (isNewInterval)
            _intervalBegan = Now;
        foreach (var donor in _donors)
        {
            if (isNewInterval)
                donor.Requests = 0;
            if (triesAllAgain)
                donor.LacksState = false;
        }

        for (var (i, first) = (0, _nextDonor); i < _donors.Length; i++)
        {
            var index = (first + i) % _donors.Length;
            var donor = _donors[index];
            if (!donor.Helps || donor.Part is not null || donor.Requests >= MaxRequests)
                continue;
            if (NextPart() is not { } part)
                return;
            donor.Part = part;
            donor.Due = Now.Plus(
                Options.StatusInterval * (TimeoutIntervals << Math.Min(donor.Unanswered, MaxTimeoutDoublings))
            );
            donor.Requests++;
            donor.Unanswered++;
            _nextDonor = index + 1;

            // An answer may have room for only some chunks, so every other donor of a part begins at its end.
            Emit(
                Effect.Send(
                    donor.Id,
                    new FetchChunks(
                        _download!.Sequence,
                        part.Donors % 2 == 1 ? part.Ids : [.. part.Ids.Reverse()],
                        Self
                    )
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
            _download!.GiveBack(id);
        donor.Part = null;
    }

    private void Finish(StateDownload download)
    {
        if (state.Restore(download))
        {
            Report(
                ProtocolEventKind.TransferCompleted,
                download.Sequence,
                download.Digest,
                amount: download.BytesTaken
            );
            Raise(new ReplicaEvent.StateRestored(state.TakeSnapshot()));
        }
        else if (download.IsComplete)
        {
            ReportDropped(Self);
            _hasFailed = true;
        }
        else
        {
            return; // a part that was taken from our own state is damaged, and is fetched too
        }

        _download = null;
    }

    private Instant DueOf(Donor donor) =>
        donor.Part is not null ? donor.Due
        : donor.Requests >= MaxRequests ? _intervalBegan.Plus(Options.StatusInterval)
        : Instant.Never;

    private void ReportDropped(ReplicaId donor) => Report(ProtocolEventKind.DonorDropped, LowWatermark, about: donor);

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

        public bool HasLied { get; set; }

        public bool Helps => !LacksState && !HasLied;
    }

    /// <summary>Chunks that are requested together, from one donor or several.</summary>
    private sealed class Part(ImmutableArray<ChunkId> ids)
    {
        public ImmutableArray<ChunkId> Ids => ids;

        public int Donors { get; set; } = 1;
    }
}
