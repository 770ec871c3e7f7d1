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
    [InlineData(true, 0, 5000, false)] // beyond the log window
    [InlineData(false, 0, 5000, false)]
    public void Only_an_accepted_batch_makes_a_client_wait(bool isDraft, int sender, int sequence, bool waits)
    {
        var time = new ManualTime();
        var shares = new ClientShares(new(time));
        var replica = NewReplica();
        var watcher = new ClientWatcher(replica.Replica, shares);
        var draft = DraftOf(sequence, Call(2)) with { Sender = new(sender) };
        var input = isDraft
            ? Input.Of(draft)
            : Input.Of(Make.PrePrepare(sequence, ProposalOf(Try(DraftOf(1, Call(2)), self: 0)).Batch, sender));

        watcher.OnStepping(input);
        replica.Step(input);
        watcher.OnStepped(input);
        time.Advance(TimeLimits.TrialSlice);

        Assert.Equal(waits, shares.Charge(Make.Client(2), 3 * TimeLimits.TrialSlice) > TimeSpan.Zero);
    }
}
