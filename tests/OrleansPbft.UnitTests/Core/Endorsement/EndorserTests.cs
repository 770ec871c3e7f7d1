using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Which drafts a replica tries, and what it does with the outcome that is ordered.</summary>
public sealed class EndorserTests : DraftTestBase
{
    private readonly ReplicaUnderTest _backup = NewReplica();

    [Fact]
    public void A_draft_is_tried_on_the_state_just_before_its_slot()
    {
        var first = ProposalOf(Try(DraftOf(1, Call(1)), self: 2));
        _backup.Step(DraftOf(2, Call(2)));
        Assert.Empty(_backup.Events(ProtocolEventKind.TrialStarted));

        _backup.Execute(first);

        Assert.Equal(first.Batch.Outcome!.Chain, Assert.Single(_backup.Sent<Endorsement>(to: 0)).Base);
    }

    [Fact]
    public void Only_a_timely_draft_of_the_current_primary_is_tried()
    {
        var draft = DraftOf(1, Call());

        _backup.StepAll(
            draft with
            {
                Sender = new(2),
            },
            draft with
            {
                View = new(4),
            },
            draft with
            {
                Sequence = new(17),
            },
            draft with
            {
                Batch = Make.Batch(Make.Noon.Plus(TimeSpan.FromMinutes(-1)), Call()),
            },
            DraftOf(1, Make.Ping(), Call())
        );

        Assert.Equal(
            [
                IgnoreReason.WrongSender,
                IgnoreReason.OtherView,
                IgnoreReason.AboveWindow,
                IgnoreReason.TimestampOutOfBounds,
                IgnoreReason.NotWanted,
            ],
            _backup.Ignored
        );
        Assert.Empty(_backup.Events(ProtocolEventKind.TrialStarted));
    }

    [Fact]
    public void A_primary_that_was_paused_still_tries_its_own_draft()
    {
        var primary = NewReplica(self: 0);
        primary.Now = Make.Noon.Plus(TimeSpan.FromMinutes(1));

        primary.Step(DraftOf(1, Call()));

        Assert.Single(primary.Sent<Endorsement>(to: 0));
    }

    [Fact]
    public void A_primary_gets_one_trial_for_each_slot()
    {
        _backup.StepAll(Enumerable.Range(1, 20).Select(static number => DraftOf(1, Call(number))));

        Assert.Single(_backup.Events(ProtocolEventKind.TrialStarted));
    }

    [Fact]
    public void A_repeated_draft_is_answered_again()
    {
        _backup.StepAll(DraftOf(1, Call()), DraftOf(1, Call()));

        Assert.Equal(2, _backup.Sent<Endorsement>(to: 0).Count());
    }

    [Fact]
    public void A_request_that_a_draft_repeats_runs_once() =>
        Assert.Equal(
            [false, true],
            Try(DraftOf(1, Call(), Call()), self: 1).Outcomes.Select(static outcome => outcome.IsEmpty)
        );

    [Fact]
    public void A_trial_that_a_state_transfer_interrupts_is_not_endorsed()
    {
        var trials = new SlowTrials();
        var replica = NewReplica(self: 0, trials: trials);
        replica.Step(DraftOf(1, Call()));

        LeaveBehind(replica);
        trials.Finish(replica);

        Assert.Empty(replica.Sent<Endorsement>(to: 0));
    }

    [Fact]
    public void A_replica_that_is_outvoted_applies_the_agreed_outcome()
    {
        var outvoted = NewReplica(self: 2, noise: 1);
        outvoted.Step(DraftOf(1, Call()));
        var proposal = ProposalOf(Try(DraftOf(1, Call()), self: 3));

        outvoted.Execute(proposal);
        _backup.Execute(proposal);

        Assert.Single(outvoted.Events(ProtocolEventKind.Outvoted));
        Assert.Equal(_backup.Replies.Single().Results.ToArray(), outvoted.Replies.Single().Results.ToArray());
        Assert.Equal(_backup.State.ComputeDigest(), outvoted.State.ComputeDigest());
    }

    [Fact]
    public void A_replica_is_not_outvoted_by_slower_replicas_that_have_skipped_a_request()
    {
        _backup.Step(DraftOf(1, Call(1), Call(2)));
        var own = LastTrialOf(_backup);

        _backup.Execute(ProposalOf(own with { Calls = new[] { own.Calls.Span[0], TriedCall.Skipped } }));

        Assert.Empty(_backup.Events(ProtocolEventKind.Outvoted));
        Assert.Equal([Call(2).Id], _backup.State.Deferred);
    }

    [Fact]
    public void Only_the_request_after_the_accepted_outcomes_fails()
    {
        var trial = Try(DraftOf(1, Call(1), Call(2), Call(3)), self: 2);

        _backup.Execute(ProposalOf(trial with { Calls = trial.Calls[..1] }, failsNext: true));

        Assert.Equal([ExecutionStatus.Done, ExecutionStatus.NotFinished], _backup.Replies.Select(StatusOf));
        Assert.Equal([Call(3).Id], _backup.State.Deferred);
    }

