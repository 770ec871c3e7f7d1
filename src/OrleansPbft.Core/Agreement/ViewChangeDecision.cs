namespace OrleansPbft.Core;

/// <summary>What a set of VIEW-CHANGEs decides: where the new view starts, and which batches it proposes again.</summary>
/// <remarks>
/// The new primary computes the decision for its NEW-VIEW, and every backup computes it again to check the primary
/// (TOCS 2002, figure 4). The decision re-proposes every batch that may have committed after the starting checkpoint,
/// although up to f of the VIEW-CHANGEs may lie.
/// </remarks>
/// <param name="Reproposals">
/// The digests for the sequence numbers after <paramref name="Start"/>. Where no batch can have committed, the digest
/// is that of <see cref="BatchEncoding.Null"/>.
/// </param>
internal sealed record ViewChangeDecision(CheckpointId Start, ImmutableArray<Digest> Reproposals)
{
    /// <summary>The last sequence number with a re-proposal, or the starting checkpoint if there is none.</summary>
    public SequenceNumber Last => Start.Sequence.Plus(Reproposals.Length);

    /// <summary>The digest at <paramref name="sequence"/>, which must be above the start and at most <see cref="Last"/>.</summary>
    public Digest ReproposalAt(SequenceNumber sequence) =>
        Reproposals[(int)(sequence.Value - Start.Sequence.Value) - 1];

    /// <summary>Returns the starting checkpoint: the highest stable checkpoint in any of the VIEW-CHANGEs.</summary>
    /// <remarks>
    /// One sender is enough, because a faulty replica cannot forge a certificate. Every batch up to that checkpoint is
    /// part of the certified state, and needs no re-proposal.
    /// </remarks>
    public static CheckpointCertificate StartOf(IReadOnlyList<ViewChange> set) =>
        set.MaxBy(static member => member.StableCheckpoint)!.Certificate;

    /// <summary>
    /// Computes the decision. Returns null if there are fewer VIEW-CHANGEs than a quorum, or if they leave a sequence
    /// number undecided. The primary then waits for more VIEW-CHANGEs.
    /// </summary>
    /// <param name="set">Valid VIEW-CHANGEs for one view, of distinct replicas, in any order.</param>
    public static ViewChangeDecision? Decide(ClusterSize cluster, IReadOnlyList<ViewChange> set)
    {
        if (set.Count < cluster.Quorum)
            return null;
        var start = StartOf(set).Id;
        // Beyond the last prepared entry, a whole quorum reports nothing as prepared. So nothing has committed there,
        // and the new primary may use those numbers for new batches.
        var last = set.Max(static member => member.Prepared is [.., var entry] ? entry.Sequence : default);
        var reproposals = ImmutableArray.CreateBuilder<Digest>();
        for (var n = start.Sequence.Next; n <= last; n = n.Next)
        {
            if (Choose(cluster, set, n) is not { } digest)
                return null;
            reproposals.Add(digest);
        }

        return new(start, reproposals.DrainToImmutable());
    }

    /// <summary>Chooses the digest at one sequence number. Returns null if more VIEW-CHANGEs are needed.</summary>
    /// <remarks>
    /// The choice is the prepared entry of the latest view that meets the paper's conditions A1 and A2. If no entry
    /// does, and a quorum has prepared nothing at this number, the choice is the null batch.
    /// </remarks>
    private static Digest? Choose(ClusterSize cluster, IReadOnlyList<ViewChange> set, SequenceNumber n)
    {
        // Suppose that a batch has committed here, and take the first view in which it did. A quorum sent COMMIT in
        // that view, so every quorum of VIEW-CHANGEs includes a correct replica that reports the batch as prepared in
        // that view or later. That report rules out the null batch, and makes any other digest of the same or an
        // earlier view fail A1. Another digest of a later view fails A2: each later view re-proposed the committed
        // batch, so no correct replica has accepted anything else since.
        LogEntry? chosen = null;
        var unprepared = 0;
        foreach (var member in set)
        {
            if (member.PreparedAt(n) is not { } entry)
                unprepared++;
            else if (
                IsPreferred(entry, chosen)
                && MayHaveCommitted(cluster, set, entry)
                && WasProposed(cluster, set, entry)
            )
                chosen = entry;
        }

        return chosen?.Digest ?? (unprepared >= cluster.Quorum ? BatchEncoding.Null.Digest : null);
    }

    /// <summary>Prefers the later view. Within a view, any order suffices if it is the same at every replica.</summary>
    private static bool IsPreferred(in LogEntry entry, LogEntry? other) =>
        other is not { } known
        || (entry.View != known.View ? entry.View > known.View : entry.Digest.CompareTo(known.Digest) < 0);

    /// <summary>
    /// Condition A1: a quorum of VIEW-CHANGEs does not contradict the entry. Each of these senders has prepared the
    /// same entry, a batch of an earlier view, or nothing.
    /// </summary>
    private static bool MayHaveCommitted(ClusterSize cluster, IReadOnlyList<ViewChange> set, in LogEntry entry)
    {
        var agreeing = 0;
        foreach (var member in set)
        {
            if (member.PreparedAt(entry.Sequence) is not { } theirs || theirs.View < entry.View || theirs == entry)
                agreeing++;
        }

        return agreeing >= cluster.Quorum;
    }

    /// <summary>Condition A2: f + 1 senders accepted the entry's digest in the entry's view or later.</summary>
    /// <remarks>
    /// One of these senders is correct, so the batch is valid and can be fetched. A VIEW-CHANGE carries no proof of its
    /// entries. Without this condition, a faulty replica could displace a committed batch by inventing an entry with a
    /// high view.
    /// </remarks>
    private static bool WasProposed(ClusterSize cluster, IReadOnlyList<ViewChange> set, in LogEntry entry)
    {
        var naming = 0;
        foreach (var member in set)
        {
            foreach (ref readonly var proposed in member.PrePreparedAt(entry.Sequence))
            {
                if (proposed.Digest != entry.Digest || proposed.View < entry.View)
                    continue;
                naming++;
                break;
            }
        }

        return naming >= cluster.WeakQuorum;
    }

    public bool Equals(ViewChangeDecision? other) =>
        other is not null && Start == other.Start && Reproposals.AsSpan().SequenceEqual(other.Reproposals.AsSpan());

    public override int GetHashCode() => HashCode.Combine(Start, Reproposals.Length);

    public override string ToString() =>
        $"start {Start.Sequence} re-proposals [{string.Join(" ", Reproposals.Select(static d => d == BatchEncoding.Null.Digest ? "null" : $"d:{d}"))}]";
}
