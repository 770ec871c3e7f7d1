using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Storage;

/// <summary>What the sources of a recovery claim about one epoch, and what is proven. Up to f may lie.</summary>
/// <remarks>
/// Journals are counted by the replica that they claim to be of. So copies count once, and a liar that claims another
/// member's id still has only one vote.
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

    /// <summary>The last sequence number that any source says has committed.</summary>
    public SequenceNumber Highest =>
        _claims
            .Where(static slot => slot.Value.Exists(static one => one.IsCommitted))
            .Select(static slot => slot.Key)
            .Concat(_certified.Select(static one => one.Sequence))
            .DefaultIfEmpty()
            .Max();

    /// <summary>Adds a checkpoint whose certificate the caller has verified.</summary>
    public void AddCertified(CheckpointId checkpoint) => _certified.Add(checkpoint);

    /// <summary>Adds the state that the storage of <paramref name="replica"/> claims to have.</summary>
    public void AddState(string source, ReplicaId replica, StateSnapshot state)
    {
        States.Add((source, state));
        // A correct replica saves only certified states, but may have deleted the certificate since.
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

    /// <summary>True if a saved state is the certified one. Its header then proves each range.</summary>
    public bool Proves(StateSnapshot state) =>
        _certified.Contains(IdOf(state)) && state.Header.ComputeDigest(Digest.Zero, state.Sequence) == state.Digest;

    /// <summary>Chooses the batch of a sequence number. Null if no journal has prepared one.</summary>
    /// <exception cref="InvalidDataException">Journals with equal support have committed different ones.</exception>
    public ChosenBatch? Find(SequenceNumber sequence)
    {
        var claims = _claims.GetValueOrDefault(sequence, []).FindAll(one => _batches.ContainsKey(one.Digest));
        var ranked = claims
            .GroupBy(static one => one.Digest)
            .Select(same => (Digest: same.Key, Support: SupportOf([.. same]), View: same.Max(static one => one.View)))
            .OrderByDescending(static one => (one.Support, one.View, one.Digest))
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
            Sources: [.. claims.Where(one => one.Digest == digest).Select(static one => one.Source)],
            Dissenters: [.. claims.Where(one => one.Digest != digest).Select(static one => one.Source)]
        );
    }

    /// <summary>Returns the requests of a batch that nothing proves their clients to have sent.</summary>
    /// <remarks>
    /// A correct replica has a batch only if its clients sent it. That is the only proof of a request that a faulty
    /// primary ordered with good MACs and a bad signature (ADR 0013).
    /// </remarks>
    public ImmutableArray<Request> FindUnproven(ChosenBatch chosen) =>
        chosen.IsConfirmed ? [] : [.. chosen.Batch.Requests.Where(request => !IsSigned(request.Envelope, out _))];

    private static CheckpointId IdOf(StateSnapshot state) => new(state.Sequence, state.Digest);

    private static int Count<TKey>(Dictionary<TKey, ReplicaSet> tally, TKey key, ReplicaId replica)
        where TKey : notnull => (tally[key] = tally.GetValueOrDefault(key).With(replica)).Count;

    private bool IsSigned(ReadOnlyMemory<byte> envelope, out Input input) =>
        _verifier.TryVerify(envelope, out input) == RejectReason.None;

    /// <remarks>
    /// A journal has its replica's own CHECKPOINT without a signature. The other q - 1 are more than f, so a correct
    /// replica has reached that state.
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

    /// <summary>Weighs the claims for one batch. The first member that differs decides between two batches.</summary>
    /// <returns>
    /// Whether a correct replica has committed it. The latest view in which a correct replica has prepared it, if
    /// every quorum has one of its journals, and else -1. Whether any journal has committed it.
    /// </returns>
    private (bool IsFinal, long PreparedIn, bool IsCommitted) SupportOf(Claim[] claims)
    {
        var committed = claims.Where(static one => one.IsCommitted).DistinctBy(static one => one.Replica).Count();
        if (committed >= _size.WeakQuorum)
            return (true, -1, true);
        Claim[] latest = [.. claims.OrderByDescending(static one => one.View).DistinctBy(static one => one.Replica)];
        var preparedIn = latest.Length > _size.Replicas - _size.Quorum ? latest[_size.MaxFaulty].View.Number : -1;
        return (false, preparedIn, committed > 0);
    }

    /// <summary>The batch that a journal has committed at a sequence number, or else prepared last.</summary>
    private readonly record struct Claim(string Source, ReplicaId Replica, View View, Digest Digest, bool IsCommitted);
}

/// <summary>The batch that a recovery takes for a sequence number.</summary>
/// <param name="IsCommitted">True if any journal says that it has committed.</param>
/// <param name="IsConfirmed">True if the journals of f + 1 members have it at that number.</param>
/// <param name="Sources">The journals that have committed it, or prepared it last.</param>
/// <param name="Dissenters">The journals that say so of another batch.</param>
internal sealed record ChosenBatch(
    Batch Batch,
    bool IsCommitted,
    bool IsConfirmed,
    string[] Sources,
    string[] Dissenters
);
