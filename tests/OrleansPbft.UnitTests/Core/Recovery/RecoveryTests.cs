using static OrleansPbft.Core.Tests.Claims;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Restarting from the journal. A replica crashes after every prefix of its records, and never contradicts itself.
/// </summary>
public sealed class RecoveryTests
{
    private static readonly PrePrepare[] Proposals =
    [
        Make.PrePrepare(1, Make.Ping()),
        .. Enumerable.Range(2, 8).Select(static n => Make.PrePrepare(n, Make.Request(n - 1))),
    ];

    /// <summary>
    /// After a crash at any record, no vote differs from one that may have been sent before, whatever is proposed.
    /// </summary>
    [Fact]
    public void No_vote_after_a_crash_contradicts_an_earlier_one()
    {
        var (votes, journal) = RunScript();
        Assert.True(votes.Count >= 20 && journal.Count >= 30, $"{votes.Count} votes, {journal.Count} records");
        for (var records = 0; records <= journal.Count; records++)
        {
            var again = new ReplicaUnderTest(self: 3, journal: journal.Take(records));
            var said = new List<Vote>(again.Votes);
            for (var view = 0L; view <= again.Replica.View.Number; view++)
            {
                for (var n = 1; n <= 16; n++)
                {
                    var other = Make.PrePrepare(
                        n,
                        Make.Batch(Make.Noon.Plus(TimeSpan.FromSeconds(n)), Make.Ping(client: 50 + n)),
                        sender: (int)view % 4,
                        view: view
                    );
                    again.Step(other);
                    said.AddRange(again.Votes);
                    foreach (var i in new[] { 0, 1, 2 }.Where(i => i != view % 4))
                    {
                        again.Step(Make.Prepare(other, i));
                        said.AddRange(again.Votes);
                    }
                }
            }

            foreach (var vote in said)
            {
                foreach (var (before, at) in votes.Where(v => v.At <= records))
                {
                    if (before.Phase != vote.Phase || before.View != vote.View || before.Sequence != vote.Sequence)
                        continue;
                    Assert.True(
                        before.Digest == vote.Digest,
                        $"after {records} records: {vote}, and before, at record {at}: {before}"
                    );
                }
            }
        }
    }

    /// <summary>
    /// After a crash at any step, the replica's VIEW-CHANGE has the same stable checkpoint, prepared set (P) and
    /// pre-prepared set (Q) as without the crash.
    /// </summary>
    [Fact]
    public void P_and_Q_are_the_same_after_a_crash()
    {
        var compared = 0;
        var inputs = new List<Input>();
        RunScript(
            (replica, input) =>
            {
                inputs.Add(input);
                var again = new ReplicaUnderTest(self: 3, journal: [.. replica.Journal]);
                Assert.Equal(
                    (replica.Replica.View, replica.Replica.IsActive),
                    (again.Replica.View, again.Replica.IsActive)
                );
                Assert.Equal(
                    (replica.Replica.LastExecuted, replica.Replica.StableCheckpoint),
                    (again.Replica.LastExecuted, again.Replica.StableCheckpoint)
                );
                Assert.Equal(replica.State.ComputeDigest(), again.State.ComputeDigest());

                // A reference replica that gets the same inputs and never crashes. It can leave the view without
                // disturbing the script's replica.
                var never = new ReplicaUnderTest(self: 3);
                foreach (var earlier in inputs)
                    never.Step(earlier);
                ViewChangeTests.Leave(never, 0, 2);
                ViewChangeTests.Leave(again, 0, 2);
                var (before, after) = (never.Broadcast<ViewChange>().Last(), again.Broadcast<ViewChange>().Last());
                Assert.Equal((before.View, before.StableCheckpoint), (after.View, after.StableCheckpoint));
                Assert.Equal(before.Certificate.Checkpoints, after.Certificate.Checkpoints);
                Assert.Equal(before.Prepared, after.Prepared);
                Assert.Equal(before.PrePrepared, after.PrePrepared);
                compared++;
            }
        );

        Assert.True(compared > 40);
    }

