using static OrleansPbft.Core.Tests.Claims;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests state transfer, in which a lagging replica fetches a target checkpoint from donor replicas. The checkpoint
/// interval is 4, and the log window is 8.
/// </summary>
public sealed class TransferTests
{
    internal const int Far = 20;

    /// <summary>
    /// Only a certificate starts a transfer. Fewer CHECKPOINTs than a quorum are not enough, and different digests do
    /// not add up.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(7)]
    [InlineData(10)]
    public void A_transfer_target_needs_q_equal_checkpoints(int replicas)
    {
        var behind = new ReplicaUnderTest(self: 3, replicas);
        var (f, q) = (behind.Options.Cluster.MaxFaulty, behind.Options.Cluster.Quorum);
        int[] others = [.. Enumerable.Range(0, replicas).Where(static i => i != 3)];
        for (var i = 0; i < q - 1; i++)
            behind.StepAll(
                new Checkpoint(new(Far), D("x"), new(others[i])),
                new Checkpoint(new(Far), D("x"), new(others[i]))
            );
        behind.Step(new Checkpoint(new(Far), D("y"), new(others[q - 1])));
        behind.Tick(behind.Options.RequestTimeout);
        Assert.Equal(SequenceNumber.Zero, behind.Replica.StableCheckpoint);

        behind.Step(new Checkpoint(new(Far), D("x"), new(others[q - 1])));

        Assert.Equal(D("x"), Assert.Single(behind.Events(ProtocolEventKind.TransferStarted)).Digest);
        Assert.Equal(ReplicaCondition.Behind, behind.Replica.Snapshot().Condition);
        Assert.Equal(others[..(f + 1)], Fetches(behind).Select(static f => f.To)); // one of them is correct
        Assert.All(Fetches(behind), static f => Assert.Equal(ChunkKind.Header, f.Fetch.Ids.Single().Kind));
    }

    /// <summary>The state comes in chunks from several donors at once. Execution continues from the target.</summary>
    [Fact]
    public void A_state_is_fetched_from_several_donors_and_execution_continues_from_it()
    {
        var donors = Donors(operations: 8); // more chunks than one donor is asked for at a time
        var behind = Behind(donors);
        var asked = new HashSet<int>();
        Serve(behind, donors, through: (donor, chunks) =>
        {
            asked.Add(donor);
            return chunks;
        });

        Assert.True(asked.Count > 1);
        Assert.Equal(new(Far), behind.Replica.LastExecuted);
        Assert.Equal(new(Far), behind.Replica.StableCheckpoint);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
        Assert.Equal(donors[0].Service.Applied, behind.Service.Applied);
        var completed = Assert.Single(behind.Events(ProtocolEventKind.TransferCompleted));
        Assert.True(completed.FetchedBytes > 1_000_000);
        var records = behind.Journal.Where(static r => r.Sequence.Value == Far);
        // The window moved before the state came.
        Assert.Equal(
            [JournalRecordKind.Certificate, JournalRecordKind.StateFetched],
            records.Select(static r => r.Kind)
        );
        Assert.Equal(ReplicaCondition.Normal, behind.Replica.Snapshot().Condition);

        behind.Execute(Make.PrePrepare(Far + 1, Make.Request(Far)));
        Assert.Single(behind.Replies);
    }

    /// <summary>
    /// Voting continues during the transfer. Batches that commit meanwhile execute after it, in order.
    /// </summary>
    [Fact]
    public void Batches_that_commit_during_a_transfer_are_executed_after_it()
    {
        var donors = Donors();
        var behind = Behind(donors);
        var asked = Fetches(behind).ToArray();
        var next = Make.PrePrepare(Far + 1, Make.Request(Far));
        behind.Step(next);
        Assert.Equal([VotePhase.Prepare], behind.Votes.Select(static v => v.Phase)); // the window has moved
        foreach (var i in new[] { 1, 2 })
            behind.Step(Make.Prepare(next, i));
        foreach (var i in new[] { 0, 1, 2 })
            behind.Step(Make.Commit(next, i));
        Assert.Equal(SequenceNumber.Zero, behind.Replica.LastExecuted);

        Serve(behind, donors, asked);

        Assert.Equal(new(Far + 1), behind.Replica.LastExecuted);
        Assert.Equal($"op 1/1/{Far}", behind.Service.Applied[^1]);
    }

