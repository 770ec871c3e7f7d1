namespace OrleansPbft.Node;

/// <summary>
/// Tracks the sequence number that each peer has reached, for metrics. CHECKPOINT and STATUS show what a peer has
/// executed, and COMMIT what it will execute soon.
/// </summary>
/// <remarks>One thread writes, and any thread may read.</remarks>
internal sealed class PeerProgress(int replicas)
{
    private readonly long[] _heard = new long[replicas];

    public int Count => _heard.Length;

    public void OnInput(in Input input)
    {
        switch (input.Kind)
        {
            case InputKind.Vote when input.Vote.Phase == VotePhase.Commit:
                Record(input.Vote.Sender, input.Vote.Sequence);
                break;
            case InputKind.Checkpoint:
                Record(input.Checkpoint.Sender, input.Checkpoint.Sequence);
                break;
            case InputKind.Status:
                Record(input.Status.Sender, input.Status.LastExecuted, isStatus: true);
                break;
        }
    }

    /// <summary>How many sequence numbers a peer is behind; 0 if it is ahead.</summary>
    public long LagOf(int peer, long lastExecuted) => Math.Max(0, lastExecuted - Volatile.Read(ref _heard[peer]));

    // Only a STATUS may lower a peer's recorded progress. That is needed if the peer has lost its disk, or has lied
    // before.
    private void Record(ReplicaId sender, SequenceNumber sequence, bool isStatus = false)
    {
        if ((uint)sender.Index >= (uint)_heard.Length)
            return;
        ref var heard = ref _heard[sender.Index];
        if (isStatus || sequence.Value > heard)
            Volatile.Write(ref heard, sequence.Value);
    }
}