    [Fact]
    public void A_primary_cannot_fail_a_request_beyond_the_call_limit_of_a_draft()
    {
        var many = new Request(
            Call(1).Id,
            [.. Enumerable.Repeat(Call(1).Operations[0], _backup.State.Options.MaxDraftCalls)],
            Call(1).Envelope
        );

        _backup.Execute(ProposalOf(Try(DraftOf(1, many, Call(2)), self: 2), failsNext: true));

        Assert.Equal([Call(2).Id], _backup.State.Deferred);
    }

    [Fact]
    public void The_call_that_fills_a_reply_counts_and_no_further_call_begins()
    {
        var options = new ProtocolOptions
        {
            Cluster = new(4),
            MaxOperationsPerRequest = 3,
            MaxResultBytes = 1024,
        };
        var state = new ReplicatedState(options, default, new RandomRowService(static () => new byte[1000]));
        var trial = state.Trials.TryCreate(DraftOf(1, Make.Request(1, operations: ["a", "b", "c"])).Batch)!;

        trial.Run(monitor: null);

        Assert.Equal(
            [false, false, true],
            trial.Endorse(default).Calls.ToArray().Select(static call => call.IsSkipped)
        );
    }

    [Fact]
    public void A_primary_cannot_fail_a_request_of_a_built_in_service()
    {
        var builtIn = new Request(Make.Id(2), [ServiceAddress.Add(Make.Bytes("put"), 0, 2)], Make.Bytes("built in"));

        _backup.Execute(ProposalOf(Try(DraftOf(1, Call(), builtIn), self: 2), failsNext: true));

        Assert.Equal([ExecutionStatus.Done, ExecutionStatus.Done], _backup.Replies.Select(StatusOf));
        Assert.Empty(_backup.Events(ProtocolEventKind.NotAgreed));
    }

    [Fact]
    public void An_outcome_of_another_state_is_not_applied()
    {
        _backup.Execute(ProposalOf(Try(DraftOf(1, Call(1)), self: 2)));

        _backup.Execute(Make.PrePrepare(2, ProposalOf(Try(DraftOf(1, Call(2)), self: 2)).Batch));

        Assert.Empty(_backup.Replies);
    }

    /// <summary>A recovery that lacks earlier requests may refuse a request whose failure had changed rows.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_failure_extends_the_chain_of_outcomes_only_if_its_request_is_executed(bool isInWindow)
    {
        var trial = Try(DraftOf(1, Call(isInWindow ? 1 : _backup.Options.SessionWindow + 1)), self: 2);

        _backup.Execute(ProposalOf(trial with { Calls = default }, failsNext: true));

        Assert.Equal(isInWindow, _backup.State.OutcomeChain != trial.Endorsement.Base);
    }

    /// <summary>An outcome has only deltas, so a trial on a wrong row can have the agreed outcome.</summary>
    [Fact]
    public void A_repaired_replica_takes_no_rows_from_a_trial_on_its_wrong_state()
    {
        var cluster = new ClusterUnderTest(createSecond: static _ => new AppendingService());
        var afterCheckpoint = cluster[2].Options.CheckpointInterval + 1;
        Execute(1);
        ((AppendingService)cluster[2].State.EndorsedService).Corrupt();
        cluster[2].State.TakeSnapshot(); // commits the wrong row
        cluster.Drop(MessageKind.Checkpoint, to: 2);
        for (var number = 2; number <= afterCheckpoint; number++)
            Execute(number);
        Assert.Equal(afterCheckpoint, LastTrialOf(cluster[2]).Endorsement.Sequence.Value);
        Assert.NotEqual(cluster[0].State.ComputeDigest(), cluster[2].State.ComputeDigest());

        cluster.AllowAll();
        cluster.Pass(TimeSpan.FromSeconds(10));

        cluster.AssertAllAt(afterCheckpoint, 0, 1, 2, 3);

        void Execute(int sequence)
        {
            SendToAll(DraftOf(sequence, Call(sequence)));
            SendToAll(ProposalOf(LastTrialOf(cluster[1])));
        }

        void SendToAll(IPeerMessage message)
        {
            for (var replica = 0; replica < cluster.Members.Length; replica++)
                cluster.Send(from: 0, replica, message);
            cluster.Settle();
        }
    }

    private static ExecutionStatus StatusOf(Reply reply)
    {
        Assert.True(OperationResults.TryRead(reply.Results, out var results));
        return Assert.Single(results).Status;
    }

    private sealed class AppendingService() : FakeEndorsedService("Appending/1")
    {
        private static ReadOnlySpan<byte> Key => "log"u8;

        public void Corrupt() => State.Set(Key, [1, .. Query(State, [])[1..]]);

        protected override byte[] Run(StateTable table, ReadOnlySpan<byte> operation, in OperationContext context)
        {
            table.Set(Key, [.. Query(table, operation), .. operation]);
            return [];
        }

        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) =>
            table.Get(Key)?.Value.ToArray() ?? new byte[100];
    }
}