    /// <summary>
    /// A donor is accused and not asked again if a chunk does not match its digest. The other donors complete the
    /// state.
    /// </summary>
    [Fact]
    public void A_lying_donor_is_accused_and_dropped()
    {
        var donors = Donors();
        var behind = Behind(donors);
        var lies = 0;
        var accused = new List<Evidence>();
        Serve(
            behind,
            donors,
            through: (donor, chunks) =>
            {
                if (donor != 0)
                    return chunks;
                lies++;
                return chunks with
                {
                    Items =
                    [
                        .. chunks.Items.Select(static c => c with { Bytes = c.Bytes.ToArray().Reverse().ToArray() }),
                    ],
                };
            },
            accused: accused.AddRange
        );

        Assert.Equal(1, lies);
        Assert.Equal([(EvidenceKind.WrongChunk, 0)], accused.Select(static e => (e.Kind, e.Accused.Index)));
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
    }

    /// <summary>A donor that mixes a lie with true chunks is also dropped, however useful these are.</summary>
    [Fact]
    public void A_donor_that_mixes_a_lie_with_true_chunks_is_dropped()
    {
        var donors = Donors(operations: 8);
        var behind = Behind(donors);
        var accused = new List<Evidence>();
        Serve(
            behind,
            donors,
            through: (donor, chunks) =>
            {
                Assert.False(donor == 0 && accused.Count > 0, "It was asked again.");
                if (donor != 0 || chunks.Items is not [.. var good, var last] || good.IsEmpty)
                    return chunks;
                return chunks with
                {
                    Items = [.. good, last with { Bytes = last.Bytes.ToArray().Reverse().ToArray() }],
                };
            },
            accused: accused.AddRange
        );

        Assert.Equal(0, Assert.Single(accused).Accused.Index);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
    }

    /// <summary>
    /// Chunks that one donor does not send are requested from another donor at once, so a stalling donor delays
    /// nothing.
    /// </summary>
    [Fact]
    public void A_stalling_donor_delays_nothing()
    {
        var donors = Donors();
        var behind = Behind(donors);

        Serve(behind, donors, through: static (donor, chunks) => donor == 0 ? null : chunks);

        Assert.Equal(new(Far), behind.Replica.LastExecuted);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
    }

    /// <summary>If every donor stalls, all are asked again. The transfer never stops for good.</summary>
    [Fact]
    public void All_donors_are_asked_again_if_all_of_them_stall()
    {
        var donors = Donors();
        var behind = Behind(donors);
        for (var i = 0; i < 12; i++)
            behind.Tick(behind.Options.StatusInterval * 64);

        Serve(behind, donors);

        Assert.Equal(new(Far), behind.Replica.LastExecuted);
    }

    /// <summary>
    /// Chunks of another state, or without a transfer, change nothing and blame nobody. Correct chunks are accepted
    /// from any replica.
    /// </summary>
    [Fact]
    public void Unrequested_chunks_are_ignored()
    {
        var donors = Donors();
        var fresh = new ReplicaUnderTest(self: 3);
        fresh.Step(new Chunks(new(Far), [], new(1)));
        Assert.Equal([IgnoreReason.NotWanted], fresh.Ignored);

        var behind = Behind(donors);
        var (to, fetch) = Fetches(behind).First();
        var answer = Answer(donors[to], fetch);
        behind.Step(answer with { Sequence = new(Far - 4) });
        Assert.Equal([IgnoreReason.NotWanted], behind.Ignored);
        behind.Step(answer with { Sender = new(3) });
        Assert.Equal([IgnoreReason.UnknownReplica], behind.Ignored);
        Assert.Empty(behind.Accusations);
        behind.Step(answer with { Sender = new((to + 1) % 3) });
        Assert.NotEmpty(Fetches(behind)); // the chunks that the header names

        Serve(behind, donors);
        Assert.Equal(new(Far), behind.Replica.LastExecuted);
    }

