using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Checkers;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// A checker that cannot fail proves nothing. So each one gets a violation of its property, and must report it.
/// </summary>
public sealed class CheckerTests
{
    private static readonly ReplicaId R1 = new(1);
    private static readonly ReplicaId R2 = new(2);
    private static readonly RequestId Id1 = new(
        new(7),
        SessionId.Create(VirtualTime.Start.Plus(TimeSpan.FromMinutes(1)), 1),
        1
    );
    private static readonly RequestId Id2 = Id1 with { Number = 2 };

    private readonly SimulationReport _report = new();

    /// <summary>A lagging replica forwards a refused request to a backup, and the faulty primary ignores it.</summary>
    [Fact]
    public void An_abandoned_request_need_not_make_progress() =>
        SimulationRun.Execute(SimulationPlan.Parse("seed=999846833584,requests=7,keep=2+3"));

    /// <summary>A replica applies 23 change sets at once, just before the run ends.</summary>
    [Fact]
    public void A_replica_that_has_caught_up_frees_its_old_states_within_seconds() =>
        SimulationRun.Execute(SimulationPlan.Parse("seed=202205,durable=1"));

    [Fact]
    public void The_agreement_check_fails_when_two_replicas_execute_different_batches_at_one_sequence()
    {
        var checker = new AgreementChecker(_report);
        checker.Executed(R1, new(1), BatchOf(RequestOf(Id1, "a")));
        checker.Executed(R2, new(1), BatchOf(RequestOf(Id1, "a")));

        checker.Executed(R1, new(2), BatchOf(RequestOf(Id2, "a")));
        Fails("Agreement", () => checker.Executed(R2, new(2), BatchOf(RequestOf(Id2, "b"))));
        Assert.Equal(2, _report[Occurrence.ExecutionsCompared]);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void The_agreement_check_fails_when_a_replica_repeats_or_skips_a_sequence(long sequence)
    {
        var checker = new AgreementChecker(_report);
        checker.Executed(R1, new(1), BatchOf());

        Fails("Agreement", () => checker.Executed(R1, new(sequence), BatchOf()));
    }

    /// <summary>
    /// Replica 1's clock is five minutes ahead. That explains a wrong timestamp only if a Byzantine replica supplies
    /// the second of the f + 1 votes.
    /// </summary>
    [Theory]
    [InlineData(4, 30, true)]
    [InlineData(4, 31, false)]
    [InlineData(4, -30, true)]
    [InlineData(4, -31, false)]
    [InlineData(3, 330, true)]
    [InlineData(3, 331, false)]
    public void The_agreed_time_check_fails_when_too_few_honest_clocks_are_near_a_timestamp(
        int honest,
        int seconds,
        bool passes
    )
    {
        var clocks = Enumerable.Repeat(new Simulator.Cluster.LoopOptions(), honest).ToArray();
        clocks[1] = new() { ClockOffset = TimeSpan.FromMinutes(5) };
        var checker = new AgreedTimeChecker(new() { Cluster = new(4) }, clocks);
        var now = VirtualTime.Start.Plus(TimeSpan.FromHours(1));
        var batch = BatchEncoding.Encode(now.Plus(TimeSpan.FromSeconds(seconds)), [RequestOf(Id1, "a")]);
        checker.Submitted(Id1, now);

        if (passes)
            checker.Executed(new(1), batch, now);
        else
            Fails("Agreed time", () => checker.Executed(new(1), batch, now));
    }

    /// <summary>Replica 3 lies, so two correct ones must have given up the view.</summary>
    [Fact]
    public void The_synchronization_check_fails_when_a_replica_leaves_a_view_without_a_quorum()
    {
        var checker = new ViewSynchronizationChecker(new(4), static replica => replica.Index != 3);
        JournalRecord givenUp = new(JournalRecordKind.ViewsGivenUp, new(1), default, default, null),
            left = givenUp with { Kind = JournalRecordKind.ViewLeft };
        checker.Writes(R1, givenUp);

        Fails("View synchronization", () => checker.Writes(R1, left));
        checker.Writes(R2, givenUp);
        checker.Writes(R1, left);
    }

    [Fact]
    public void The_state_check_fails_when_two_replicas_digest_one_state_differently()
    {
        var checker = new StateDigestChecker(_report);
        checker.Digested(R1, new(4), Digest.Of([1]));
        checker.Digested(R2, new(4), Digest.Of([1]));

        Fails("State", () => checker.Digested(R2, new(4), Digest.Of([2])));
    }

    [Fact]
    public void The_validity_check_fails_when_an_operation_is_executed_that_no_client_submitted()
    {
        var checker = new ValidityChecker();
        checker.Submitted(RequestOf(Id1, "a"));
        checker.Ordered(R1, RequestOf(Id1, "a"));
        ValidityChecker.Applied(R1, RequestOf(Id1, "a"), 0, Bytes("a"));

        Fails("Validity", () => checker.Ordered(R1, RequestOf(Id2, "a")));
        Fails("Validity", () => checker.Ordered(R1, RequestOf(Id1, "b")));
        Fails("Validity", () => ValidityChecker.Applied(R1, RequestOf(Id1, "a"), 0, Bytes("b")));
        Fails("Validity", () => ValidityChecker.Applied(R1, RequestOf(Id1, "a"), 1, Bytes("a")));
    }

    [Fact]
    public void The_at_most_once_check_fails_when_a_replica_applies_an_operation_again()
    {
        var checker = new AtMostOnceChecker();
        checker.Applied(R1, Id1, 0, new(3));
        checker.Applied(R1, Id1, 1, new(3));
        checker.Applied(R2, Id1, 0, new(3));

        Fails("At most once", () => checker.Applied(R1, Id1, 0, new(4)));

        checker.Restarted(R1, new(3)); // it still has what it executed at n3
        Fails("At most once", () => checker.Applied(R1, Id1, 0, new(4)));
        checker.Restarted(R1, new(2));
        checker.Applied(R1, Id1, 0, new(3));
        Fails("At most once", () => checker.Applied(R2, Id1, 0, new(4)));
    }

    [Fact]
    public void The_agreement_check_fails_when_a_replica_restores_a_state_that_no_replica_reached()
    {
        var checker = new AgreementChecker(_report);
        checker.Executed(R1, new(1), BatchOf());
        checker.Restored(R1, new(0));
        checker.Executed(R1, new(1), BatchOf());

        Fails("Agreement", () => checker.Restored(R1, new(2)));
    }

    [Fact]
    public void The_double_vote_check_fails_when_a_replica_sends_two_conflicting_messages()
    {
        var checker = new DoubleVoteChecker(_report);
        checker.Sent(R1, Input.Of(VoteOf("a")));
        checker.Sent(R1, Input.Of(VoteOf("a")));
        checker.Sent(R1, Input.Of(VoteOf("b") with { View = new(1) }));
        checker.Sent(R1, Input.Of(VoteOf("b") with { Phase = VotePhase.Prepare }));
        checker.Sent(R2, Input.Of(VoteOf("b")));
        Assert.Equal(0, _report[Occurrence.SaidAgainAfterRestart]);

        checker.Restarted(R1);
        checker.Sent(R1, Input.Of(VoteOf("a")));
        Assert.Equal(1, _report[Occurrence.SaidAgainAfterRestart]);
        Fails("Double vote", () => checker.Sent(R1, Input.Of(VoteOf("b"))));

        checker.Sent(R1, Input.Of(new ViewChange(new(1), Stable(0), [], [], R1)));
        Fails("Double vote", () => checker.Sent(R1, Input.Of(new ViewChange(new(1), Stable(4), [], [], R1))));
    }

    /// <summary>
    /// A VIEW-CHANGE must name everything that the replica sent before, across restarts, unless its stable
    /// checkpoint covers it.
    /// </summary>
    [Fact]
    public void The_vote_check_fails_when_a_view_change_omits_earlier_messages()
    {
        var (d, e) = (Digest.Of(Bytes("d")), Digest.Of(Bytes("e")));
        LogEntry at7 = new(new(7), d, new(0));
        ViewChange whole = new(new(1), Stable(4), [at7], [at7, new(new(8), e, new(0))], R1);

        // The prepared set lacks the prepared batch.
        Fails("View change votes", () => Told().Made(R1, new(new(1), Stable(4), [], whole.PrePrepared, R1)));
        Fails("View change votes", () =>
            Told().Made(R1, new(new(1), Stable(4), [at7 with { Digest = e }], whole.PrePrepared, R1))
        );
        // The pre-prepared set lacks the replica's own proposal.
        Fails("View change votes", () => Told().Made(R1, new(new(1), Stable(4), [at7], [at7], R1)));
        Fails("View change votes", () =>
            Told().Made(R1, new(new(1), Stable(4), [at7], [at7 with { Digest = e }, new(new(8), e, new(0))], R1))
        );
        Told().Made(R1, new(new(1), Stable(8), [], [], R1)); // its stable checkpoint covers everything
        var checker = Told();
        checker.Made(R1, whole);
        checker.Sent(R1, Input.Of(whole));
        // A vote in a view that it has left.
        Fails("View change votes", () =>
            checker.Sent(R1, Input.Of(new Vote(VotePhase.Prepare, new(0), new(9), d, R1)))
        );
        // This VIEW-CHANGE has an older stable checkpoint than the previous one.
        Fails("View change votes", () => checker.Made(R1, new(new(2), Stable(2), [at7], whole.PrePrepared, R1)));
        checker.Shown(new(new(1), [], new(new(new(6), e), []), R2));
        // The prepared entry may now be omitted, because the NEW-VIEW re-proposed nothing at sequence number 7.
        checker.Made(R1, new(new(2), Stable(4), [], whole.PrePrepared, R1));
        Assert.True(_report[Occurrence.VotesAccountedForAfterRestart] > 0);

        ViewChangeVotesChecker Told()
        {
            var told = new ViewChangeVotesChecker(_report);
            told.Sent(R1, Input.Of(new Vote(VotePhase.Prepare, new(0), new(7), d, R1)));
            told.Prepared(R1, new(0), new(7), d);
            told.Sent(R1, Input.Of(new Vote(VotePhase.Commit, new(0), new(7), d, R1)));
            var own = new PrePrepare(new(0), new(8), new Batch(default, [], default, e), R1);
            told.Sent(R1, Input.Of(own));
            told.Restarted(R1); // from here on, the replica must know what its leader proposed
            return told;
        }
    }

    /// <summary>
    /// A replica's disk must lead to every state that it confirmed or answered from, and must contain what its leader
    /// proposed.
    /// </summary>
    [Fact]
    public void The_proof_check_fails_when_a_replica_cannot_rebuild_a_state_that_it_reported()
    {
        var accounts = new ViewChangeVotesChecker(_report);
        var checker = new ShadowChecker(
            new() { Cluster = new(4) },
            default,
            accounts,
            new(new() { Cluster = new(4) }, _report),
            _report
        );
        checker.Vouched(R1, new(8), "a CHECKPOINT");
        checker.Vouched(R1, new(7), "an answer");

        checker.RequireRebuilt(R1, new(8));
        checker.RequireRebuilt(R2, new(0)); // this replica sent nothing
        Fails("Proof", () => checker.RequireRebuilt(R1, new(7)));

        accounts.Sent(R1, Input.Of(new PrePrepare(new(0), new(9), BatchOf(), R1)));
        accounts.Made(R1, new(new(1), Stable(8), [], [], R1)); // the replica need not know the proposal yet
        Fails("View change votes", () => accounts.WouldMake(R1, new(new(2), Stable(8), [], [], R1)));
    }

    [Fact]
    public void The_final_state_check_fails_when_a_store_lacks_or_repeats_an_executed_operation()
    {
        var increment = new Request(Id1, [KeyValueOperation.Increment("k1", 5)], Bytes("increment"));
        var checker = new FinalStateChecker(
            [BatchOf(increment), BatchOf(increment)],
            new() { Cluster = new(4) },
            _report
        );

        checker.Check(R1, "k1", Answer(times: 1, "k1"));
        checker.Check(R1, "k2", Answer(times: 1, "k2"));
        Fails("Final state", () => checker.Check(R1, "k1", Answer(times: 0, "k1")));
        Fails("Final state", () => checker.Check(R1, "k1", Answer(times: 2, "k1")));

        static ReadOnlyMemory<byte> Answer(int times, string key)
        {
            var store = new KeyValueStore();
            var result = new System.Buffers.ArrayBufferWriter<byte>();
            for (var i = 0; i < times; i++)
                store.Apply(
                    KeyValueOperation.Increment("k1", 5),
                    default,
                    new System.Buffers.ArrayBufferWriter<byte>()
                );
            store.Query(KeyValueOperation.Get(key), result);
            return result.WrittenMemory;
        }
    }

    private static CheckpointCertificate Stable(long sequence) => new(new(new(sequence), default), []);

    private static Vote VoteOf(string digest) => new(VotePhase.Commit, new(0), new(7), Digest.Of(Bytes(digest)), R1);

    [Fact]
    public void The_accusation_check_fails_when_an_honest_replica_is_accused_or_diverges()
    {
        var checker = new AccusationChecker(replica => replica == R1, _report);
        checker.Accused(R1, new(EvidenceKind.EquivocatingVote, R2, new(0), new(1), default, default));

        Fails("Accusation", () =>
            checker.Accused(R2, new(EvidenceKind.EquivocatingVote, R1, new(0), new(1), default, default))
        );
        Fails("Accusation", () => checker.Diverged(R1, new(4)));
    }

    [Fact]
    public void The_bounds_check_fails_when_a_replica_keeps_more_than_its_options_allow()
    {
        var checker = new BoundsChecker(
            new()
            {
                Cluster = new(4),
                MaxPendingRequests = 5,
                CheckpointInterval = 4,
                LogWindow = 8,
                MaxSessions = 2,
                Pipeline = 3,
            }
        );
        checker.Check(R1, pending: 5, inFlight: 16, executedAbove: 16, sessions: 2);
        checker.Check(R1, queued: 10, outstanding: 3);

        Fails("Bounds", () => checker.Check(R1, pending: 6, inFlight: 0, executedAbove: 0, sessions: 0));
        Fails("Bounds", () => checker.Check(R1, pending: 0, inFlight: 17, executedAbove: 0, sessions: 0));
        Fails("Bounds", () => checker.Check(R1, pending: 0, inFlight: 0, executedAbove: 17, sessions: 0));
        Fails("Bounds", () => checker.Check(R1, pending: 0, inFlight: 0, executedAbove: 0, sessions: 3));
        Fails("Bounds", () => checker.Check(R1, queued: 11, outstanding: 0));
        Fails("Bounds", () => checker.Check(R1, queued: 0, outstanding: 4));
    }

    [Fact]
    public void The_real_time_check_fails_when_a_later_request_is_executed_earlier()
    {
        var checker = new RealTimeChecker();
        checker.Submitted(Id1);
        checker.Accepted(Id1, new(5));
        checker.Submitted(Id2);

        Fails("Real time", () => checker.Accepted(Id2, new(5)));
        checker.Accepted(Id2, new(6));
    }

    [Fact]
    public void The_reply_check_fails_when_an_accepted_result_does_not_follow_from_the_order()
    {
        var history = History();

        Check(Executed(Id1, 2, ["1"]), history);
        Fails("Replies", () => Check(Executed(Id1, 2, ["2"]), history)); // a different value
        Fails("Replies", () => Check(Executed(Id1, 3, ["1"]), history)); // a different place in the order
        Fails("Replies", () => Check(Executed(Id2, 2, ["1"]), history)); // never executed
        Fails("Replies", () => Check(Executed(Id1, 2, ["1", "1"]), history)); // one result too many
    }

    [Fact]
    public void The_reply_check_fails_when_a_refusal_is_not_true()
    {
        var history = History();
        Fails("Replies", () => Check(Refusal(Id2, ReplyStatus.SessionExpired), history)); // not yet
        Fails("Replies", () => Check(Refusal(Id2, ReplyStatus.SessionUnknown), history));
        Fails("Replies", () => Check(Refusal(Id2, ReplyStatus.ExpiryTooFar), history));
        Fails("Replies", () => Check(Refusal(Id1, ReplyStatus.BelowWindow), history));

        history.Add(BatchEncoding.Encode(Id1.Session.Expiry, [RequestOf(Id2, "late")]));
        Check(Refusal(Id2, ReplyStatus.SessionExpired), history);
        Fails("Replies", () => Check(Refusal(Id1, ReplyStatus.SessionExpired), history)); // it was executed

        static Reply Refusal(RequestId id, ReplyStatus status) => new(new(0), id, default, status, default, R1);
    }

    private static List<Batch> History() =>
        [BatchOf(), BatchOf(new Request(Id1, [KeyValueOperation.Increment("k")], Bytes("increment")))];

    private void Check(Reply reply, List<Batch> history)
    {
        var checker = new ReplyChecker(_report);
        checker.Accepted(new(reply.Request, [], default), new(reply, ReplicaSet.Empty));
        checker.Check(history, new() { Cluster = new(4) });
    }

    private static Reply Executed(RequestId id, long sequence, string[] values)
    {
        var results = new List<byte>([(byte)values.Length, 0, 0, 0]);
        foreach (var value in values)
        {
            // status ‖ length ‖ (outcome Written ‖ version 1 ‖ length ‖ value)
            results.AddRange([
                0,
                (byte)(13 + value.Length),
                0,
                0,
                0,
                3,
                1,
                0,
                0,
                0,
                0,
                0,
                0,
                0,
                (byte)value.Length,
                0,
                0,
                0,
            ]);
            results.AddRange(Bytes(value));
        }

        return new(new(0), id, new(sequence), ReplyStatus.Executed, results.ToArray(), R1);
    }

    /// <summary>
    /// The envelope ends with its signed part, because only what the client signed is compared, not its tag.
    /// </summary>
    private static Request RequestOf(RequestId id, string operation)
    {
        var body = Bytes($"{id} {operation}");
        var envelope = new byte[EnvelopeEncoding.HeaderBytes(MessageKind.Request) + body.Length];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, default, new byte[EnvelopeEncoding.KeyBytes], body.Length);
        writer.WriteBytes(body);
        return new(id, [Bytes(operation)], envelope);
    }

    private static Batch BatchOf(params Request[] requests) => BatchEncoding.Encode(VirtualTime.Start, [.. requests]);

    private static byte[] Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    private static void Fails(string property, Action violation) =>
        Assert.StartsWith(
            property,
            Assert.Throws<SimulationFailedException>(violation).Message,
            StringComparison.Ordinal
        );
}
