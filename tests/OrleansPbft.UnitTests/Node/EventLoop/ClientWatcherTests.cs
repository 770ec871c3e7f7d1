using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

public sealed class ClientWatcherTests : DraftTestBase
{
    [Theory]
    [InlineData(true, 0, 1, true)]
    [InlineData(false, 0, 1, true)]
    [InlineData(true, 2, 1, false)]
    [InlineData(false, 2, 1, false)]
    [InlineData(true, 0, 5, false)]
    [InlineData(false, 0, 5, false)]
    public void Only_the_next_batch_of_the_primary_keeps_a_client_busy(
        bool isDraft,
        int sender,
        int sequence,
        bool isBusy
    )
    {
        var time = new ManualTime();
        var clock = new HostClock(time);
        var shares = new ClientShares(clock);
        var replica = NewReplica();
        var watcher = new ClientWatcher(replica.Replica, shares);
        shares.OnAsked(Make.Id(1), isRead: false);
        shares.Charge(Make.Client(1), new(TimeLimits.Turn));
        shares.OnAnswered(Make.Id(1), clock.Now);
        var draft = DraftOf(sequence, Call(2)) with { Sender = new(sender) };
        var input = isDraft
            ? ((IPeerMessage)draft).AsInput()
            : Input.Of(Make.PrePrepare(sequence, ProposalOf(Try(DraftOf(1, Call(2)), self: 0)).Batch, sender));

        watcher.OnStepping(input);
        replica.Step(input);
        watcher.OnStepped(input);
        watcher.OnIterationEnded(isPrimary: true);
        time.Advance(2 * TimeLimits.Turn);

        Assert.Equal(isBusy, shares.Charge(Make.Client(2), new(TimeLimits.TrialSlice)) > TimeSpan.Zero);
    }
}
