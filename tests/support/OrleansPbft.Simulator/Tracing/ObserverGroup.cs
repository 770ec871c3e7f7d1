using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Tracing;

/// <summary>Passes everything on to several observers, in order.</summary>
internal sealed class ObserverGroup(params IReadOnlyList<Observer> observers) : Observer
{
    public override void OnEffect(SimulatedReplica replica, in Effect effect)
    {
        foreach (var observer in observers)
            observer.OnEffect(replica, effect);
    }

    public override void OnStateReported(SimulatedReplica replica, in ProtocolEvent what)
    {
        foreach (var observer in observers)
            observer.OnStateReported(replica, what);
    }

    public override void OnStepped(SimulatedReplica replica, in Input input)
    {
        foreach (var observer in observers)
            observer.OnStepped(replica, input);
    }

    public override void OnRestarted(SimulatedReplica replica, IEnumerable<JournalRecord> records)
    {
        foreach (var observer in observers)
            observer.OnRestarted(replica, records);
    }

    public override void OnRecovered(SimulatedReplica replica)
    {
        foreach (var observer in observers)
            observer.OnRecovered(replica);
    }

    public override void OnApplied(SimulatedReplica replica, in OperationContext context, ReadOnlySpan<byte> operation)
    {
        foreach (var observer in observers)
            observer.OnApplied(replica, context, operation);
    }

    public override void OnSent(int from, ReplicaSet to, in Input message)
    {
        foreach (var observer in observers)
            observer.OnSent(from, to, message);
    }

    public override void OnReceived(int at, int from, in Input message)
    {
        foreach (var observer in observers)
            observer.OnReceived(at, from, message);
    }

    public override void OnRejected(int at, int from, RejectReason reason)
    {
        foreach (var observer in observers)
            observer.OnRejected(at, from, reason);
    }

    public override void OnLost(int from, int to, MessageKind kind)
    {
        foreach (var observer in observers)
            observer.OnLost(from, to, kind);
    }

    public override void OnReplied(SimulatedReplica replica, Reply reply)
    {
        foreach (var observer in observers)
            observer.OnReplied(replica, reply);
    }

    public override void OnReadBegun(SimulatedClient client, Read read)
    {
        foreach (var observer in observers)
            observer.OnReadBegun(client, read);
    }

    public override void OnReadEnded(SimulatedClient client, Read read, AcceptedRead? accepted)
    {
        foreach (var observer in observers)
            observer.OnReadEnded(client, read, accepted);
    }

    public override void OnSubmitted(SimulatedClient client, Request request)
    {
        foreach (var observer in observers)
            observer.OnSubmitted(client, request);
    }

    public override void OnMadeUp(Request request)
    {
        foreach (var observer in observers)
            observer.OnMadeUp(request);
    }

    public override void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted)
    {
        foreach (var observer in observers)
            observer.OnAccepted(client, request, accepted);
    }
}
