using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// What a set of VIEW-CHANGEs decides: where the new view starts, and which batches it proposes again.
/// </summary>
/// <remarks>
/// The new primary decides to make its NEW-VIEW, and every backup decides again to check it (TOCS 2002, figure 4).
/// </remarks>
/// <param name="Reproposals">
/// The digests for the sequence numbers after it. Where nothing can have committed, it is that of
/// <see cref="BatchEncoding.Null"/>.
/// </param>
internal sealed record ViewChangeDecision(CheckpointId Start, ImmutableArray<Digest> Reproposals)
{
    /// <summary>The last sequence number with a re-proposal, or the starting checkpoint if there is none.</summary>
    public SequenceNumber Last => Start.Sequence.Plus(Reproposals.Length);

    /// <summary>
    /// The digest at <paramref name="sequence"/>, which must be above the start and at most <see cref="Last"/>.
    /// </summary>
    public Digest ReproposalAt(SequenceNumber sequence) =>
        Reproposals[(int)(sequence.Value - Start.Sequence.Value) - 1];

    /// <summary>The starting checkpoint: the highest that any member proves to be stable.</summary>
    public static CheckpointCertificate StartOf(IReadOnlyList<ViewChange> set) =>
        set.MaxBy(static member => member.StableCheckpoint)!.Certificate;

    /// <summary>
    /// Decides. Returns null while the set is too small or leaves something open: wait for more VIEW-CHANGEs.
    /// </summary>
    /// <param name="set">Valid VIEW-CHANGEs for one view, of distinct replicas, in any order.</param>
    public static ViewChangeDecision? Decide(ClusterSize cluster, IReadOnlyList<ViewChange> set)
    {
        if (set.Count < cluster.Quorum)
            return null;
        var start = StartOf(set).Id;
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
    /// <remarks>It is the latest entry of any P that meets the conditions A1 and A2. If none does and q members have
    /// prepared nothing there, nothing committed, and it is the null batch.</remarks>
    private static Digest? Choose(ClusterSize cluster, IReadOnlyList<ViewChange> set, SequenceNumber n)
    {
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

    /// <summary>Prefers the later view. Within a view, any order will do that is the same at every replica.</summary>
    private static bool IsPreferred(in LogEntry entry, LogEntry? other) =>
        other is not { } known
        || (entry.View != known.View ? entry.View > known.View : entry.Digest.CompareTo(known.Digest) < 0);

    /// <summary>
    /// A1: q members do not contradict the entry. They prepared it, or something in an earlier view, or nothing.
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

    /// <summary>
    /// A2: f + 1 members pre-prepared it in that view or later. So a correct one did, and has the batch.
    /// </summary>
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
