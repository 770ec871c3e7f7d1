using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Whatever a replica voted for above its stable checkpoint is in its next
/// VIEW-CHANGE.
/// </summary>
public sealed class VotesTests
{
    /// <summary>
    /// A replica fetches a state past the starting checkpoint of a NEW-VIEW. If its window stayed behind that
    /// checkpoint, its next VIEW-CHANGE would omit the votes beyond the window.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(6)]
    [InlineData(7)]
    public void A_view_change_names_the_votes_given_after_fetching_a_state_past_the_starting_checkpoint(int replicas)
    {
        var d4 = Donor(0, replicas, 4).State.ComputeDigest();
        var behind = new ReplicaUnderTest(replicas - 1, replicas);
        var q = behind.Options.Cluster.Quorum;
        Fetch(behind, checkpoint: 8);

        CheckpointId held = new(new(4), d4);
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                [.. Enumerable.Range(0, q).Select(i => Of(i, "12:null@0", "12:null@0", 4, view: 1, held: held))]
            )
        );
        Assert.Equal(12, behind.Votes.Max(static vote => vote.Sequence.Value));

        ViewChangeTests.Leave(behind, [.. Enumerable.Range(0, q - 1)]);
        var said = behind.Broadcast<ViewChange>().Last();
        Assert.True(
            said.PrePreparedAt(new(12)).Length > 0,
            $"it voted at 12, and says {said}, h = {said.StableCheckpoint}"
        );
    }

    /// <summary>
    /// No vote may be missing from the next VIEW-CHANGE after a crash during the flush of a NEW-VIEW.
    /// </summary>
    [Fact]
    public void A_crash_between_a_new_view_and_its_window_forgets_no_vote()
    {
        CheckpointId held = new(new(4), D("x"));
        var behind = new ReplicaUnderTest(self: 3);
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                [.. Enumerable.Range(0, 3).Select(i => Of(i, "12:null@0", "12:null@0", 4, view: 1, held: held))]
            )
        );
        var entered = behind.Journal.FindIndex(static r => r.Kind == JournalRecordKind.ViewEntered);
        var again = new ReplicaUnderTest(self: 3, journal: behind.Journal.Take(entered + 1));
        Assert.Equal(12, again.Votes.Max(static vote => vote.Sequence.Value));
        ViewChangeTests.Leave(again, 0, 2);
        var said = again.Broadcast<ViewChange>().Last();
        Assert.True(
            said.PrePreparedAt(new(12)).Length > 0,
            $"it voted at 12, and says {said}, h = {said.StableCheckpoint}"
        );
    }

    /// <summary>
    /// If a VIEW-CHANGE omitted votes, the Byzantine replica 2 could make two correct replicas execute different
    /// batches at sequence number 9, after the client was answered.
    /// </summary>
    [Fact]
    public void A_Byzantine_replica_cannot_fork_the_replicas_by_withdrawing_a_checkpoint()
    {
        ReplicaUnderTest a = new(0),
            b = new(1),
            x = new(3);
        PrePrepare[] p =
        [
            null!,
            Make.PrePrepare(1, Make.Ping()),
            .. Enumerable.Range(2, 9).Select(static n => Make.PrePrepare(n, Make.Request(n - 1))),
        ];

        // In view 0, replicas a and b execute batches 1 to 4, and their checkpoint becomes stable. Replica x receives
        // nothing.
        for (var n = 1; n <= 10; n++)
        {
            a.Step(p[n]);
            b.Step(p[n]);
            foreach (var i in new[] { 1, 2 })
                a.Step(Make.Prepare(p[n], i));
            if (n <= 8)
                b.Step(Make.Prepare(p[n], 2)); // 9 and 10 do not prepare at b
            if (n <= 8)
                foreach (var i in new[] { 1, 2 })
                    a.Step(Make.Commit(p[n], i));
            if (n <= 4)
                foreach (var i in new[] { 0, 2 })
                    b.Step(Make.Commit(p[n], i));
            if (n != 4)
                continue;
            var four = a.State.ComputeDigest();
            foreach (var i in new[] { 1, 2 })
                a.Step(new Checkpoint(new(4), four, new(i)));
            foreach (var i in new[] { 0, 2 })
                b.Step(new Checkpoint(new(4), four, new(i)));
        }

        Assert.Equal(
            (8, 4, 4, 4),
            (
                a.Replica.LastExecuted.Value,
                a.Replica.StableCheckpoint.Value,
                b.Replica.LastExecuted.Value,
                b.Replica.StableCheckpoint.Value
            )
        );
        var d4 = b.State.ComputeDigest();
        var d8 = a.State.ComputeDigest();

        // Replica a and the Byzantine replica sign the state at 8, and then the Byzantine replica contradicts its
        // CHECKPOINT. Replica x must not fetch that uncertified state, which would leave its window behind.
        x.StepAll(new Checkpoint(new(8), d8, new(0)), new Checkpoint(new(8), d8, new(2)));
        x.Tick(TimeSpan.FromMilliseconds(300));
        Assert.Empty(Fetches(x));
        x.Step(new Checkpoint(new(8), D("taken back"), new(2)));

        // View 1: b begins it with the VIEW-CHANGEs of a, b and the Byzantine replica.
        foreach (var replica in new[] { a, b, x })
            ViewChangeTests.Leave(replica, replica == b ? [0, 2] : [1, 2]);
        var said = a.Broadcast<ViewChange>().Last();
        b.Step(said);
        b.Step(Of(2, view: 1, held: new(new(4), d4)));
        var first = b.Broadcast<NewView>().Single();
        Assert.Equal((4, 10), (first.Decision.Start.Sequence.Value, first.Decision.Last.Value));
        a.Step(first);
        x.Step(first);

        // x fetches the re-proposed batches and the state at 4.
        List<Vote> votes = [];
        var asked = new Queue<Effect>(x.Effects);
        while (asked.TryDequeue(out var effect))
        {
            if (
                effect
                is not { Kind: EffectKind.Send, IsVote: false, Message: FetchBatch or FetchChunks, To.Index: 0 or 1 }
            )
                continue;
            var peer = effect.To.Index == 0 ? a : b;
            peer.Step(effect.Message);
            foreach (var next in x.StepAll([.. peer.Sent<IPeerMessage>(3)]))
                asked.Enqueue(next);
            votes.AddRange(x.Votes);
        }

        foreach (var n in Enumerable.Range(5, 4))
        {
            foreach (var i in new[] { 0, 1, 2 })
                x.Step(new Vote(VotePhase.Commit, new(1), new(n), p[n].Digest, new(i)));
        }

        Assert.Equal((8, 4), (x.Replica.LastExecuted.Value, x.Replica.StableCheckpoint.Value));

        // Batches 9 and 10 commit at replica a, with the votes of a, x and the Byzantine replica. Replica b receives
        // none of these votes.
        foreach (var n in new[] { 9, 10 })
        {
            Vote Of1(VotePhase phase, int i) => new(phase, new(1), new(n), p[n].Digest, new(i));
            Assert.Contains(votes, v => v == Of1(VotePhase.Prepare, 3));
            x.Step(Of1(VotePhase.Prepare, 0));
            Assert.Contains(x.Votes, v => v == Of1(VotePhase.Commit, 3));
            a.Step(Of1(VotePhase.Prepare, 3));
            a.Step(Of1(VotePhase.Commit, 3));
            a.Step(Of1(VotePhase.Commit, 2));
            Assert.NotEmpty(a.Replies);
            x.Step(Of1(VotePhase.Commit, 0));
            x.Step(Of1(VotePhase.Commit, 2));
            Assert.NotEmpty(x.Replies); // two correct replicas answer the client equally: it is done
        }

        Assert.Equal((10, 10), (a.Replica.LastExecuted.Value, x.Replica.LastExecuted.Value));

        // View 2: the Byzantine replica begins it with the VIEW-CHANGEs of b, x and itself, by the rules.
        foreach (var replica in new[] { b, x })
            ViewChangeTests.Leave(replica, replica == b ? [0, 2] : [1, 2]);
        var lie = Of(2, view: 2, held: new(new(8), d8)); // a, x and the Byzantine replica have signed this state
        var second = Claims.NewView(
            b.Options.Cluster,
            b.Broadcast<ViewChange>().Last(),
            lie,
            x.Broadcast<ViewChange>().Last()
        );
        Assert.Equal((8, 10), (second.Decision.Start.Sequence.Value, second.Decision.Last.Value));
        foreach (var n in new[] { 9, 10 })
            Assert.Equal(p[n].Digest, second.Decision.ReproposalAt(new(n)));
    }

    /// <summary>
    /// A replica may accept a proposal while its state is wrong, and say COMMIT for it once it is repaired.
    /// </summary>
    [Fact]
    public void A_repaired_replica_remembers_its_commits()
    {
        var donors = Donors(last: 4);
        var corrupted = new ReplicaUnderTest(self: 3).WithFirstBatch();
        corrupted.Execute(Big(2));
        corrupted.Service.Corrupt();
        corrupted.Execute(Big(3));
        corrupted.Execute(Big(4));
        Announce(corrupted, donors, 4);
        Assert.Equal(ReplicaCondition.Diverged, corrupted.Replica.Snapshot().Condition);
        List<(int, FetchChunks)> fetches = [.. Fetches(corrupted)];
        var next = Make.PrePrepare(5, Make.Request(4));
        corrupted.Step(next);
        Serve(corrupted, donors, fetches);
        Assert.Equal(ReplicaCondition.Normal, corrupted.Replica.Snapshot().Condition);
        List<Vote> votes = [];
        foreach (var i in new[] { 1, 2 })
        {
            corrupted.Step(Make.Prepare(next, i));
            votes.AddRange(corrupted.Votes);
        }

        Assert.Contains(votes, static v => v.Phase == VotePhase.Commit);
        var again = new ReplicaUnderTest(self: 3, journal: corrupted.Journal);
        ViewChangeTests.Leave(again, 0, 2);
        Assert.Equal(next.Digest, again.Broadcast<ViewChange>().Last().PreparedAt(new(5))?.Digest);
    }

    /// <summary>
    /// If a replica could not prove where its window begins, and f Byzantine replicas were silent, no view could begin.
    /// </summary>
    [Fact]
    public void A_view_change_proves_the_start_of_its_window_even_if_the_replica_lacks_that_state()
    {
        var behind = Donor(6, replicas: 7, last: 3);
        Hear(behind, checkpoint: 12, signers: 5);

        ViewChangeTests.Leave(behind);

        var proof = behind.Broadcast<ViewChange>().Last().Certificate;
        Assert.Equal((new CheckpointId(new(12), D("x")), 5), (proof.Id, proof.Checkpoints.Length));
    }

    /// <summary>
    /// Unless a quorum has signed the checkpoint, the votes that the replica would drop may be the only copies left.
    /// </summary>
    [Theory]
    [InlineData(3, 0)]
    [InlineData(4, 0)]
    [InlineData(5, 24)]
    public void Only_a_certificate_moves_the_window_however_far_ahead_the_others_are(int signers, int expected)
    {
        var behind = new ReplicaUnderTest(self: 6, replicas: 7, configure: static o => o with { LogWindow = 10 });
        Hear(behind, checkpoint: 24, signers);
        Assert.Equal(expected, behind.Replica.StableCheckpoint.Value);
    }

    private static void Hear(ReplicaUnderTest behind, int checkpoint, int signers)
    {
        behind.StepAll(Enumerable.Range(0, signers).Select(i => new Checkpoint(new(checkpoint), D("x"), new(i))));
        behind.Tick(TimeSpan.FromMilliseconds(10));
        behind.Tick(TimeSpan.FromMilliseconds(300));
    }

    /// <summary>Makes the last replica of a cluster learn of a stable checkpoint, and fetch its state.</summary>
    internal static void Fetch(ReplicaUnderTest behind, int checkpoint)
    {
        var cluster = behind.Options.Cluster;
        ReplicaUnderTest[] donors = [.. Enumerable.Range(0, 3).Select(i => Donor(i, cluster.Replicas, checkpoint))];
        behind.StepAll(
            Enumerable
                .Range(0, cluster.Quorum)
                .Select(i => new Checkpoint(new(checkpoint), donors[0].State.ComputeDigest(), new(i)))
        );
        behind.Tick(TimeSpan.FromMilliseconds(300));
        ServeTo(behind, donors, Fetches(behind).ToArray(), cluster.Replicas - 1);
        Assert.Equal(
            (checkpoint, checkpoint),
            (behind.Replica.LastExecuted.Value, behind.Replica.StableCheckpoint.Value)
        );
    }

    internal static ReplicaUnderTest Donor(int self, int replicas, int last)
    {
        var donor = new ReplicaUnderTest(self, replicas);
        for (var n = 1; n <= last; n++)
        {
            donor.Execute(n == 1 ? Make.PrePrepare(1, Make.Ping()) : Make.PrePrepare(n, Make.Request(n - 1)));
            if (n % 4 != 0)
                continue;
            var digest = donor.State.ComputeDigest();
            for (var i = 0; i < replicas; i++)
                donor.Step(new Checkpoint(new(n), digest, new(i)));
        }

        return donor;
    }

    internal static void ServeTo(
        ReplicaUnderTest behind,
        ReplicaUnderTest[] donors,
        IEnumerable<(int To, FetchChunks Fetch)> first,
        int self
    )
    {
        var asked = new Queue<(int To, FetchChunks Fetch)>(first);
        for (var i = 0; asked.TryDequeue(out var ask); i++)
        {
            Assert.True(i < 1000, "The transfer never ends.");
            // All have the same state.
            var donor = donors
                .Where(donor => donor != behind)
                .ElementAt(ask.To % (donors.Length - (donors.Contains(behind) ? 1 : 0)));
            donor.Now = donor.Now.Plus(donor.Options.StatusInterval);
            donor.Step(ask.Fetch);
            foreach (var chunks in donor.Sent<Chunks>(self).ToArray())
            {
                behind.Step(chunks with { Sender = new(ask.To) });
                if (behind.Events(ProtocolEventKind.TransferCompleted).Any())
                    return; // the remaining answers are no longer needed
                foreach (var next in Fetches(behind))
                    asked.Enqueue(next);
            }
        }
    }
}
