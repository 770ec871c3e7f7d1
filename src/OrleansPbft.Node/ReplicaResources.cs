using Microsoft.Extensions.Logging.Abstractions;

namespace OrleansPbft.Node;

/// <summary>The resources that a <see cref="ReplicaHost"/> needs from the process that runs the replica.</summary>
internal sealed record ReplicaResources : LoopResources
{
    /// <summary>Sends envelopes to peers and clients. Messages from the replica to itself bypass this sink.</summary>
    public required IEnvelopeSink Network { get; init; }

    /// <summary>Lists the calls that the <c>ServiceThread</c> refuses. Any thread may call it.</summary>
    public Func<QuarantineDocument[]> ListQuarantines { get; init; } = static () => [];

    /// <summary>Creates the observer, once the replica has recovered.</summary>
    public required Func<Replica, ILoopObserver> Observe { get; init; }

    public ILogger Log { get; init; } = NullLogger.Instance;

    public SessionKeyOptions SessionKeys { get; init; } = new();

    /// <summary>About how much memory each service may use to cache the stored rows that it has not changed.</summary>
    public long StateCacheBytes { get; init; }

    public bool AllowsFaults { get; init; }

    /// <summary>Monitors the journal's disk; null if there is no such disk, or if it is not monitored.</summary>
    public DiskMonitor? Disk { get; init; }

    /// <summary>Called when a peer's envelope is rejected, so that the network can disconnect the peer.</summary>
    public Action<ReplicaId, RejectReason>? OnRejected { get; init; }

    /// <summary>Called when an operation throws, except while the journal is replayed.</summary>
    public OperationFailureHandler? OnOperationFailed { get; init; }
}
