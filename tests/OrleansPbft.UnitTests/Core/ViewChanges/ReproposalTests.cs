using System.Collections.Immutable;
using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// How one Byzantine replica can abuse the re-proposals of a new view, their timestamps and batches, and a client.
/// </summary>
public sealed class ReproposalTests
{
    private const int Far = 20;

    /// <summary>
    /// The NEW-VIEW of a Byzantine primary re-proposed a batch that we lack, and the primary then proposes another one
    /// at the same number. Then our window moves.
    /// </summary>
    [Fact]
    public void A_replica_never_votes_against_the_reproposal_of_the_new_view()
    {
        var (replica, digest, lie) = AfterConflictingProposal();
        Assert.Empty(replica.Votes);
        Assert.Single(replica.Accusations);

        List<Vote> votes = [];
        foreach (var i in new[] { 0, 1, 2 })
        {
            replica.Step(new Checkpoint(new(4), digest, new(i)));
            votes.AddRange(replica.Votes);
        }

        Assert.DoesNotContain(votes, v => v.Digest == lie.Digest);
    }

    /// <summary>
    /// If a replica voted against the re-proposal, its pre-prepared entry would let one Byzantine replica replace the
    /// committed batch 5 in the next view.
    /// </summary>
    [Fact]
    public void A_committed_batch_stays_chosen_in_the_next_view()
    {
        var (replica, digest, lie) = AfterConflictingProposal();
        foreach (var i in new[] { 0, 1, 2 })
            replica.Step(new Checkpoint(new(4), digest, new(i)));
        ViewChangeTests.Leave(replica, 0, 2);
        var mine = replica.Broadcast<ViewChange>().Last();

        // The correct replicas 0 and 2 prepared A at sequence number 5 in view 0. One of them and the Byzantine replica
        // 1 committed A, so it may have been executed. Neither saw the NEW-VIEW of view 1.
        CheckpointId held = new(new(4), digest);
        ViewChange Correct(int i) =>
            new(new(2), Certificate(held), [new(new(5), D("A"), new(0))], [new(new(5), D("A"), new(0))], new(i));
        ViewChange faulty = new(
            new(2),
            Certificate(held),
            [new(new(5), lie.Digest, new(1))],
            [new(new(5), lie.Digest, new(1))],
            new(1)
        );
        var decision = ViewChangeDecision.Decide(replica.Options.Cluster, [Correct(0), faulty, Correct(2), mine]);
        Assert.NotNull(decision);
        Assert.Equal(D("A"), decision.ReproposalAt(new(5)));
    }

    /// <summary>
    /// A faulty primary may have invented the time of a re-proposal, so the next leader does not build on it.
    /// </summary>
    [Fact]
    public void A_new_leader_proposes_its_own_time_regardless_of_the_timestamps_of_reproposals()
    {
        var primary = new ReplicaUnderTest(self: 1);
        PrePrepare[] proposals =
        [
            Make.PrePrepare(1, Make.Ping()),
            .. Enumerable.Range(2, 3).Select(static n => Make.PrePrepare(n, Make.Request(n - 1))),
        ];
        foreach (var proposal in proposals)
            primary.Execute(proposal);
        // The clock of the previous primary was 20 s ahead.
        var late = Make.PrePrepare(5, Make.Batch(Make.Noon.Plus(TimeSpan.FromSeconds(20)), Make.Request(9)));
        primary.Step(late);
        Assert.NotEmpty(primary.Votes);
        var leader = new Leader(new(1), primary.Options);
        var output = new EffectBuffer();
        CheckpointId held = new(new(4), primary.State.ComputeDigest());
        ViewChangeTests.Leave(primary, 0, 2);
        LogEntry entry = new(new(5), late.Digest, View.Initial);
        var effects = primary.StepAll(
            new[] { 0, 2, 3 }.Select(i => new ViewChange(
                new(1),
                Certificate(held),
                [entry],
                [entry],
                new(i),
                Make.Bytes($"vc {i}")
            ))
        );
        Assert.True(primary.Replica.IsActive);
        foreach (var effect in effects.Where(static e => e.Kind == EffectKind.InformLeader))
            leader.Step(primary.Now, LeaderInput.Of(effect.LeaderUpdate), output);
        output.Clear();
        leader.Step(primary.Now, LeaderInput.Of(Make.Request(10)), output);
        var proposed = output
            .Effects.ToArray()
            .Where(static e => e is { Kind: EffectKind.Broadcast, IsVote: false })
            .Select(static e => e.Message)
            .OfType<PrePrepare>()
            .Single();
        Assert.Equal(new SequenceNumber(6), proposed.Sequence);
        Assert.Equal(primary.Now, proposed.Batch.Timestamp);
    }

