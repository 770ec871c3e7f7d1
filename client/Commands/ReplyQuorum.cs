namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The replicas whose equal replies made an answer final, and its place in the order.</summary>
internal sealed record ReplyQuorum(View View, SequenceNumber Sequence, ReplicaSet Replicas)
{
    public override string ToString() =>
        $"sequence {Sequence.Value}, view {View.Number}, agreed by replicas {string.Join(", ", Replicas.ToIndexes())}";
}
