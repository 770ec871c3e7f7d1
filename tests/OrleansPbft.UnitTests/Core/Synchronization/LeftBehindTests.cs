using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>f + 1 others bring back a replica that missed some batches, without a view change.</summary>
public sealed class LeftBehindTests
{
    private const int Far = 20;

    /// <summary>
    /// The donors dropped the target. Two of them have a newer one, which may be within the log, and the third is
    /// silent.
    /// </summary>
    [Theory]
    [InlineData(12)]
    [InlineData(16)]
    [InlineData(20)]
    public void A_dropped_target_is_replaced_by_one_in_the_window(int ahead)
    {
        var donors = Donors();
        var behind = new ReplicaUnderTest(self: 3);
        Announce(behind, donors);
        foreach (var donor in donors)
            Run(donor, Far + 1, Far + ahead);
        var asked = Fetches(behind).ToList();
        for (var i = 0; i < 400 && behind.Replica.LastExecuted < new SequenceNumber(Far + ahead); i++)
        {
            List<(int, FetchChunks)> next = [];
            foreach (var (to, fetch) in asked)
            {
                if (to == 2)
                    continue; // this one is silent
                donors[to].Now = donors[to].Now.Plus(donors[to].Options.StatusInterval);
                donors[to].Step(fetch);
                foreach (
                    var message in donors[to]
                        .Effects.Where(static e => e.Kind == EffectKind.Send && e.To.Index == 3 && !e.IsVote)
                        .Select(static e => e.Message)
                        .ToArray()
                )
                {
                    behind.Step(message);
                    next.AddRange(Fetches(behind));
                }
            }

            behind.Tick(TimeSpan.FromSeconds(1));
            next.AddRange(Fetches(behind));
            foreach (var status in behind.Broadcast<Status>().ToArray())
            {
                foreach (var to in new[] { 0, 1 })
                {
                    donors[to].Now = donors[to].Now.Plus(donors[to].Options.StatusInterval);
                    donors[to].Step(status);
                    foreach (
                        var message in donors[to]
                            .Effects.Where(static e => e.Kind == EffectKind.Send && e.To.Index == 3 && !e.IsVote)
                            .Select(static e => e.Message)
                            .ToArray()
                    )
                    {
                        behind.Step(message);
                        next.AddRange(Fetches(behind));
                    }
                }
            }

            asked = next;
        }

        Assert.True(
            behind.Replica.LastExecuted == new SequenceNumber(Far + ahead),
            $"{behind.Replica.LastExecuted} {behind.Replica.Snapshot().Condition}"
        );
    }

    /// <summary>
    /// Only one of f + 1 signers need be correct. The replicas that have not executed the batches before their
    /// checkpoint still need this one's votes.
    /// </summary>
    [Theory]
    [InlineData(8)]
    [InlineData(Far)]
    public void A_replica_still_votes_for_batches_before_a_checkpoint_that_only_f_plus_1_signed(int at)
    {
        var behind = new ReplicaUnderTest(self: 6, replicas: 7);
        behind.StepAll(Enumerable.Range(0, 3).Select(i => new Checkpoint(new(at), D("x"), new(i))));
        behind.Tick(behind.Options.RequestTimeout);

        behind.Step(Make.PrePrepare(7, Make.Request(6)));

        Assert.Equal([VotePhase.Prepare], behind.Votes.Select(static vote => vote.Phase));
    }

    /// <summary>
    /// A replica that is too slow for the others only fetches states, and executes no checkpoint itself. It must not
    /// keep all these states.
    /// </summary>
    [Fact]
    public void A_replica_that_only_fetches_states_keeps_only_a_few_of_them()
    {
        var donors = Donors(last: 4, operations: 1);
        var slow = new ReplicaUnderTest(self: 3);
        for (var at = 20; at <= 160; at += 20)
        {
            foreach (var donor in donors)
                Run(donor, (int)donor.Replica.LastExecuted.Value + 1, at, operations: 1);
            Announce(slow, donors, at);
            Serve(slow, donors);
            Assert.Equal(at, slow.Replica.LastExecuted.Value);
        }

        var kept = Enumerable
            .Range(1, 8)
            .Count(i =>
            {
                slow.Step(new FetchChunks(new(20 * i), [ChunkId.Header(new(20 * i))], new(0)));
                return !Assert.Single(slow.Sent<Chunks>(0)).Items.IsEmpty;
            });

        Assert.InRange(kept, 1, 5);
    }

