using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>What loops need in tests: one thread, on which all work is done at once.</summary>
internal static class Loops
{
    public static LoopContext MakeContext(
        Watch watch,
        IEnvelopeVerifier verifier,
        TimeProvider time,
        IReplicaJournal? journal = null,
        IOutgoingEnvelopes? outgoing = null,
        FaultSwitch? faults = null,
        Action<Instant>? wakeAt = null
    ) =>
        new()
        {
            Replica = new(0),
            Options = new() { Cluster = new(4) },
            Clock = new(time),
            Journal = journal ?? new NullJournal(),
            Verifier = verifier,
            Outgoing = outgoing ?? new SentMessages(),
            Faults = faults,
            Observer = watch,
            WakeAt = wakeAt ?? (static _ => { }),
            Run = static work => work.Execute(),
        };
}
