using OrleansPbft.Core;

namespace OrleansPbft.Instrumentation.Metrics;

/// <summary>
/// Knows how far each peer is, by its last messages. STATUS and CHECKPOINT tell what a peer has executed, and COMMIT
/// what it will execute soon.
/// </summary>
/// <remarks>One thread writes, and any thread may read.</remarks>
/// <param name="replicas">n.</param>
internal sealed class PeerProgress(int replicas)
{
    private readonly long[] _heard = new long[replicas];

    /// <summary>n.</summary>
    public int Count => _heard.Length;

    /// <summary>Takes note of a message of a peer.</summary>
    public void OnInput(in Input input)
    {
        switch (input.Kind)
        {
            case InputKind.Vote when input.Vote.Phase == VotePhase.Commit:
                Hear(input.Vote.Sender, input.Vote.Sequence);
                break;
            case InputKind.Checkpoint:
                Hear(input.Checkpoint.Sender, input.Checkpoint.Sequence);
                break;
            case InputKind.Status:
                Hear(input.Status.Sender, input.Status.LastExecuted, isNow: true);
                break;
        }
    }

    /// <summary>How many sequence numbers a peer is behind; 0 if it is ahead.</summary>
    public long LagOf(int peer, long lastExecuted) => Math.Max(0, lastExecuted - Volatile.Read(ref _heard[peer]));

    // Only a STATUS may lower the number. The peer may have lost its disk, or may have lied before.
    private void Hear(ReplicaId sender, SequenceNumber sequence, bool isNow = false)
    {
        if ((uint)sender.Index >= (uint)_heard.Length)
            return;
        ref var heard = ref _heard[sender.Index];
        if (isNow || sequence.Value > heard)
            Volatile.Write(ref heard, sequence.Value);
    }
}
