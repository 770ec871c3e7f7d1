using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;

namespace OrleansPbft.Node.Tests;

public sealed class MessageLogReportTests
{
    private readonly Replica _backup = new LoopUnderTest(static context => context with { Replica = new(1) })
        .Run()
        .Machine;

    [Fact]
    public void A_slot_shows_its_phase_and_the_votes_for_and_against_its_batch()
    {
        var proposal = Make.PrePrepare(2, Make.Request(1)); // it cannot be executed before the first slot

        Assert.Equal("waiting, prepares 3, commits , against ", After(VoteOf(3, VotePhase.Prepare, Digest.Of([1]))));
        Assert.Equal("pre-prepared, prepares 1, commits , against 3", After(Input.Of(proposal)));
        Assert.Equal(
            "prepared, prepares 12, commits 1, against 3",
            After(VoteOf(2, VotePhase.Prepare, proposal.Digest))
        );
        After(VoteOf(0, VotePhase.Commit, proposal.Digest));
        Assert.Equal(
            "committed, prepares 12, commits 012, against 3",
            After(VoteOf(2, VotePhase.Commit, proposal.Digest))
        );

        var slot = MessageLogReport.Of(new(1), _backup).Slots[^1];
        Assert.Equal((2, 0, proposal.Digest.ToHex()), (slot.Sequence, slot.View, slot.Digest));
    }

    private static Input VoteOf(int replica, VotePhase phase, Digest digest) =>
        Input.Of(new Vote(phase, View.Initial, new(2), digest, new(replica)));

    private string After(Input input)
    {
        _backup.Step(Make.Noon, input, new());
        var slot = MessageLogReport.Of(new(1), _backup).Slots[^1];
        return $"{slot.Phase}, prepares {string.Concat(slot.Prepares)}, commits {string.Concat(slot.Commits)}, against {string.Concat(slot.Dissenters)}";
    }
}