    /// <summary>
    /// A new primary must not request all missing batches again whenever one arrives, which would take a quadratic
    /// number of requests.
    /// </summary>
    [Fact]
    public void A_new_primary_asks_for_each_missing_batch_only_a_few_times()
    {
        var primary = new ReplicaUnderTest(self: 1);
        var batches = Enumerable
            .Range(1, 8)
            .Select(static n => Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(n)), Make.Ping(client: n)))
            .ToArray();
        ImmutableArray<LogEntry> entries =
        [
            .. batches.Select(static (b, i) => new LogEntry(new(i + 1), b.Digest, View.Initial)),
        ];
        ViewChangeTests.Leave(primary, 0, 2);
        var asked = 0;
        void Count() =>
            asked += primary.Effects.Count(static e =>
                e is { Kind: EffectKind.Send, IsVote: false, Message: FetchBatch }
            );
        foreach (var i in new[] { 0, 2 })
        {
            primary.Step(
                new ViewChange(new(1), CheckpointCertificate.Genesis, entries, entries, new(i), Make.Bytes($"vc {i}"))
            );
            Count();
        }

        for (var n = 1; n <= 8; n++)
        {
            primary.Step(new FetchedBatch(new(n), batches[n - 1], new(0)));
            Count();
        }

        Assert.True(primary.Replica.IsActive);
        Assert.InRange(asked, 8, 2 * 2 * 8);
    }

    /// <summary>A replica stops asking for a batch when a later checkpoint is stable.</summary>
    [Fact]
    public void A_batch_below_the_window_is_not_asked_for_any_more()
    {
        var donors = Donors();
        var replica = new ReplicaUnderTest(self: 3);
        replica.Step(
            ViewChangeTests.NewView(
                replica,
                1,
                Of(0, "1:A@0", "1:A@0", view: 1),
                Of(1, "1:A@0", "1:A@0", view: 1),
                Of(2, view: 1)
            )
        );
        replica.StepAll(
            donors.Select(static (donor, i) => new Checkpoint(new(Far), donor.State.ComputeDigest(), new(i)))
        );
        Serve(replica, donors);
        Assert.Equal(new(Far), replica.Replica.LastExecuted);
        replica.Tick(TimeSpan.FromMinutes(1));
        replica.Tick(TimeSpan.FromMinutes(1));
        Assert.DoesNotContain(replica.Effects, static e =>
            e is { Kind: EffectKind.Send, IsVote: false, Message: FetchBatch }
        );
    }

    /// <summary>
    /// A Byzantine primary says Busy again and again, with the shortest hint. This must not make the client flood all
    /// replicas.
    /// </summary>
    [Fact]
    public void A_lying_primary_cannot_make_a_client_flood_all_replicas()
    {
        var effects = new List<ClientEffect>();
        var session = new ClientSession(Make.Client(), new() { Cluster = new(4) }, Make.Session());
        var now = Make.Noon;
        var id = Make.Id(session.Begin(now, effects));
        effects.Clear();
        Reply busy = new(
            View.Initial,
            id,
            SequenceNumber.Zero,
            ReplyStatus.Busy,
            RetryHint.Encode(TimeSpan.FromMicroseconds(1)),
            new(0)
        );
        for (var i = 0; i < 1000; i++)
        {
            session.OnReply(now, busy, effects);
            now = now.Plus(TimeSpan.FromMicroseconds(1));
            session.Tick(now, effects);
        }

        Assert.InRange(effects.Count(static e => e.Kind == ClientEffectKind.Send), 0, 3); // within one millisecond
    }

    /// <summary>
    /// A replica in view 1 that has executed four batches. The NEW-VIEW re-proposed A at sequence number 5, and the
    /// replica has just received the Byzantine primary's conflicting proposal.
    /// </summary>
    private static (ReplicaUnderTest Replica, Digest AtFour, PrePrepare Lie) AfterConflictingProposal()
    {
        var replica = new ReplicaUnderTest(self: 3);
        PrePrepare[] proposals =
        [
            Make.PrePrepare(1, Make.Ping()),
            .. Enumerable.Range(2, 3).Select(static n => Make.PrePrepare(n, Make.Request(n - 1))),
        ];
        foreach (var proposal in proposals)
            replica.Execute(proposal);
        var digest = replica.State.ComputeDigest();
        ViewChangeTests.Leave(replica, 0, 2);
        ImmutableArray<LogEntry> known =
        [
            .. proposals.Select(static p => new LogEntry(p.Sequence, p.Digest, View.Initial)),
            new LogEntry(new(5), D("A"), View.Initial),
        ];
        ViewChange Said(int i) =>
            new(new(1), CheckpointCertificate.Genesis, known, known, new(i), Make.Bytes($"vc {i}"));
        replica.Step(Claims.NewView(replica.Options.Cluster, Said(0), Said(1), Said(2)));
        Assert.True(replica.Replica.IsActive);
        var lie = Make.PrePrepare(
            5,
            Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(9)), Make.Request(99)),
            sender: 1,
            view: 1
        );
        replica.Step(lie);
        return (replica, digest, lie);
    }
}
