using System.Collections.Immutable;

namespace OrleansPbft.Storage;

/// <summary>
/// Collects what the journals and backup files in a disaster recovery claim about one epoch, and decides which claims
/// are proven. Up to f sources may lie.
/// </summary>
/// <remarks>
/// Journals are counted by the replica id that they claim. So copies of a journal count once, and a forged journal with
/// another replica's id still adds at most one vote.
/// </remarks>
internal sealed class EpochLog(ClusterConfiguration configuration)
{
    private readonly ClusterSize _size = configuration.Membership.Cluster;
    private readonly EnvelopeVerifier _verifier = new(
        configuration.Membership,
        configuration.Options,
        new(new SignatureCache())
    );

    private readonly Dictionary<Digest, Batch> _batches = new() { [BatchEncoding.Null.Digest] = BatchEncoding.Null };
    private readonly Dictionary<(SequenceNumber, Digest), ReplicaSet> _holders = [];
    private readonly Dictionary<SequenceNumber, List<Claim>> _claims = [];
    private readonly Dictionary<CheckpointId, ReplicaSet> _signers = [];
    private readonly Dictionary<CheckpointId, ReplicaSet> _savers = [];
    private readonly HashSet<CheckpointId> _certified = [];

    public ClusterConfiguration Configuration => configuration;

    /// <summary>The saved states, whether or not they are proven.</summary>
    public List<(string Source, StateSnapshot State)> States { get; } = [];

    /// <summary>The checkpoints that are proven to have been stable.</summary>
    public IReadOnlySet<CheckpointId> Certified => _certified;

    /// <summary>The journals that <see cref="Find"/> has caught with an outcome that its endorsements do not prove.</summary>
    public SortedSet<string> Forgers { get; } = new(StringComparer.Ordinal);

    /// <summary>The journals whose replicas had stopped serving, because no quorum could agree on a checkpoint.</summary>
    public List<string> Split { get; } = [];

    /// <summary>The last sequence number that any source says has committed.</summary>
    public SequenceNumber Highest =>
        _claims
            .Where(static slot => slot.Value.Exists(static claim => claim.IsCommitted))
            .Select(static slot => slot.Key)
            .Concat(_certified.Select(static checkpoint => checkpoint.Sequence))
            .DefaultIfEmpty()
            .Max();

    /// <summary>Adds a checkpoint whose certificate the caller has verified.</summary>
    public void AddCertified(CheckpointId checkpoint) => _certified.Add(checkpoint);

    /// <summary>Adds the state that the storage of <paramref name="replica"/> claims to have.</summary>
    public void AddState(string source, ReplicaId replica, StateSnapshot state)
    {
        States.Add((source, state));
        // A correct replica saves only certified states, although it may have deleted the certificate since. So a state
        // that f + 1 replicas have saved is certified, because one of those replicas is correct.
        if (Count(_savers, IdOf(state), replica) >= _size.WeakQuorum)
            _certified.Add(IdOf(state));
    }

    /// <summary>Adds a journal that claims to be that of <paramref name="replica"/>.</summary>
    public void Add(string source, ReplicaId replica, IEnumerable<JournalRecord> records)
    {
        Dictionary<SequenceNumber, Claim> last = [];
        foreach (var record in records)
        {
            switch (record.Subject)
            {
                case PrePrepare proposal:
                    _batches.TryAdd(proposal.Digest, proposal.Batch);
                    Count(_holders, (record.Sequence, record.Digest), replica);
                    break;
                case StableCheckpoint stable:
                    AddSignatures(stable.Certificate);
                    break;
            }

            if (record.Kind == JournalRecordKind.StatesDiffer)
                Split.Add(source);
            var isCommitted = record.Kind == JournalRecordKind.Committed;
            if (isCommitted || record.Kind == JournalRecordKind.Prepared)
            {
                Count(_holders, (record.Sequence, record.Digest), replica);
                if (!last.GetValueOrDefault(record.Sequence).IsCommitted)
                    last[record.Sequence] = new(source, replica, record.View, record.Digest, isCommitted);
            }
        }

        foreach (var (sequence, claim) in last)
        {
            _claims.TryAdd(sequence, []);
            _claims[sequence].Add(claim);
        }
    }

    /// <summary>
    /// Returns true if a saved state's header matches the digest of a certified checkpoint. The state's data can then
    /// be verified against that header.
    /// </summary>
    public bool Proves(StateSnapshot state) =>
        _certified.Contains(IdOf(state)) && state.Header.ComputeDigest(Digest.Zero, state.Sequence) == state.Digest;

    /// <summary>
    /// Chooses the best-supported batch for a sequence number. Returns null if no journal has prepared a batch there.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// Journals claim that different batches have committed, with equal support.
    /// </exception>
    public ChosenBatch? Find(SequenceNumber sequence)
    {
        var claims = _claims.GetValueOrDefault(sequence, []).FindAll(claim => _batches.ContainsKey(claim.Digest));
        // No correct replica accepts an unproven outcome. Applying it would let one journal write any rows.
        var forged = claims.FindAll(claim => !_verifier.IsProven(_batches[claim.Digest], sequence));
        Forgers.UnionWith(forged.Select(static claim => claim.Source));
        claims.RemoveAll(forged.Contains);
        var ranked = claims
            .GroupBy(static claim => claim.Digest)
            .Select(same =>
                (Digest: same.Key, Support: SupportOf([.. same]), View: same.Max(static claim => claim.View))
            )
            .OrderByDescending(static candidate => (candidate.Support, candidate.View, candidate.Digest))
            .ToArray();
        if (ranked is not [var (digest, support, _), ..])
            return null;
        if (ranked is [_, var second, ..] && support.IsCommitted && second.Support == support)
        {
            throw new InvalidDataException(
                $"The journals have committed different batches at {sequence}. Give only those that you trust, or stop before it: --until {sequence.Value - 1}"
            );
        }

        return new(
            _batches[digest],
            support.IsCommitted,
            IsConfirmed: _holders[(sequence, digest)].Count >= _size.WeakQuorum,
            Sources: [.. claims.Where(claim => claim.Digest == digest).Select(static claim => claim.Source)],
            Dissenters: [.. claims.Where(claim => claim.Digest != digest).Select(static claim => claim.Source)]
        );
    }

