namespace OrleansPbft.Node;

/// <summary>What a machine's loop must wait for before it can continue.</summary>
internal enum WaitReason
{
    /// <summary>Something to do.</summary>
    Input = 0,

    /// <summary>Its next turn. There is more to do, but others may have the thread first.</summary>
    Turn,

    /// <summary><see cref="MachineLoop.FlushAsync"/>: nothing of this drain may leave before it is durable.</summary>
    Flush,

    /// <summary>
    /// The same, but <see cref="MachineLoop.RetryFullDiskAfter"/> from now, because the disk was full.
    /// </summary>
    Space,

    /// <summary><see cref="OutboundPipeline.WhenRoomAsync"/>: too much waits to be authenticated.</summary>
    Room,

    /// <summary>The end of a fault that makes the replica look crashed.</summary>
    Healing,

    /// <summary>Nothing: the loop has stopped for good.</summary>
    Never,
}
