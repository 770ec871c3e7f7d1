namespace OrleansPbft.Core.Tests;

/// <summary>A slow call does not depose a correct primary, and trials do not keep a faulty primary in office.</summary>
public sealed class SlowTrialTests : DraftTestBase
{
    private readonly SlowTrials _trials = new();
    private readonly ReplicaUnderTest _backup;

    public SlowTrialTests()
    {
        _backup = NewReplica(trials: _trials);
        _backup.Step(Call(client: 9)); // this request waits throughout each test
    }

    private IEnumerable<SuspicionCause> Suspicions =>
        _backup.Events(ProtocolEventKind.Suspected).Select(static suspected => suspected.SuspicionCause);

    [Fact]
    public void A_trial_may_outlast_the_time_outs_and_the_term()
    {
        _backup.Step(DraftOf(1, Call()));

        _backup.Tick(2 * _backup.Options.PrimaryTerm);
        Assert.Empty(Suspicions);
        _trials.Finish(_backup);
        Assert.Empty(Suspicions);

        _backup.Execute(ProposalOf(LastTrialOf(_backup)));
        Assert.Equal([SuspicionCause.TermEnded], Suspicions);
    }

    /// <summary>A call ends a pause, and the primary resigns. The other backups' answers arrive before the resignation.</summary>
    [Theory]
    [InlineData(0, true)]
    [InlineData(100, false)]
    public void A_backup_that_follows_others_after_a_pause_reports_a_rotation_unless_it_waits_for_a_silent_primary(
        int waitedMilliseconds,
        bool isPlanned
    )
    {
        var backup = NewReplica().WithFirstBatch();
        backup.Tick(backup.Options.PrimaryTerm * 0.8);
        if (waitedMilliseconds > 0)
            backup.Step(Call());
        backup.Tick(TimeSpan.FromMilliseconds(waitedMilliseconds));

        backup.StepAll(new Suspect(View.Initial, new(2)), new Suspect(View.Initial, new(3)));

        Assert.Equal(
            isPlanned ? SuspicionCause.TermEnded : SuspicionCause.None,
            Assert.Single(backup.Events(ProtocolEventKind.ViewGivenUp)).SuspicionCause
        );
    }

    [Fact]
    public void No_trial_begins_after_the_term()
    {
        _backup.StepAll(DraftOf(1, Call(1)), DraftOf(2, Call(2)));
        _backup.Tick(2 * _backup.Options.PrimaryTerm);
        _trials.Finish(_backup);

        _backup.Execute(ProposalOf(LastTrialOf(_backup)));

        Assert.Equal([SuspicionCause.TermEnded], Suspicions);
        Assert.Empty(_backup.Events(ProtocolEventKind.TrialStarted));
    }

    [Fact]
    public void A_primary_that_proposes_nothing_after_a_trial_is_suspected()
    {
        _backup.Step(DraftOf(1, Call()));
        _trials.Finish(_backup);

        _backup.Tick(_backup.Options.RequestTimeout);

        Assert.Equal([SuspicionCause.NoProgress], Suspicions);
    }

    [Fact]
    public void A_time_out_resumes_after_a_trial_where_it_had_stopped()
    {
        var quarter = _backup.Options.RequestTimeout / 4;
        _backup.Tick(2 * quarter);
        _backup.Step(DraftOf(1, Call()));
        _backup.Tick(10 * quarter);
        _trials.Finish(_backup);

        _backup.Tick(quarter);
        Assert.Empty(Suspicions);
        _backup.Tick(quarter);
        Assert.Equal([SuspicionCause.NoProgress], Suspicions);
    }

    [Fact]
    public void A_trial_does_not_end_a_suspicion()
    {
        _backup.Tick(_backup.Options.RequestTimeout);
        _backup.Step(DraftOf(1, Call()));

        _backup.Tick(_backup.Options.RequestTimeout);

        Assert.NotEmpty(_backup.Broadcast<Suspect>());
    }

    [Fact]
    public void A_primary_that_proposes_a_call_without_an_outcome_censors_it_for_one_term_with_overtime()
    {
        var limit = _backup.Options.PrimaryTerm + _backup.Options.ViewChangeTimeout;
        for (var second = 1; second <= limit.TotalSeconds; second++)
        {
            _backup.Execute(Make.PrePrepare(second, Call(client: 9)));
            Assert.Empty(_backup.Replies);
            _backup.Tick(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(1, _backup.Replica.Pending);
        Assert.Equal([SuspicionCause.TermEnded], Suspicions);
    }

    [Theory]
    [InlineData(60, false, true)]
    [InlineData(61, false, false)]
    [InlineData(3600, true, true)]
    [InlineData(-30, false, true)]
    [InlineData(-31, false, false)]
    [InlineData(-31, true, false)]
    public void An_endorsed_batch_may_be_older_by_the_time_of_a_trial(int ageInSeconds, bool isDebugged, bool getsVote)
    {
        _trials.IsDebugged = isDebugged;
        _backup.Step(Input.WallClock(Make.Noon.Plus(TimeSpan.FromSeconds(ageInSeconds))));

        _backup.Step(ProposalOf(Try(DraftOf(1, Call()), self: 2)));

        Assert.Equal(getsVote, _backup.Votes.Any());
    }
}
