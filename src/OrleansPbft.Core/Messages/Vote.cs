namespace OrleansPbft.Core;

/// <summary>Which of the two votes a <see cref="Vote"/> is. The numbers are those of <see cref="MessageKind"/>.</summary>
internal enum VotePhase : byte
{
    /// <summary>
    /// PREPARE: the sender, a backup, has accepted the primary's proposal of this digest for this view and sequence
    /// number.
    /// </summary>
    Prepare = MessageKind.Prepare,

    /// <summary>
    /// COMMIT: the sender has prepared this digest at this sequence number, so it knows that a quorum has accepted the
    /// proposal.
    /// </summary>
    Commit = MessageKind.Commit,
}

/// <summary>
/// A PREPARE or a COMMIT (OSDI 1999, section 4.2). Most messages are votes, so this is a struct and costs no
/// allocation.
/// </summary>
internal readonly record struct Vote(
    VotePhase Phase,
    View View,
    SequenceNumber Sequence,
    Digest Digest,
    ReplicaId Sender
)
{
    public override string ToString() =>
        $"{(Phase == VotePhase.Prepare ? "PREPARE" : "COMMIT")} {View} {Sequence} d:{Digest} from {Sender}";
}
