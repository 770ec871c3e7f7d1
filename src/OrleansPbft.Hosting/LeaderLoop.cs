using OrleansPbft.Core;

namespace OrleansPbft.Hosting;

/// <summary>The loop of a <see cref="Leader"/>. Its proposals go to every replica, its own included.</summary>
/// <param name="machine">The leader.</param>
/// <param name="context">What the loop gets from its host.</param>
internal sealed class LeaderLoop(Leader machine, LoopContext context)
    // The replica passes on every request that waits there, and some of them twice.
    : MachineLoop(context, [new(2 * context.Options.PendingAtPrimaryMax, 2L * context.Options.Cluster.Replicas * context.Options.PendingBytesMax)])
{
    private readonly ILoopObserver _observer = context.Observer;

    /// <summary>Tells the leader where its replica stands.</summary>
    public void Update(LeaderUpdate update) => Post(default, update);

    // An update may say to drop a request. If it came first, that request would stay, and waste a turn of its client (C-9).
    protected override bool KeepsOrderWithHost => true;

    protected override int LaneOf(in IncomingEnvelope envelope) => envelope.Origin == Id.Index ? 0 : -1;

    protected override void Step(Instant now, in Arrival arrival, Outbox outbox)
    {
        switch (arrival.Input.Kind)
        {
            case InputKind.None:
                machine.Step(now, LeaderInput.Of(arrival.Update!), outbox); // only updates come without an input
                break;
            case InputKind.Tick:
                machine.Step(now, LeaderInput.Tick, outbox);
                break;
            case InputKind.WallClock:
                machine.Step(now, LeaderInput.WallClock(arrival.Input.WallTime), outbox);
                break;
            case InputKind.Request:
                machine.Step(now, LeaderInput.Of(arrival.Input.Request), outbox);
                break;
            default:
                _observer.OnRejected(arrival.Origin, RejectReason.WrongSender); // authentic, but nothing that a leader can order
                break;
        }
    }
}
