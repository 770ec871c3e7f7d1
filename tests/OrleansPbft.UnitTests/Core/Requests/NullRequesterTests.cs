namespace OrleansPbft.Core.Tests;

/// <summary>When a replica asks for an open slot to be decided.</summary>
public sealed class NullRequesterTests : DraftTestBase
{
    private readonly ReplicaUnderTest _backup = NewReplica();

    private TimeSpan Interval => _backup.Options.RequestTimeout / 4;

    private TimeSpan Overdue => Synchronizer.MaxTimeoutOf(_backup.Options);

    [Fact]
    public void An_accepted_slot_causes_a_null_request_also_after_a_restart()
    {
        _backup.Step(Make.PrePrepare(2, Call()));
        var restarted = new ReplicaUnderTest(journal: _backup.Journal);

        Assert.Equal([2, 2], RequestedWithin(_backup, Overdue + (2 * Interval)));
        Assert.Equal([2, 2], RequestedWithin(restarted, Overdue + (2 * Interval)));
    }

    [Fact]
    public void An_empty_batch_causes_no_null_request()
    {
        _backup.Step(Make.PrePrepare(1));

        Assert.Empty(RequestedWithin(_backup, Overdue + Interval));
    }

    [Fact]
    public void The_null_request_of_a_peer_is_echoed_after_a_pause_and_for_at_most_one_pipeline()
    {
        _backup.Step(new NullRequest(new(1000), new(3)));
        for (var sequence = 1; sequence < _backup.Options.Pipeline; sequence++)
        {
            Assert.Empty(RequestedWithin(_backup, Interval / 2));
            _backup.Execute(Make.PrePrepare(sequence));
        }

        Assert.Equal([_backup.Options.Pipeline], RequestedWithin(_backup, Interval));
        _backup.Execute(Make.PrePrepare(_backup.Options.Pipeline));
        Assert.Empty(RequestedWithin(_backup, Interval));
    }

    [Fact]
    public void A_replica_whose_own_job_delays_a_committed_batch_sends_no_null_request()
    {
        var slow = NewReplica(trials: new());
        slow.Step(DraftOf(1, Call()));

        slow.Commit(ProposalOf(Try(DraftOf(1, Call()), self: 2)));

        Assert.Empty(RequestedWithin(slow, Overdue + Interval));
    }

    private static IEnumerable<long> RequestedWithin(ReplicaUnderTest replica, TimeSpan time)
    {
        replica.Tick(time);
        return replica.Broadcast<NullRequest>().Select(static request => request.Sequence.Value);
    }
}
