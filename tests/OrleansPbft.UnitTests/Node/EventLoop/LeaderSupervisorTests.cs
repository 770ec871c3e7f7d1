using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>Whatever becomes of its leader, a primary proposes once at each sequence number, and loses no request.</summary>
public sealed class LeaderSupervisorTests
{
    private readonly LoopUnderTest _primary = new LoopUnderTest().Run();

    private PrePrepare[] Proposals =>
        [.. _primary.Sent.Messages.Select(static sent => sent.Message).OfType<PrePrepare>()];

    [Theory]
    [InlineData(0, 2, true)]
    [InlineData(0, 1, false)]
    [InlineData(0, 3, false)]
    [InlineData(4, 2, false)]
    public void Only_a_proposal_with_the_next_number_of_the_active_view_is_journaled_and_sent(
        int view,
        int sequence,
        bool isAccepted
    )
    {
        Ask(client: 1);
        var (leader, appended) = (_primary.Leader, _primary.Journal.Appended);
        _primary.Leader = round => leader(round)! with { Effects = EffectsOfProposal(view, sequence) };

        Ask(client: 2);

        var expected = isAccepted ? 1 : 0;
        Assert.Equal((expected, expected), (_primary.Journal.Appended - appended, Proposals.Length - 1));
        Assert.Null(_primary.Loop.Halted);
    }

    [Fact]
    public void A_backup_neither_calls_its_leader_nor_accepts_a_proposal_of_it()
    {
        var backup = new LoopUnderTest(static context => context with { Replica = new(1) })
        {
            Leader = static _ => throw new InvalidOperationException("The leader was called."),
        };
        backup.Loop.Deliver(RequestOf(1));

        Assert.Null(backup.Run().Loop.Halted);
        Assert.False(backup.Machine.TryAcceptProposals(EffectsOfProposal(view: 0, sequence: 1)));
    }

    [Fact]
    public void A_leader_without_its_state_gets_the_waiting_requests_and_continues_at_once_in_the_same_view()
    {
        Ask(client: 1);
        _primary.Loop.Deliver(new(default, 0, Verified: Proposals[0]));
        _primary.Leader = new AppointedLeader().Order;

        Ask(client: 2);
        _primary.Run();

        Assert.Equal([(0, 1), (0, 2)], Proposals.Select(static sent => (sent.View.Number, sent.Sequence.Value)));
        Assert.NotEqual(Proposals[0].Batch.Requests[0].Id, Assert.Single(Proposals[1].Batch.Requests).Id);
    }

    [Fact]
    public void Lost_answers_leave_no_gap_and_a_failing_leader_is_not_called_without_a_pause()
    {
        var (leader, calls) = (_primary.Leader, 0);
        _primary.Leader = round =>
        {
            var answer = leader(round);
            return ++calls <= 2 ? null : answer;
        };

        Ask(client: 1);
        _primary.Run().Run().Run();
        Assert.Equal((2, 0), (calls, Proposals.Length));

        _primary.Time.Advance(LeaderSupervisor.ReplacementInterval);
        _primary.Run();
        Assert.Equal(1, Assert.Single(Proposals).Sequence.Value);
    }

    private static Effect[] EffectsOfProposal(int view, int sequence)
    {
        var proposal = new PrePrepare(new(view), new(sequence), BatchEncoding.Encode(Make.Noon, []), new(0));
        return
        [
            Effect.Persist(JournalRecordKind.PrePrepared, proposal.View, proposal.Sequence, proposal.Digest, proposal),
            Effect.Broadcast(proposal),
        ];
    }

    private static IncomingEnvelope RequestOf(int client) =>
        new(new byte[1], IncomingEnvelope.FromClients, Verified: Make.Request(1, client: client));

    private void Ask(int client)
    {
        _primary.Loop.Deliver(RequestOf(client));
        _primary.Run();
    }
}