    /// <summary>
    /// Lists the batches with proven outcomes that any journal has prepared at some sequence numbers. Unlike
    /// <see cref="Find"/>, it does not choose between different batches.
    /// </summary>
    public IEnumerable<(SequenceNumber Sequence, Batch Batch)> FindEndorsed(Func<SequenceNumber, bool> isWanted) =>
        from slot in _claims
        where isWanted(slot.Key)
        from digest in slot.Value.Select(static claim => claim.Digest).Distinct()
        where _batches.GetValueOrDefault(digest)?.Outcome is not null && _verifier.IsProven(_batches[digest], slot.Key)
        select (slot.Key, _batches[digest]);

    /// <summary>
    /// Returns the requests in a batch that may be forged: their signatures are invalid, and at most f journals have
    /// the batch.
    /// </summary>
    /// <remarks>
    /// If f + 1 journals have the batch, a correct replica has accepted it, so its requests are authentic. That is the
    /// only evidence for a request that a faulty primary ordered with valid MACs but an invalid signature
    /// (docs/internals/requests.md#signatures-and-macs). Endorsements are such evidence too, because a correct replica
    /// tries only requests that it has authenticated.
    /// </remarks>
    public ImmutableArray<Request> FindUnproven(ChosenBatch chosen) =>
        chosen.Batch.Outcome is not null || chosen.IsConfirmed
            ? []
            : [.. chosen.Batch.Requests.Where(request => !IsSigned(request.Envelope, out _))];

    private static CheckpointId IdOf(StateSnapshot state) => new(state.Sequence, state.Digest);

    private static int Count<TKey>(Dictionary<TKey, ReplicaSet> tally, TKey key, ReplicaId replica)
        where TKey : notnull => (tally[key] = tally.GetValueOrDefault(key).With(replica)).Count;

    private bool IsSigned(ReadOnlyMemory<byte> envelope, out Input input) =>
        _verifier.TryVerify(envelope, out input) == RejectReason.None;

    /// <remarks>
    /// One signature less than a quorum suffices, because a journal stores its replica's own CHECKPOINT unsigned. The
    /// other signers are still more than f, so a correct replica has reached that state.
    /// </remarks>
    private void AddSignatures(CheckpointCertificate certificate)
    {
        foreach (var checkpoint in certificate.Checkpoints)
        {
            if (!IsSigned(checkpoint.Envelope, out var input))
                continue;
            var id = new CheckpointId(input.Checkpoint.Sequence, input.Checkpoint.Digest);
            if (Count(_signers, id, input.Checkpoint.Sender) >= _size.Quorum - 1)
                _certified.Add(id);
        }
    }

    /// <summary>Ranks the claims for one batch. Two batches are compared by the tuple's fields, from left to right.</summary>
    /// <returns>
    /// <c>IsFinal</c> is true if f + 1 journals, and so a correct replica, have committed the batch. <c>PreparedIn</c>
    /// is the highest view such that f + 1 journals have prepared the batch in that view or later. It is -1 for a final
    /// batch, and if the journals are too few to intersect every quorum. <c>IsCommitted</c> is true if any journal has
    /// committed the batch.
    /// </returns>
    private (bool IsFinal, long PreparedIn, bool IsCommitted) SupportOf(Claim[] claims)
    {
        var committed = claims
            .Where(static claim => claim.IsCommitted)
            .DistinctBy(static claim => claim.Replica)
            .Count();
        if (committed >= _size.WeakQuorum)
            return (true, -1, true);
        Claim[] latest =
        [
            .. claims.OrderByDescending(static claim => claim.View).DistinctBy(static claim => claim.Replica),
        ];
        var preparedIn = latest.Length > _size.Replicas - _size.Quorum ? latest[_size.MaxFaulty].View.Number : -1;
        return (false, preparedIn, committed > 0);
    }

    /// <summary>A journal's committed batch at a sequence number, or else its last prepared batch.</summary>
    private readonly record struct Claim(string Source, ReplicaId Replica, View View, Digest Digest, bool IsCommitted);
}

/// <summary>The batch that a disaster recovery chooses for a sequence number.</summary>
/// <param name="IsCommitted">True if any journal records the batch as committed.</param>
/// <param name="IsConfirmed">True if the journals of f + 1 replicas have the batch at that sequence number.</param>
/// <param name="Sources">The journals that have committed this batch, or prepared it last.</param>
/// <param name="Dissenters">The journals that have committed, or prepared last, a different batch.</param>
internal sealed record ChosenBatch(
    Batch Batch,
    bool IsCommitted,
    bool IsConfirmed,
    string[] Sources,
    string[] Dissenters
);
