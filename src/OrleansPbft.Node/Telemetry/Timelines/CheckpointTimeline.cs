namespace OrleansPbft.Node;

/// <summary>
/// When one replica took a checkpoint, exchanged its CHECKPOINT messages, and found it stable. Times are in
/// microseconds since 1970; 0 means never.
/// </summary>
/// <param name="replicas">The number of replicas; 0 if no messages are recorded.</param>
internal sealed class CheckpointTimeline(int replicas) : Timeline
{
    public MessageExchange Checkpoints { get; private set; } = new(replicas);

    /// <summary>When the replica reached the checkpoint.</summary>
    public long TakenAt { get; set; }

    /// <summary>If the checkpoint becomes stable after this time, the replica is catching up.</summary>
    public long DueAt { get; set; }

    /// <summary>When the checkpoint became stable here.</summary>
    public long StableAt { get; set; }

    /// <summary>The first bytes of the stable digest.</summary>
    public ulong StableDigest { get; set; }

    public override Timeline Copy()
    {
        var copy = (CheckpointTimeline)base.Copy();
        copy.Checkpoints = Checkpoints.Copy();
        return copy;
    }

    protected override void Clear()
    {
        TakenAt = 0;
        StableAt = 0;
        StableDigest = 0;
        Checkpoints.Clear();
    }
}
