namespace OrleansPbft.Core.Tests;

/// <summary>A replica that has prepared a batch still counts the COMMITs of that view after it has left the view.</summary>
public sealed class LateCommitTests
{
    private readonly PrePrepare _proposal = Make.PrePrepare(1, Make.Ping());
    private readonly ReplicaUnderTest _backup = new(self: 2);

    public LateCommitTests()
    {
        _backup.Step(_proposal);
        _backup.Step(Make.Prepare(_proposal, sender: 1));
        Leave(view: 0);
    }

    [Fact]
    public void A_quorum_of_late_commits_executes_the_batch_without_a_vote()
    {
        _backup.Step(Make.Commit(_proposal, sender: 0));
        _backup.Step(Make.Commit(_proposal, sender: 0));
        Assert.Equal(0, _backup.Replica.LastExecuted.Value);

        _backup.Step(Make.Commit(_proposal, sender: 1));

        Assert.Equal(1, _backup.Replica.LastExecuted.Value);
        Assert.Empty(_backup.Votes);
        Assert.Equal(1, new ReplicaUnderTest(self: 2, journal: _backup.Journal).Replica.LastExecuted.Value);
    }

    [Theory]
    [InlineData(VotePhase.Prepare, 0, true)]
    [InlineData(VotePhase.Commit, 0, false)]
    [InlineData(VotePhase.Commit, 1, true)]
    internal void A_vote_of_another_phase_view_or_digest_does_not_count(VotePhase phase, int view, bool isSameBatch)
    {
        Leave(view: 1);
        var other = Make.PrePrepare(1, isSameBatch ? _proposal.Batch : Make.Batch(Make.Noon), view: view);

        _backup.Step(Make.Commit(_proposal, sender: 0));
        _backup.Step(phase == VotePhase.Commit ? Make.Commit(other, sender: 1) : Make.Prepare(other, sender: 1));

        Assert.Equal(0, _backup.Replica.LastExecuted.Value);
    }

    private void Leave(int view)
    {
        _backup.StepAll(new[] { 0, 1 }.Select(sender => new Suspect(new(view), new(sender)) { IsFinal = true }));
        Assert.Equal(new View(view + 1), _backup.Replica.View);
    }
}
