namespace OrleansPbft.Core;

/// <summary>
/// Which of the two votes a <see cref="Vote"/> is. The numbers are those of <see cref="MessageKind"/>.
/// </summary>
internal enum VotePhase : byte
{
    /// <summary>⟨PREPARE, v, n, d, i⟩: backup i accepted the primary's proposal of d at (v, n).</summary>
    Prepare = MessageKind.Prepare,

    /// <summary>⟨COMMIT, v, n, d, i⟩: d is prepared at (v, n) at replica i.</summary>
    Commit = MessageKind.Commit,
}

/// <summary>
/// A PREPARE or a COMMIT (PBFT 4.2). Most messages are votes, so this is a value and costs no allocation.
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
