using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Node;

/// <summary>What a machine's loop gets from its host. Only here do a silo and a simulation differ.</summary>
internal sealed record LoopContext
{
    /// <summary>The replica that the machine belongs to.</summary>
    public required ReplicaId Replica { get; init; }

    public required ProtocolOptions Options { get; init; }

    public required HostClock Clock { get; init; }

    /// <summary>Keeps the machine's records.</summary>
    public required IReplicaJournal Journal { get; init; }

    /// <summary>Verifies the envelopes that reach the machine.</summary>
    public required IEnvelopeVerifier Verifier { get; init; }

    /// <summary>Authenticates and sends the machine's messages.</summary>
    public required IOutgoingEnvelopes Outgoing { get; init; }

    /// <summary>Can make the replica faulty; null if nothing can.</summary>
    public required FaultSwitch? Faults { get; init; }

    public required ILoopObserver Observer { get; init; }

    /// <summary>
    /// Has <see cref="MachineLoop.Tick"/> called at an instant or soon after. A newer instant replaces the older ones.
    /// </summary>
    public required Action<Instant> WakeAt { get; init; }

    /// <summary>Runs the work of pipelines, by default on the thread pool.</summary>
    public Action<IThreadPoolWorkItem> Run { get; init; } =
        static work => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);

    /// <summary>Called when there is something to do. A silo needs no call, because it waits for the inputs.</summary>
    public Action OnPosted { get; init; } = static () => { };

    /// <summary>
    /// How many inputs are stepped before their effects are performed. One flush then serves them all.
    /// </summary>
    public int InputsPerDrain { get; init; } = 64;
}
