using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.NewViewTests;
using static OrleansPbft.Core.Tests.TransferTests;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// With f Byzantine replicas, every correct replica is needed for a quorum. In each of these cases, the cluster or a
/// replica would stall for ever if a correct replica did not make up for a lost message.
/// </summary>
public sealed class LostMessageTests
{
    /// <summary>
    /// A replica that left a view counts as suspecting it. Its SUSPECT may be lost, and it sends no more of them for
    /// that view.
    /// </summary>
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

    /// <summary>A VIEW-CHANGE also counts as a suspicion if it arrives after the SUSPECTs.</summary>
    [Fact]
    public void A_view_change_can_be_the_last_missing_suspicion()
    {
        var backup = new ReplicaUnderTest(self: 1);
        backup.Step(Make.Ping());
        backup.Tick(backup.Options.RequestTimeout);
        Assert.NotEmpty(backup.Broadcast<Suspect>());
        Assert.False(backup.HasGivenUp);

        backup.Step(Of(2, view: 1));

        Assert.True(backup.HasGivenUp);
    }

    /// <summary>
    /// If a replica knows that a batch is committed, it sends its COMMIT in the new view at once. The missing PREPAREs
    /// may never come, because their senders see that the replica has executed the batch. The replica's prepared set
    /// does not list the batch for this view until the PREPAREs arrive.
    /// </summary>
    [Fact]
    public void A_batch_known_to_be_committed_gets_a_commit_without_prepares()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Execute(Known);
        Leave(backup, 0, 2);

        backup.Step(Choosing(backup, Known.Digest));

        Vote[] cast =
        [
            new(VotePhase.Prepare, new(1), new(1), Known.Digest, new(3)),
            new(VotePhase.Commit, new(1), new(1), Known.Digest, new(3)),
        ];
        Assert.Equal(cast, backup.Votes);
        Assert.DoesNotContain(backup.Effects, static e =>
            e.Kind == EffectKind.Persist && e.Record.Kind == JournalRecordKind.Prepared
        );
        Leave(backup, 0, 2);
        Assert.Equal([new LogEntry(new(1), Known.Digest, View.Initial)], LastViewChangeOf(backup).Prepared);
        Assert.Equal([new LogEntry(new(1), Known.Digest, new(1))], LastViewChangeOf(backup).PrePrepared);
    }

    /// <summary>When the PREPAREs arrive, the batch is prepared like any other, without a second COMMIT.</summary>
    [Fact]
    public void A_batch_with_an_early_commit_is_prepared_when_its_prepares_arrive()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Execute(Known);
        Leave(backup, 0, 2);
        backup.Step(Choosing(backup, Known.Digest));

        PrePrepare again = new(new(1), new(1), Known.Batch, new(1));
        backup.Remember(backup.Step(Make.Prepare(again, 0)).Concat(backup.Step(Make.Prepare(again, 2))));

        Assert.Contains(backup.Effects, static e =>
            e.Kind == EffectKind.Persist && e.Record is { Kind: JournalRecordKind.Prepared, View.Number: 1 }
        );
        Assert.Empty(backup.Votes);
    }

    /// <summary>
    /// One of the three replicas that executed up to a checkpoint lies about it, so there is no certificate. The other
    /// two keep their logs, so the replica that is behind gets there through the log, and its CHECKPOINT completes the
    /// certificate.
    /// </summary>
    [Fact]
    public void A_checkpoint_that_only_f_plus_1_signed_is_reached_through_the_log()
    {
        var cluster = new ClusterUnderTest
        {
            Loses = static (from, _, input) => from == 2 && input.Kind == InputKind.Checkpoint,
        };
        cluster.Cut.Add(3);
        for (var i = 1; i <= 4; i++)
            cluster.Submit(Make.Request(i));
        cluster.AssertAllAt(4, 0, 1, 2);
        int[] correct = [0, 1, 3];
        foreach (var to in correct)
            cluster.Give(to, Input.Of(new Checkpoint(new(4), D("lie"), new(2))));
        cluster.Cut.Remove(3);
        cluster.Cut.Add(2);

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(3), () =>
                correct.All(i => cluster[i].Replica.StableCheckpoint.Value == 4)
            ),
            cluster.ToString()
        );

        cluster.AssertAllAt(4, correct);
        Assert.Empty(cluster.Events(3, ProtocolEventKind.TransferStarted));
    }

    /// <summary>If the log leads to a certified checkpoint after all, nothing is fetched.</summary>
    [Fact]
    public void Nothing_is_fetched_when_the_log_reaches_the_certified_checkpoint()
    {
        var donors = Donors(last: 4);
        var behind = new ReplicaUnderTest(self: 3);
        Certify(behind, new(new(4), donors[0].State.ComputeDigest()));
        Assert.Empty(Fetches(behind));

        behind.WithFirstBatch();
        for (var n = 2; n <= 4; n++)
            behind.Execute(Big(n));

        Assert.Equal(new(4), behind.Replica.StableCheckpoint);
        behind.Tick(behind.Options.RequestTimeout);
        Assert.Empty(Fetches(behind));
        Assert.Equal(ReplicaCondition.Normal, behind.Replica.Condition);
    }

    /// <summary>
    /// Donors are asked in rotation, so a stalled donor is not asked first again.
    /// </summary>
    [Fact]
    public void Donors_that_stalled_are_asked_after_the_others()
    {
        var behind = Behind(Donors());
        Assert.Equal([0, 1], Fetches(behind).Select(static f => f.To));

        behind.Tick(behind.Options.StatusInterval * 4);

        Assert.Equal([2, 0], Fetches(behind).Select(static f => f.To));
    }

    /// <summary>
    /// A donor that repeats an old answer helps no more than one that has nothing, even if the answer is true.
    /// </summary>
    [Fact]
    public void A_donor_that_repeats_an_old_answer_is_not_asked_again()
    {
        var donors = Donors(operations: 8);
        var behind = Behind(donors);
        Chunks? stuck = null;
        var isDropped = false;
        Serve(behind, donors, through: (donor, chunks) =>
        {
            isDropped |= behind.Events(ProtocolEventKind.DonorDropped).Any(static e => e.About.Index == 0);
            if (donor != 0)
                return chunks;
            Assert.False(isDropped, "It was asked again.");
            return stuck ??= chunks;
        });

        Assert.True(isDropped);
        Assert.Equal(new(20), behind.Replica.LastExecuted);
        Assert.Equal(donors[0].State.ComputeDigest(), behind.State.ComputeDigest());
    }

    /// <summary>
    /// If the target checkpoint of a transfer changes before a slow donor answers, other donors are asked first for the
    /// new target.
    /// </summary>
    [Fact]
    public void A_donor_with_an_unanswered_request_is_not_asked_first_for_a_newer_target()
    {
        var donors = Donors();
        var behind = Behind(donors);
        Assert.Equal([0, 1], Fetches(behind).Select(static f => f.To));

        CheckpointId held = new(new(40), D("newer"));
        behind.Step(
            NewView(
                behind,
                1,
                Of(0, view: 1, stable: 40, held: held),
                Of(1, view: 1, stable: 40, held: held),
                Of(2, view: 1, stable: 40, held: held)
            )
        );

        Assert.Equal((2, new SequenceNumber(40)), Fetches(behind).Select(static f => (f.To, f.Fetch.Sequence)).First());
    }
}
