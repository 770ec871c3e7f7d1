using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// Sees everything that happens in a cluster, and changes nothing. Checkers and transcripts are observers.
/// </summary>
internal abstract class Observer
{
    /// <summary>
    /// A replica's machine, or its leader's, returned an effect. Called in the order of steps, before the effect is
    /// performed.
    /// </summary>
    public virtual void OnEffect(SimulatedReplica replica, in Effect effect) { }

    /// <summary>A replica has told its operator that a transfer or a repair is done.</summary>
    public virtual void OnStateReported(SimulatedReplica replica, in ProtocolEvent what) { }

    /// <summary>A replica's machine finished a step.</summary>
    public virtual void OnStepped(SimulatedReplica replica, in Input input) { }

    /// <summary>A crashed replica has read its disk and is about to start again.</summary>
    public virtual void OnRestarted(SimulatedReplica replica, IEnumerable<JournalRecord> records) { }

    /// <summary>A crashed replica has started again, and has executed everything that its disk allows.</summary>
    public virtual void OnRecovered(SimulatedReplica replica) { }

    /// <summary>A replica's service applied an operation.</summary>
    public virtual void OnApplied(
        SimulatedReplica replica,
        in OperationContext context,
        ReadOnlySpan<byte> operation
    ) { }

    /// <summary>A node gave a message to the network.</summary>
    public virtual void OnSent(int from, ReplicaSet to, in Input message) { }

    /// <summary>A node received and accepted a message.</summary>
    public virtual void OnReceived(int at, int from, in Input message) { }

    /// <summary>A node received and rejected an envelope.</summary>
    public virtual void OnRejected(int at, int from, RejectReason reason) { }

    /// <summary>The network lost a message.</summary>
    public virtual void OnLost(int from, int to, MessageKind kind) { }

    /// <summary>A replica gave a reply to the network.</summary>
    public virtual void OnReplied(SimulatedReplica replica, Reply reply) { }

    /// <summary>A client began a read.</summary>
    public virtual void OnReadBegun(SimulatedClient client, Read read) { }

    /// <summary>
    /// A read ended. The answer is null if the read must be ordered, and so begins again as a request.
    /// </summary>
    public virtual void OnReadEnded(SimulatedClient client, Read read, AcceptedRead? accepted) { }

    /// <summary>A client began a request.</summary>
    public virtual void OnSubmitted(SimulatedClient client, Request request) { }

    /// <summary>A faulty client made a request. It may be ordered later, or never.</summary>
    public virtual void OnMadeUp(Request request) { }

    /// <summary>A client accepted the answer to a request.</summary>
    public virtual void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted) { }
}
