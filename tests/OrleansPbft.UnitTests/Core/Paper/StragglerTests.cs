using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.NewViewTests;
using static OrleansPbft.Core.Tests.TransferTests;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary> With f liars and a lost message, every correct replica is needed. If one of them does not repeat a message, nobody else will. Each of these cases stopped a simulated
/// cluster, or one of its replicas, for good (VC-9). </summary>
public sealed class StragglerTests
{
    /// <summary>VC-1: a replica that left a view counts as suspecting it. Its SUSPECT may be lost, and it sends no more of them for that view.</summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void A_replica_that_left_a_view_counts_as_suspecting_it(int replicas)
    {
        var backup = new ReplicaUnderTest(1, replicas);
        var f = backup.Options.Cluster.MaxFaulty;
        for (var i = 0; i < f; i++)
        {
            backup.StepAll(Of(2 + i, view: 1), new Suspect(new(0), new(2 + i)));
            Assert.False(backup.HasGivenUp);
        }

        backup.Step(new Suspect(new(0), new(0)));

        Assert.True(backup.HasGivenUp);
    }

    /// <summary>VC-1: the same if the VIEW-CHANGE arrives last.</summary>
    [Fact]
    public void A_view_change_can_be_the_last_missing_suspicion()
    {
        var backup = new ReplicaUnderTest(self: 1);
        backup.Step(Make.Open());
        backup.Tick(backup.Options.RequestTimeout);
        Assert.NotEmpty(backup.Broadcast<Suspect>());
        Assert.False(backup.HasGivenUp);

        backup.Step(Of(2, view: 1));

        Assert.True(backup.HasGivenUp);
    }

    /// <summary>VC-5, N-4: if a replica knows that a batch is committed, it sends its COMMIT in the new view at once. The PREPAREs that it lacks may never come, because their
    /// senders see that it has executed the batch. P does not list the batch for this view, because there is no proof for that yet.</summary>
    [Fact]
    public void A_batch_known_to_be_committed_gets_a_commit_without_prepares()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Execute(Known);
        Leave(backup, 0, 2);

        backup.Step(Choosing(backup, Known.Digest));