    /// <summary>
    /// A donor that dropped the target says so, and sends its certificate. If too few donors are left, the checkpoint
    /// becomes the target.
    /// </summary>
    [Fact]
    public void A_target_that_donors_dropped_is_replaced_by_a_newer_one()
    {
        var donors = Donors();
        var behind = Behind(donors);
        const int newer = Far + 24; // donors keep only the last few states
        foreach (var donor in donors)
            Run(donor, Far + 1, newer);
        var asked = Fetches(behind).ToArray();
        var (to, fetch) = asked[0];

        var (empty, hints) = (
            donors[to].Step(fetch),
            donors.Select(d => (d.Step(fetch), d.Sent<StableCheckpoint>(3).Single()).Item2).ToArray()
        );
        Assert.NotEmpty(empty);
        Assert.All(hints, static hint => Assert.Equal(new(newer), hint.Certificate.Sequence));
        behind.StepAll(hints);
        foreach (var ask in asked)
            behind.Step(Answer(donors[ask.To], ask.Fetch));
        Assert.Equal(new SequenceNumber(newer), Fetches(behind).First().Fetch.Sequence);

        Serve(behind, donors);
        Assert.Equal(new(newer), behind.Replica.LastExecuted);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
    }

    /// <summary>If waiting requests were executed in the fetched state, they are answered from it, once.</summary>
    [Fact]
    public void Requests_executed_in_the_fetched_state_are_answered()
    {
        var donors = Donors();
        var behind = new ReplicaUnderTest(self: 3);
        behind.Step(Make.Ping());
        Announce(behind, donors);

        var replies = new List<Reply>();
        Serve(behind, donors, replied: replies.AddRange);

        Assert.Equal(
            (ReplyStatus.Executed, new SequenceNumber(1)),
            replies.Select(static r => (r.Status, r.Sequence)).Single()
        );
        Assert.Equal(0, behind.Replica.Pending);
        behind.Tick(TimeSpan.FromMinutes(1));
        Assert.Empty(behind.Broadcast<Suspect>());
    }

    /// <summary>A replica that fetches the state does not suspect the primary for what is late meanwhile.</summary>
    [Fact]
    public void A_replica_that_is_behind_does_not_suspect_the_primary()
    {
        var behind = new ReplicaUnderTest(self: 3, configure: static o =>
            o with
            {
                PrimaryTerm = TimeSpan.FromDays(1),
            }
        );
        behind.Step(Make.Ping());
        Announce(behind, Donors());

        for (var i = 0; i < 40; i++)
        {
            behind.Tick(TimeSpan.FromSeconds(1));
            Assert.Empty(behind.Broadcast<Suspect>());
        }
    }

