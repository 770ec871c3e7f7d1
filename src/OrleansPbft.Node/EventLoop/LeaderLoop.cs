using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>The loop of a <see cref="Leader"/>. Its proposals go to every replica, its own included.</summary>
/// <param name="machine">The leader.</param>
/// <param name="context">What the loop gets from its host.</param>
internal sealed class LeaderLoop(Leader machine, LoopContext context) : MachineLoop(context, BoundLanes(context))
{
    private readonly ILoopObserver _observer = context.Observer;

    /// <summary>Tells the leader where its replica stands.</summary>
    public void Update(LeaderUpdate update) => Post(default, update);

    /// <summary>Has the leader propose up to the next checkpoint, and nothing after it.</summary>
    public void Close() => Post(Input.Resign);

    // An update may say to drop a request. If it came first, that request would stay, and be ordered in vain.
    protected override bool KeepsOrderWithHost => true;

    protected override int LaneOf(in IncomingEnvelope envelope) => 0;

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
            case InputKind.Resign:
                machine.Step(now, LeaderInput.Close, outbox);
                break;
            case InputKind.WallClock:
                machine.Step(now, LeaderInput.WallClock(arrival.Input.WallTime), outbox);
                break;
            case InputKind.Request:
                machine.Step(now, LeaderInput.Of(arrival.Input.Request), outbox);
                break;
            default:
                // Authentic, but nothing that a leader can order.
                _observer.OnRejected(arrival.Origin, RejectReason.WrongSender);
                break;
        }
    }

    // The replica hands over every request that waits there, and some of them twice.
    private static LaneBounds[] BoundLanes(LoopContext context) =>
        [new(2 * context.Options.MaxPendingRequests, 2L * context.Options.MaxPendingBytes)];
}