    /// <summary>
    /// A replica does not blame the primary for requests that were late while it fetched the state. After that, they
    /// get their full time.
    /// </summary>
    [Fact]
    public void A_replica_that_has_caught_up_does_not_blame_the_primary_for_earlier_delays()
    {
        var behind = new ReplicaUnderTest(self: 3).WithFirstBatch();
        behind.Step(Make.Request(Far));
        Announce(behind, Donors(), at: Far);
        List<(int, FetchChunks)> fetches = [.. Fetches(behind)];
        behind.Tick(behind.Options.RequestTimeout * 0.9);
        Serve(behind, Donors(), fetches);
        Assert.Equal(new(Far), behind.Replica.LastExecuted);

        behind.Tick(behind.Options.RequestTimeout * 0.9);
        Assert.Empty(behind.Broadcast<Suspect>());
        behind.Tick(behind.Options.RequestTimeout * 0.2);
        Assert.Single(behind.Broadcast<Suspect>());
    }

    /// <summary>
    /// Pending requests also get their full time-out if the fetched state is the start of a new view, and includes all
    /// of that view's re-proposals.
    /// </summary>
    [Fact]
    public void Fetching_the_starting_checkpoint_of_a_new_view_gives_waiting_requests_their_full_time()
    {
        var donors = Donors();
        var behind = new ReplicaUnderTest(self: 3).WithFirstBatch();
        CheckpointId held = new(new(Far), donors[0].State.ComputeDigest());
        behind.Step(Make.Request(Far));
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                [.. Enumerable.Range(0, 3).Select(i => Claims.Of(i, view: 1, stable: Far, held: held))]
            )
        );
        List<(int, FetchChunks)> fetches = [.. Fetches(behind)];
        behind.Tick(behind.Options.RequestTimeout * 0.9);
        Serve(behind, donors, fetches);
        Assert.Equal(new(Far), behind.Replica.LastExecuted);

        behind.Tick(behind.Options.RequestTimeout * 0.9);
        Assert.Empty(behind.Broadcast<Suspect>());
        behind.Tick(behind.Options.RequestTimeout * 0.2);
        Assert.Single(behind.Broadcast<Suspect>());
    }

    /// <summary>A replica suspects the primary, and then learns that it is behind itself.</summary>
    [Fact]
    public void A_replica_stops_suspecting_the_primary_when_it_learns_that_it_is_behind()
    {
        var behind = new ReplicaUnderTest(self: 3);
        behind.Step(Make.Ping());
        behind.Tick(behind.Options.RequestTimeout);
        Assert.Single(behind.Broadcast<Suspect>());

        Announce(behind, Donors());
        behind.Tick(behind.Options.RequestTimeout);

        Assert.Empty(behind.Broadcast<Suspect>());
    }

    /// <summary>
    /// A batch committed beyond the window of a replica that was behind. It is old when the window gets there, but
    /// others may still need the vote.
    /// </summary>
    [Fact]
    public void A_committed_batch_gets_a_late_vote_however_old_it_is()
    {
        var behind = new ReplicaUnderTest(self: 3);
        var next = Make.PrePrepare(9, Make.Request(8));
        behind.Step(next);
        foreach (var i in new[] { 0, 1, 2 })
            behind.Step(Make.Commit(next, i));
        behind.Tick(behind.Options.MaxTimestampSkew * 2);
        Assert.Empty(behind.Votes);

        behind.StepAll(Enumerable.Range(0, 3).Select(static i => new Checkpoint(new(8), D("x"), new(i))));
        behind.Tick(behind.Options.StatusInterval);

        Assert.Contains(Make.Prepare(next, 3), behind.Votes);
    }

    /// <summary>
    /// A quorum signs checkpoint 36. One of its members has signed checkpoint 40 before the others reach 36.
    /// </summary>
    [Fact]
    public void A_certified_checkpoint_is_fetched_even_if_one_of_its_signers_is_further_ahead()
    {
        var behind = new ReplicaUnderTest(self: 3);

        behind.StepAll(new Checkpoint(new(36), D("x"), new(1)), new Checkpoint(new(40), D("y"), new(1)));
        behind.StepAll(new Checkpoint(new(36), D("x"), new(0)), new Checkpoint(new(36), D("x"), new(2)));

        Assert.Equal(new(36), Assert.Single(behind.Events(ProtocolEventKind.TransferStarted)).Sequence);
    }

    /// <summary>
    /// While a replica repairs itself, its window does not move to a state that only f + 1 confirm. If f of them fall
    /// silent, only this replica and one other are left there, and the rest need its votes to catch up.
    /// </summary>
    [Fact]
    public void A_repair_does_not_move_the_window_to_a_state_that_only_f_plus_1_confirm()
    {
        ReplicaUnderTest[] donors =
        [
            .. Enumerable.Range(0, 3).Select(static i => VotesTests.Donor(i, replicas: 7, last: 8)),
        ];
        var corrupted = VotesTests.Donor(6, replicas: 7, last: 3);
        corrupted.Service.Corrupt();
        corrupted.Execute(Make.PrePrepare(4, Make.Request(3)));
        corrupted.StepAll(Enumerable.Range(0, 5).Select(static i => new Checkpoint(new(4), D("x"), new(i))));
        Assert.Equal(
            (ReplicaCondition.Diverged, 4L),
            (corrupted.Replica.Condition, corrupted.Replica.StableCheckpoint.Value)
        );
        var five = Make.PrePrepare(5, Make.Request(4));
        corrupted.Step(five);

        corrupted.StepAll(
            Enumerable.Range(0, 3).Select(i => new Checkpoint(new(8), donors[0].State.ComputeDigest(), new(i)))
        );
        // Nobody keeps that state any more.
        corrupted.StepAll(Enumerable.Range(0, 6).Select(static i => new Chunks(new(4), [], new(i))));
        Assert.Equal(
            (ReplicaCondition.Diverged, 4L),
            (corrupted.Replica.Condition, corrupted.Replica.StableCheckpoint.Value)
        );

        corrupted.StepAll(
            Enumerable.Range(3, 2).Select(i => new Checkpoint(new(8), donors[0].State.ComputeDigest(), new(i)))
        );
        corrupted.StepAll(Enumerable.Range(0, 6).Select(static i => new Chunks(new(4), [], new(i))));
        VotesTests.ServeTo(corrupted, donors, Fetches(corrupted).ToArray(), self: 6);

        Assert.Equal(
            (ReplicaCondition.Normal, 8L, 8L),
            (
                corrupted.Replica.Condition,
                corrupted.Replica.LastExecuted.Value,
                corrupted.Replica.StableCheckpoint.Value
            )
        );
    }

    /// <summary>
    /// Replica 5 had a wrong state, and repaired it. Its correction is lost. Two Byzantine replicas sign the wrong
    /// state too, and serve it.
    /// </summary>
    /// <param name="at">The sequence number. It may be beyond everything that this replica keeps.</param>
    [Theory]
    [InlineData(20)]
    [InlineData(12)]
    public void A_wrong_state_that_f_plus_1_signed_is_not_fetched(int at)
    {
        var corrupted = VotesTests.Donor(5, replicas: 7, last: at - 1);
        corrupted.Service.Corrupt();
        corrupted.Execute(Make.PrePrepare(at, Make.Request(at - 1)));
        var wrong = corrupted.State.ComputeDigest();
        var behind = new ReplicaUnderTest(self: 6, replicas: 7);

        behind.StepAll(
            new Checkpoint(new(at), wrong, new(5)),
            new Checkpoint(new(at), wrong, new(0)),
            new Checkpoint(new(at), wrong, new(1))
        );
        var asked = Fetches(behind).ToList();
        behind.Tick(behind.Options.StatusInterval);
        VotesTests.ServeTo(behind, [corrupted, corrupted], [.. asked, .. Fetches(behind)], self: 6);

        Assert.NotEqual(wrong, behind.State.ComputeDigest());
    }

    /// <summary>
    /// One replica missed batches that are no longer in the logs of the others. Then another replica crashes.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    public void A_replica_that_missed_a_checkpoint_catches_up_even_if_another_crashes(int requests)
    {
        var cluster = new ClusterUnderTest();
        cluster.Cut.Add(3);
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 3; i++)
            cluster.Submit(Make.Request(i));
        cluster.AssertAllAt(4, 0, 1, 2);
        cluster.Pass(TimeSpan.FromSeconds(1));
        cluster.Cut.Clear();
        cluster.Cut.Add(2);
        for (var i = 0; i < requests; i++)
            cluster.Submit(Make.Request(4 + i));
        cluster.Pass(TimeSpan.FromMinutes(5), () => cluster[3].Replica.LastExecuted == cluster[0].Replica.LastExecuted);
        cluster.AssertAllAt(4 + requests, 0, 1, 3);
        Assert.Equal(View.Initial, cluster[3].Replica.View);
    }

    /// <summary>Under load, a lagging replica catches up without a correct primary being replaced.</summary>
    [Fact]
    public void A_replica_catches_up_without_a_view_change()
    {
        var cluster = new ClusterUnderTest();
        cluster.Cut.Add(3);
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 3; i++)
            cluster.Submit(Make.Request(i));
        cluster.Pass(TimeSpan.FromSeconds(1));
        cluster.Cut.Clear();
        cluster.Cut.Add(2);
        for (var i = 4; i <= 20; i++)
            cluster.Submit(Make.Request(i));
        cluster.Pass(TimeSpan.FromMinutes(5), () =>
            cluster[3].Replica.LastExecuted == cluster[0].Replica.LastExecuted && cluster[0].Replica.Pending == 0
        );
        Assert.True(cluster[0].Replica.View == View.Initial, cluster.ToString());
    }

    /// <summary>
    /// Replica 2 fetches the state, but only gets one chunk a second from replica 3. The answers of the others are
    /// lost.
    /// </summary>
    /// <remarks>
    /// Replica 3 signs no checkpoints, so the window of the others fills up. It moves when their answers arrive,
    /// however slow replica 3 is.
    /// </remarks>
    [Fact]
    public void A_full_window_moves_when_the_missing_signer_has_fetched_the_state()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(2);
        for (var i = 1; i <= 43; i++)
            cluster.Submit(
                Make.Request(i, operations: [.. Enumerable.Range(0, 3).Select(part => $"{i} {part}".PadRight(40_000))])
            );
        cluster.AssertAllAt(44, 0, 1, 3);
        Chunks? little = null;
        var isHealed = false;
        cluster.Loses = (from, to, input) =>
        {
            if (from != 3)
                return !isHealed && to == 2 && input.Kind == InputKind.Chunks;
            if (input is { Kind: InputKind.Chunks, Chunks.Items: [var first, _, ..] })
                little = input.Chunks with { Items = [first] };
            return input.Kind is InputKind.Checkpoint or InputKind.Suspect or InputKind.ViewChange
                || (input.Kind == InputKind.Chunks && input.Chunks.Items.Length > 1);
        };
        cluster.Cut.Clear();
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => little is not null));

        for (var i = 44; i <= 63; i++)
            cluster.Submit(Make.Request(i));
        Assert.Equal(52, cluster[0].Replica.LastExecuted.Value);
        var healsAt = cluster.Now.Plus(TimeSpan.FromSeconds(5));
        var end = healsAt.Plus(cluster[0].Options.MaxViewChangeTimeout);
        while (cluster.Now < end && cluster[0].Replica.Pending > 0)
        {
            isHealed = cluster.Now >= healsAt;
            if (little is { } chunk)
                cluster.Send(3, 2, chunk);
            little = null;
            cluster.Pass(TimeSpan.FromSeconds(0.9));
        }

        Assert.True(cluster[0].Replica.Pending == 0, $"{cluster}");
    }
}