    /// <summary>
    /// A replica that lacks the starting checkpoint of a new view fetches it, votes for the re-proposals above it, and
    /// does not suspect the primary.
    /// </summary>
    [Fact]
    public void The_starting_checkpoint_of_a_new_view_is_fetched()
    {
        var donors = Donors();
        var behind = new ReplicaUnderTest(self: 3);
        CheckpointId held = new(new(Far), donors[0].State.ComputeDigest());
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                Of(0, $"{Far + 1}:null@0", $"{Far + 1}:null@0", Far, view: 1, held: held),
                Of(1, "", $"{Far + 1}:null@0", Far, view: 1, held: held),
                Of(2, view: 1, stable: Far, held: held)
            )
        );

        Assert.Equal(
            [(new SequenceNumber(Far + 1), BatchEncoding.Null.Digest)],
            behind.Votes.Select(static v => (v.Sequence, v.Digest))
        );
        Assert.Equal(held.Digest, Assert.Single(behind.Events(ProtocolEventKind.TransferStarted)).Digest);
        Serve(behind, donors);
        Assert.Equal(new(Far), behind.Replica.LastExecuted);
        Assert.Equal((new View(1), true), (behind.Replica.View, behind.Replica.IsActive));
    }

    /// <summary>
    /// A replica with a damaged state raises an alarm and stops voting and replying. It repairs itself, and then takes
    /// part again.
    /// </summary>
    [Fact]
    public void A_replica_with_a_damaged_state_repairs_itself()
    {
        var donors = Donors(last: 4);
        var corrupted = new ReplicaUnderTest(self: 3).WithFirstBatch();
        corrupted.Execute(Big(2));
        corrupted.Service.Corrupt();
        corrupted.Execute(Big(3));
        corrupted.Execute(Big(4));
        Assert.Empty(corrupted.Events(ProtocolEventKind.StateDiverged));

        Announce(corrupted, donors, 4);
        Assert.Single(corrupted.Events(ProtocolEventKind.StateDiverged));
        Assert.Equal(ReplicaCondition.Diverged, corrupted.Replica.Snapshot().Condition);
        List<(int, FetchChunks)> fetches = [.. Fetches(corrupted)];
        var next = Make.PrePrepare(5, Make.Request(4));
        corrupted.Step(next);
        Assert.Empty(corrupted.Votes);
        corrupted.Step(Make.Request(1));
        Assert.Empty(corrupted.Replies);
        corrupted.Step(new FetchBatch(new(5), next.Digest, new(0)));
        Assert.Empty(corrupted.Sent<FetchedBatch>(0));

        var chunks = Answer(donors[fetches[0].Item1], fetches[0].Item2);
        corrupted.Step(chunks);
        Serve(corrupted, donors);

        Assert.NotEmpty(Assert.Single(corrupted.Events(ProtocolEventKind.DifferenceFound)).Detail!);
        Assert.Equal(ReplicaCondition.Normal, corrupted.Replica.Snapshot().Condition);
        Assert.Equal(donors[0].State.ComputeDigest(), corrupted.State.ComputeDigest());
        corrupted.Step(Make.Request(1));
        Assert.Single(corrupted.Replies);
        var after = Make.PrePrepare(6, Make.Request(5));
        corrupted.Step(after);
        Assert.Equal([VotePhase.Prepare], corrupted.Votes.Select(static v => v.Phase));
    }

    /// <summary>
    /// A replica that was cut off for several checkpoints catches up under constant load, and keeps up.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void A_replica_that_was_cut_off_catches_up_under_load(int replicas)
    {
        var cluster = new ClusterUnderTest(replicas, static o => o with { PrimaryTerm = TimeSpan.FromDays(1) });
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(3);
        var number = 0;
        for (var i = 0; i < 20; i++)
            cluster.Submit(Make.Request(++number));
        cluster.Cut.Clear();

        var back = false;
        for (var i = 0; i < 60 && !back; i++)
        {
            cluster.Submit(Make.Request(++number));
            cluster.Pass(TimeSpan.FromMilliseconds(100));
            back = cluster[3].Replica.LastExecuted == cluster[1].Replica.LastExecuted;
        }

        Assert.True(back);
        Assert.NotEmpty(cluster.Events(3, ProtocolEventKind.TransferCompleted));
        cluster.AssertAllAt(cluster[1].Replica.LastExecuted.Value, [.. Enumerable.Range(0, replicas)]);
        Assert.All(cluster.Members, static m => Assert.Equal(View.Initial, m.Replica.View));
    }

    /// <summary>
    /// Three replicas that executed up to <paramref name="last"/>, with a few hundred kilobytes of state, all of it
    /// stable.
    /// </summary>
    internal static ReplicaUnderTest[] Donors(int last = Far, int operations = 2) =>
        [
            .. Enumerable
                .Range(0, 3)
                .Select(i =>
                {
                    var donor = new ReplicaUnderTest(i).WithFirstBatch();
                    Run(donor, 2, last, operations);
                    return donor;
                }),
        ];

    internal static void Run(ReplicaUnderTest replica, int first, int last, int operations = 2)
    {
        for (var n = first; n <= last; n++)
        {
            replica.Execute(Big(n, operations));
            if (n % 4 != 0)
                continue;
            var digest = replica.State.ComputeDigest();
            for (var i = 0; i < 4; i++)
                replica.Step(new Checkpoint(new(n), digest, new(i)));
            Assert.Equal(new(n), replica.Replica.StableCheckpoint);
        }
    }

    internal static PrePrepare Big(int n, int operations = 2) =>
        Make.PrePrepare(
            n,
            Make.Request(
                n - 1,
                operations: [.. Enumerable.Range(0, operations).Select(i => $"op {n} {i}".PadRight(10_000))]
            )
        );

    /// <summary>A replica that only knows that the donors are at their last checkpoint.</summary>
    internal static ReplicaUnderTest Behind(ReplicaUnderTest[] donors)
    {
        var behind = new ReplicaUnderTest(self: 3);
        Announce(behind, donors);
        return behind;
    }

    internal static void Announce(ReplicaUnderTest behind, ReplicaUnderTest[] donors, int at = Far) =>
        behind.StepAll(donors.Select((donor, i) => new Checkpoint(new(at), donor.State.ComputeDigest(), new(i))));

    /// <summary>A peer sends the certificate of a checkpoint.</summary>
    internal static void Certify(ReplicaUnderTest replica, CheckpointId id, int sender = 0) =>
        replica.Step(new StableCheckpoint(Certificate(id), new(sender)));

    internal static IEnumerable<(int To, FetchChunks Fetch)> Fetches(ReplicaUnderTest replica) =>
        replica
            .Effects.Where(static e =>
                e is { Kind: EffectKind.Send, IsVote: false, Message: FetchChunks { Ids.IsEmpty: false } }
            )
            .Select(static e => (e.To.Index, (FetchChunks)e.Message));

    internal static Chunks Answer(ReplicaUnderTest donor, FetchChunks fetch)
    {
        donor.Now = donor.Now.Plus(donor.Options.StatusInterval); // so that the donor does not refuse it as too soon
        donor.Step(fetch);
        return Assert.Single(donor.Sent<Chunks>(3));
    }

    /// <summary>
    /// Answers the replica's requests until there are no more. <paramref name="through"/> can change or drop the
    /// answers.
    /// </summary>
    internal static void Serve(
        ReplicaUnderTest behind,
        ReplicaUnderTest[] donors,
        IEnumerable<(int To, FetchChunks Fetch)>? first = null,
        Func<int, Chunks, Chunks?>? through = null,
        Action<IEnumerable<Evidence>>? accused = null,
        Action<IEnumerable<Reply>>? replied = null
    )
    {
        var asked = new Queue<(int To, FetchChunks Fetch)>(first ?? Fetches(behind));
        for (var i = 0; asked.TryDequeue(out var ask); i++)
        {
            Assert.True(i < 1000, "The transfer never ends.");
            var answer = Answer(donors[ask.To], ask.Fetch);
            if ((through is null ? answer : through(ask.To, answer)) is not { } told)
                continue;
            behind.Step(told);
            accused?.Invoke(behind.Accusations);
            replied?.Invoke(behind.Replies);
            if (behind.Events(ProtocolEventKind.TransferCompleted).Any())
                return; // the remaining answers are no longer needed
            foreach (var next in Fetches(behind))
                asked.Enqueue(next);
        }
    }
}
