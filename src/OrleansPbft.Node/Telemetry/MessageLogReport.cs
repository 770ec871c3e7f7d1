namespace OrleansPbft.Node;

/// <summary>Describes a replica's message log for operators.</summary>
internal static class MessageLogReport
{
    /// <summary>Copies the log. Call it only while the replica is not processing an input.</summary>
    public static MessageLogDocument Of(ReplicaId id, Replica replica) =>
        new(
            id.Index,
            replica.View.Number,
            replica.StableCheckpoint.Value,
            [.. replica.Slots.Select(slot => Describe(slot, replica.LastExecuted))]
        );

    private static SlotDocument Describe(Slot slot, SequenceNumber lastExecuted)
    {
        var digest = slot.Committed?.Digest ?? slot.Proposal?.Digest;
        var phase =
            slot.Sequence <= lastExecuted ? "executed"
            : slot.Committed is not null ? "committed"
            : slot.IsPrepared ? "prepared"
            : slot.Proposal is not null ? "pre-prepared"
            : "waiting";
        var (prepares, commits) = (SupportersIn(slot.Prepares), SupportersIn(slot.Commits));
        var dissenters = new ReplicaSet(
            (slot.Prepares.Voters.Bits & ~prepares.Bits) | (slot.Commits.Voters.Bits & ~commits.Bits)
        );
        var view = slot
            .PrePrepared.Where(entry => entry.Digest == digest)
            .Max(static entry => (long?)entry.View.Number);
        return new(
            slot.Sequence.Value,
            phase,
            [.. prepares.ToIndexes()],
            [.. commits.ToIndexes()],
            [.. dissenters.ToIndexes()],
            view,
            digest?.ToHex()
        );

        ReplicaSet SupportersIn(VoteTally votes) => digest is { } known ? votes.For(known) : votes.Voters;
    }
}