        Vote[] cast = [new(VotePhase.Prepare, new(1), new(1), Known.Digest, new(3)), new(VotePhase.Commit, new(1), new(1), Known.Digest, new(3))];
        Assert.Equal(cast, backup.Votes);
        Assert.DoesNotContain(backup.Effects, static e => e.Kind == EffectKind.Persist && e.Record.Kind == JournalRecordKind.Prepared);
        Leave(backup, 0, 2);
        Assert.Equal([new LogEntry(new(1), Known.Digest, View.Initial)], SaidBy(backup).Prepared);
        Assert.Equal([new LogEntry(new(1), Known.Digest, new(1))], SaidBy(backup).PrePrepared);
    }

    /// <summary>VC-5: when the PREPAREs arrive, the batch is prepared like any other, without a second COMMIT.</summary>
    [Fact]
    public void A_batch_with_an_early_commit_is_prepared_when_its_prepares_arrive()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Execute(Known);
        Leave(backup, 0, 2);
        backup.Step(Choosing(backup, Known.Digest));

        PrePrepare again = new(new(1), new(1), Known.Batch, new(1));
        backup.Remember(backup.Step(Make.Prepare(again, 0)).Concat(backup.Step(Make.Prepare(again, 2))));

        Assert.Contains(backup.Effects, static e => e.Kind == EffectKind.Persist && e.Record is { Kind: JournalRecordKind.Prepared, View.Number: 1 });
        Assert.Empty(backup.Votes);
    }

    /// <summary>ST-1, K-4: one of three replicas that hold a checkpoint now lies about it, so q never agree. f + 1 do, so a replica that is behind fetches the state, and its vote
    /// then certifies it. Its window stays until then, because its votes up to that point may be needed.</summary>
    [Fact]
    public void A_checkpoint_in_the_window_that_f_plus_1_vouch_for_is_fetched()
    {
        var donors = Donors(last: 4);
        var behind = new ReplicaUnderTest(self: 3);
        Announce(behind, donors[..2], 4);
        behind.Step(new Checkpoint(new(4), D("lie"), new(2)));
        Assert.Empty(Fetches(behind)); // the log may still lead there

        behind.Tick(TimeSpan.FromMilliseconds(1));
        behind.Tick(behind.Options.StatusInterval);
        var fetches = Fetches(behind).ToArray();
        Assert.All(fetches, static f => Assert.Equal(new(4), f.Fetch.Sequence));
        Assert.Equal(SequenceNumber.Zero, behind.Replica.StableCheckpoint);
        behind.Step(Known);
        Assert.Equal([VotePhase.Prepare], behind.Votes.Select(static v => v.Phase));

        Serve(behind, donors, fetches);

        Assert.Equal(new(4), behind.Replica.LastExecuted);
        Assert.Equal(new(4), behind.Replica.StableCheckpoint);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
        Assert.Equal(new(4), Assert.IsType<StateSnapshot>(Assert.Single(behind.Journal, static r => r.Kind == JournalRecordKind.StableCheckpoint).Subject).Sequence);
    }

    /// <summary>ST-3: if the log leads to the target after all, nothing is left to fetch.</summary>
    [Fact]
    public void A_transfer_ends_when_the_log_reaches_its_target()
    {
        var donors = Donors(last: 4);
        var behind = new ReplicaUnderTest(self: 3);
        Announce(behind, donors[..2], 4);
        behind.Tick(TimeSpan.FromMilliseconds(1));
        behind.Tick(behind.Options.StatusInterval);
        var (to, fetch) = Fetches(behind).First();

        behind.WithSession();
        for (var n = 2; n <= 4; n++) behind.Execute(Big(n));

        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
        Assert.Equal(new(4), behind.Replica.StableCheckpoint); // with its own vote
        behind.Step(Answer(donors[to], fetch));
        Assert.Equal([IgnoreReason.NotWanted], behind.Ignored);
        Assert.Equal(ReplicaCondition.Normal, behind.Replica.Snapshot().Condition);
    }

    /// <summary>ST-1 (B41): donors take turns, so those that stall are not asked first again.</summary>
    [Fact]
    public void Donors_that_stalled_are_asked_after_the_others()
    {
        var behind = Behind(Donors());
        Assert.Equal([0, 1], Fetches(behind).Select(static f => f.To));

        behind.Tick(behind.Options.StatusInterval * 4);

        Assert.Equal([2, 0], Fetches(behind).Select(static f => f.To));
    }

    /// <summary>ST-1 (B39): a donor that repeats an old answer helps no more than one that has nothing, even if the answer is true.</summary>
    [Fact]
    public void A_donor_that_repeats_an_old_answer_is_not_asked_again()
    {
        var donors = Donors(operations: 8);
        var behind = Behind(donors);
        Chunks? stuck = null;
        var asked = 0;
        Serve(behind, donors, through: (donor, chunks) =>
        {
            if (donor != 0) return chunks;
            asked++;
            return stuck ??= chunks;
        });

        Assert.InRange(asked, 1, 3);
        Assert.Equal(new(20), behind.Replica.LastExecuted);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
    }

    /// <summary>ST-1 (B41, B42): if targets change faster than a slow donor answers, others are asked first for the next target.</summary>
    [Fact]
    public void A_donor_that_owes_an_answer_is_not_the_first_to_be_asked_for_a_newer_target()
    {
        var donors = Donors();
        var behind = Behind(donors);
        Assert.Equal([0, 1], Fetches(behind).Select(static f => f.To));

        HeldCheckpoint held = new(new(40), D("newer"));
        behind.Step(NewView(behind, 1, Of(0, view: 1, stable: 40, held: held), Of(1, view: 1, stable: 40, held: held), Of(2, view: 1, stable: 40, held: held)));

        Assert.Equal((2, new SequenceNumber(40)), Fetches(behind).Select(static f => (f.To, f.Fetch.Sequence)).First());
    }
}
