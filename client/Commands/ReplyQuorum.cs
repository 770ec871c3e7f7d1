namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The replicas whose matching replies the client accepted, with the view and the sequence number of the answer.</summary>
internal sealed record ReplyQuorum(View View, SequenceNumber Sequence, ReplicaSet Replicas)
{
    public override string ToString() =>
        Replicas == default
            ? $"sequence {Sequence.Value} of the circle"
            : $"sequence {Sequence.Value}, view {View.Number}, agreed by replicas {string.Join(", ", Replicas.ToIndexes())}";
}