    /// <summary>The VIEW-CHANGE for a view is the same that was sent before, whatever happened since.</summary>
    [Fact]
    public void A_restarted_replica_sends_the_same_view_change_again()
    {
        var replica = new ReplicaUnderTest(self: 3);
        foreach (var proposal in Proposals[..3])
            replica.Execute(proposal);
        replica.Step(Proposals[3]);
        ViewChangeTests.Leave(replica, 0, 2);
        var said = replica.Broadcast<ViewChange>().Single();

        var again = new ReplicaUnderTest(self: 3, journal: replica.Journal);

        Assert.Equal((new View(1), false), (again.Replica.View, again.Replica.IsActive));
        again.Tick(again.Options.StatusInterval);
        again.Tick(again.Options.StatusInterval * 2);
        Assert.True(Assert.Single(again.Broadcast<ViewChange>()).HasSameContent(said));
        again.Step(Proposals[4]);
        Assert.Empty(again.Votes); // the proposal is for a view that it left
        again.Step(Make.Ping(9));
        again.Tick(TimeSpan.FromMinutes(1));
        Assert.Empty(again.Broadcast<Suspect>()); // no timer runs between views
    }

    /// <summary>
    /// Committed batches are executed again and give the same state. The replica can repeat its earlier answers.
    /// </summary>
    [Fact]
    public void Committed_batches_are_executed_again_from_the_stable_checkpoint()
    {
        var replica = Stable();

        var again = new ReplicaUnderTest(self: 3, journal: replica.Journal);

        Assert.Equal(new(6), again.Replica.LastExecuted);
        Assert.Equal(new(4), again.Replica.StableCheckpoint);
        Assert.Equal(replica.Service.Applied, again.Service.Applied);
        Assert.Equal(replica.State.ComputeDigest(), again.State.ComputeDigest());
        again.Step(Make.Request(1));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(again.Replies).Status);
        again.Execute(Proposals[6]);
    }

    /// <summary>Records may be missing if a later stable checkpoint covers them.</summary>
    [Fact]
    public void Records_below_the_stable_checkpoint_may_be_missing()
    {
        var replica = Stable();

        var again = new ReplicaUnderTest(
            self: 3,
            journal: replica.Journal.Where(static r =>
                r.Subject is StableCheckpoint or StateSnapshot || r.Sequence.Value > 4
            )
        );

        Assert.Equal(new(6), again.Replica.LastExecuted);
        Assert.Equal(replica.State.ComputeDigest(), again.State.ComputeDigest());
        var donor = again;
        donor.Step(new FetchChunks(new(4), [ChunkId.Header(new(4))], new(1))); // it also serves the state that it started from
        Assert.NotEmpty(Assert.Single(donor.Sent<Chunks>(1)).Items);
    }

    /// <summary>
    /// Not every stable checkpoint's state is kept. The batches that committed after the newest kept state are executed
    /// again, up to the window and beyond.
    /// </summary>
    [Theory]
    [InlineData(0)] // no state is kept
    [InlineData(4)]
    [InlineData(8)]
    public void Batches_committed_after_the_newest_kept_state_are_executed_again(int kept)
    {
        var replica = Stable(checkpoints: 3);
        JournalRecord[] journal =
        [
            .. replica.Journal.Where(r =>
                r.Subject is StateSnapshot ? r.Sequence.Value == kept : r.Sequence.Value > kept
            ),
        ];

        var again = new ReplicaUnderTest(self: 3, journal: journal);

        Assert.Equal(replica.Replica.Snapshot(), again.Replica.Snapshot());
        Assert.Equal(replica.Service.Applied, again.Service.Applied);
        // It also serves the state at the start of its window.
        again.Step(new FetchChunks(new(12), [ChunkId.Header(new(12))], new(1)));
        Assert.NotEmpty(Assert.Single(again.Sent<Chunks>(1)).Items);
        again.Step(Make.Request(1));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(again.Replies).Status);
    }

    /// <summary>A null batch has no proposal in the journal, but is still executed again.</summary>
    [Fact]
    public void A_null_batch_is_executed_again_after_a_restart()
    {
        var expected = new ReplicaUnderTest(self: 3);
        for (var n = 1; n <= 4; n++)
            expected.State.Execute(
                new(n),
                n == 3 ? BatchEncoding.Null : Proposals[n - 1].Batch,
                View.Initial,
                new(3),
                new EffectBuffer()
            );
        var digest = expected.State.ComputeDigest();
        JournalRecord[] journal =
        [
            .. Stable()
                .Journal.Where(static r => r.Sequence.Value <= 4 && r.Subject is not StateSnapshot)
                .Where(static r =>
                    !(r.Sequence.Value == 3 && r.Kind is JournalRecordKind.PrePrepared or JournalRecordKind.Prepared)
                )
                .Select(r =>
                    r.Kind switch
                    {
                        JournalRecordKind.Committed when r.Sequence.Value == 3 => r with
                        {
                            Digest = BatchEncoding.Null.Digest,
                        },
                        JournalRecordKind.Certificate => CertificateRecord(new(new(4), digest)),
                        _ => r,
                    }
                ),
        ];

        var again = new ReplicaUnderTest(self: 3, journal: journal);

        Assert.Equal((new SequenceNumber(4), digest), (again.Replica.LastExecuted, again.State.ComputeDigest()));
    }

    /// <summary>
    /// If something is missing before the window, the replica is behind. It keeps its window and its votes, and fetches
    /// the state.
    /// </summary>
    [Fact]
    public void A_gap_ends_the_replay_and_the_state_is_fetched()
    {
        var replica = Stable(checkpoints: 3);
        JournalRecord[] journal =
        [
            .. replica
                .Journal.Where(static r => r.Kind != JournalRecordKind.PrePrepared || r.Sequence.Value != 7)
                .Where(static r => r.Sequence.Value <= 4 || r.Subject is not StateSnapshot),
        ];

        var again = new ReplicaUnderTest(self: 3, journal: journal);

        Assert.Equal(
            (new SequenceNumber(6), new SequenceNumber(12)),
            (again.Replica.LastExecuted, again.Replica.StableCheckpoint)
        );
        Assert.Equal(new(12), Assert.Single(again.Events(ProtocolEventKind.TransferStarted)).Sequence);
    }

    /// <summary>
    /// Executing the journal again must give the state that a quorum certified. If not, the service or the options have
    /// changed.
    /// </summary>
    [Fact]
    public void A_replay_that_leads_to_a_different_state_is_refused()
    {
        var replica = Stable(checkpoints: 2);
        JournalRecord[] journal =
        [
            .. replica.Journal.Where(static r =>
                r is not { Sequence.Value: 8, Subject: StableCheckpoint or StateSnapshot }
            ),
            CertificateRecord(Held(8)),
        ];

        Assert.Contains(
            "at n8",
            Assert.Throws<ArgumentException>(() => new ReplicaUnderTest(self: 3, journal: journal)).Message,
            StringComparison.Ordinal
        );
    }

    /// <summary>
    /// A replica crashes while it fetches a state. Afterwards it does not contradict the votes that it gave in the
    /// window it had moved to.
    /// </summary>
    [Fact]
    public void Votes_given_during_a_transfer_are_remembered_after_a_crash()
    {
        var replica = new ReplicaUnderTest(self: 3);
        TransferTests.Certify(replica, Held(40));
        Assert.Equal(ReplicaCondition.Behind, replica.Replica.Snapshot().Condition);
        replica.Step(Make.PrePrepare(41, Make.Request(41)));
        var vote = Assert.Single(replica.Votes);

        var again = new ReplicaUnderTest(self: 3, journal: replica.Journal);
        again.Step(Make.PrePrepare(41, Make.Request(42)));

        Assert.DoesNotContain(again.Votes, later => later.Digest != vote.Digest);
        Assert.Equal(new(40), again.Replica.StableCheckpoint);
    }

    /// <summary>
    /// After a restart, a primary continues after its last proposal. It sends its old proposals again, with new tags.
    /// </summary>
    [Fact]
    public void A_primary_reuses_no_sequence_number()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Drop(from: 0); // proposed, but no other replica received it
        cluster.Submit(Make.Request(1));
        var proposed = cluster.BroadcastBy<PrePrepare>(0).ToArray();
        Assert.Equal([1, 2], proposed.Select(static p => p.Sequence.Value));
        cluster.AllowAll();

        for (var records = cluster[0].Journal.Count; records >= 0; records--)
        {
            var sent = cluster[0]
                .Journal.Take(records)
                .Where(static r => r.Kind == JournalRecordKind.PrePrepared)
                .Select(static r => r.Sequence.Value)
                .DefaultIfEmpty(0)
                .Max();
            var again = new ReplicaUnderTest(self: 0, journal: [.. cluster[0].Journal.Take(records)]);
            Assert.Equal(
                sent + 1,
                again.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate.NextSequence.Value
            );
        }

        cluster.Restart(0);
        cluster.Forget();
        cluster.Submit(Make.Request(2));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(4), () => cluster.Members.All(static m => m.Service.Applied.Count == 2))
        );
        Assert.Equal(View.Initial, cluster[1].Replica.View); // no replica had to suspect the primary
        Assert.DoesNotContain(cluster.Log, static l => l.Effect.Kind == EffectKind.Accuse);
        Assert.Equal(proposed[1].Digest, cluster[1].Journal.First(static r => r.Sequence.Value == 2).Digest);
    }

    /// <summary>All replicas crash at once and restart. No acknowledged request is lost, and they continue.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(6)]
    [InlineData(11)]
    public void A_cluster_continues_after_all_replicas_crash_at_once(int requests)
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= requests; i++)
            cluster.Submit(Make.Request(i));
        cluster.Pass(TimeSpan.FromSeconds(1));
        var before = cluster[0].Service.Applied.ToArray();
        for (var i = 0; i < 4; i++)
            cluster.Restart(i);

        Assert.All(cluster.Members, m => Assert.Equal(before, m.Service.Applied));
        cluster.Forget();
        cluster.Submit(Make.Request(requests), Make.Request(requests + 1));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () =>
                cluster.Members.All(m => m.Service.Applied.Count == requests + 1)
            )
        );
        Assert.Equal(requests + 1, cluster[1].Service.Applied.Distinct().Count());
    }

    /// <summary>All replicas crash during a view change. It continues after the restart.</summary>
    [Fact]
    public void A_cluster_continues_after_all_replicas_crash_during_a_view_change()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Drop(MessageKind.ViewChange);
        cluster.Drop(MessageKind.NewView);
        cluster.Cut.Add(0);
        cluster.Submit(Make.Request(1));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(4), () => cluster.Members[1..].All(static m => !m.Replica.IsActive))
        );
        cluster.AllowAll();
        for (var i = 1; i < 4; i++)
            cluster.Restart(i);
        cluster.Submit(Make.Request(1));

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                cluster.Members[1..].All(static m => m.Service.Applied.Count == 1)
            )
        );
        Assert.DoesNotContain(cluster.Log, static l => l.Effect.Kind == EffectKind.Accuse);
    }

    /// <summary>A journal that is damaged or belongs to another replica is refused.</summary>
    [Fact]
    public void A_damaged_or_foreign_journal_is_refused()
    {
        var stable = Stable().Journal.Single(static r => r.Kind == JournalRecordKind.StableState);
        Assert.Throws<ArgumentException>(() => new ReplicaUnderTest(journal: [stable])); // its certificate is missing
        var another = new StateUnderTest();
        another.Execute(StateUnderTest.Fill(5));
        while (another.State.LastExecuted < stable.Sequence)
            another.Execute(Make.Batch(Make.Noon));

        var foreign = another.State.TakeSnapshot();
        Assert.Throws<ArgumentException>(() =>
            new ReplicaUnderTest(
                journal: [CertificateRecord(new(foreign.Sequence, foreign.Digest)), stable with { Subject = foreign }]
            )
        );
    }

    internal static JournalRecord CertificateRecord(CheckpointId id) =>
        new(
            JournalRecordKind.Certificate,
            View.Initial,
            id.Sequence,
            id.Digest,
            new StableCheckpoint(Certificate(id), new(3))
        );

    /// <summary>A replica with this many stable checkpoints, and two more executed batches.</summary>
    private static ReplicaUnderTest Stable(int checkpoints = 1)
    {
        var replica = new ReplicaUnderTest(self: 3);
        for (var n = 1; n <= (4 * checkpoints) + 2; n++)
        {
            replica.Execute(n <= Proposals.Length ? Proposals[n - 1] : Make.PrePrepare(n, Make.Request(n - 1)));
            for (var i = 0; i < 3 && n % 4 == 0; i++)
                replica.Step(new Checkpoint(new(n), replica.State.ComputeDigest(), new(i)));
        }

        Assert.Equal(new(4 * checkpoints), replica.Replica.StableCheckpoint);
        return replica;
    }

    /// <summary>
    /// Takes replica 3 through three views and a stable checkpoint, with old, null and missing re-proposals, and slots
    /// in every phase.
    /// </summary>
    /// <returns>Each vote that it sent, with the number of records at that time, and those records.</returns>
    private static (List<(Vote Vote, int At)> Votes, List<JournalRecord> Journal) RunScript(
        Action<ReplicaUnderTest, Input>? after = null
    )
    {
        var replica = new ReplicaUnderTest(self: 3);
        var votes = new List<(Vote, int)>();
        void Step(Input input)
        {
            replica.Step(input);
            votes.AddRange(replica.Votes.Select(v => (v, replica.Journal.Count)));
            after?.Invoke(replica, input);
        }

        void Vote(PrePrepare proposal, VotePhase phase, params int[] of)
        {
            foreach (var i in of)
                Step(Input.Of(phase == VotePhase.Prepare ? Make.Prepare(proposal, i) : Make.Commit(proposal, i)));
        }

        foreach (var proposal in Proposals[..5])
        {
            Step(Input.Of(proposal));
            Vote(proposal, VotePhase.Prepare, 1, 2);
            Vote(proposal, VotePhase.Commit, 0, 1, 2);
        }

        var digest = Assert
            .Single(replica.Journal, static r => r.Kind == JournalRecordKind.Committed && r.Sequence.Value == 4)
            .Digest;
        Assert.Equal(Proposals[3].Digest, digest);
        var reference = new ReplicaUnderTest(self: 2);
        foreach (var proposal in Proposals[..4])
            reference.Execute(proposal);
        for (var i = 0; i < 3; i++)
            Step(Input.Of(new Checkpoint(new(4), reference.State.ComputeDigest(), new(i))));
        Assert.Equal(new(4), replica.Replica.StableCheckpoint);

        Step(Input.Of(Proposals[5]));
        Vote(Proposals[5], VotePhase.Prepare, 1); // prepared, but not committed
        Step(Input.Of(Proposals[6])); // proposed, but not prepared
        Suspect(0);
        Step(Input.Of(Of(0, view: 1)));
        Suspect(1);

        CheckpointId held = new(new(4), reference.State.ComputeDigest());
        LogEntry sixth = new(new(6), Proposals[5].Digest, View.Initial);
        LogEntry eighth = new(new(8), Proposals[7].Digest, View.Initial); // this batch is missing here
        ViewChange Naming(int sender) =>
            new(new(2), Certificate(held), [sixth, eighth], [sixth, eighth], new(sender), Make.Bytes($"{sender}"));
        Step(
            Input.Of(ViewChangeTests.NewView(replica, 2, Naming(0), Naming(1), Of(2, view: 2, stable: 4, held: held)))
        );
        var chosen = new PrePrepare(new(2), new(6), Proposals[5].Batch, new(2));
        Vote(chosen, VotePhase.Prepare, 0, 1);
        Step(Input.Of(new FetchedBatch(new(8), Proposals[7].Batch, new(1))));
        Vote(new(new(2), new(5), BatchEncoding.Null, new(2)), VotePhase.Prepare, 0, 1);
        Step(
            Input.Of(Make.PrePrepare(9, Make.Batch(Proposals[8].Batch.Timestamp, Make.Request(8)), sender: 2, view: 2))
        );
        Suspect(2);
        return (votes, replica.Journal);

        void Suspect(long view)
        {
            foreach (var i in new[] { 0, 1 })
                Step(Input.Of(GivesUp(i, view)));
        }
    }
}
