using System.Diagnostics;
using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests which messages count towards a threshold, and that exceeding a threshold works like reaching it. These tests
/// detect deliberate bugs from eng/mutants that other tests miss.
/// </summary>
public sealed class ThresholdTests
{
    /// <summary>PREPAREs for another digest do not add up with those for the accepted one.</summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void Prepares_for_another_digest_do_not_prepare(int replicas)
    {
        var backup = new ReplicaUnderTest(1, replicas);
        var f = backup.Options.Cluster.MaxFaulty;
        var proposal = Make.PrePrepare(1, Make.Ping());
        var other = Make.PrePrepare(1, Make.Ping(client: 2));
        backup.Step(proposal);
        for (var i = 0; i < f; i++)
            backup.Step(Make.Prepare(other, 2 + i));
        for (var i = 0; i < (2 * f) - 2; i++)
            backup.Step(Make.Prepare(proposal, 2 + f + i)); // 2f - 1 PREPAREs, including the backup's own
        Assert.DoesNotContain(backup.Journal, static r => r.Kind == JournalRecordKind.Prepared);

        backup.Step(Make.Prepare(proposal, replicas - 1));

        Assert.Equal([VotePhase.Commit], backup.Votes.Select(static v => v.Phase));
    }

    /// <summary>If all PREPAREs arrive before the proposal, the replica's own makes one more than needed.</summary>
    [Fact]
    public void More_prepares_than_needed_also_prepare_a_batch()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        foreach (var i in new[] { 2, 3 })
            backup.Step(Make.Prepare(proposal, i));

        backup.Step(proposal);

        Assert.Equal([VotePhase.Prepare, VotePhase.Commit], backup.Votes.Select(static v => v.Phase));
    }

    /// <summary>
    /// A replica gives up a view at once if more than f + 1 suspected it before the replica got there.
    /// </summary>
    [Fact]
    public void More_suspects_than_f_plus_1_end_a_view_too()
    {
        var backup = new ReplicaUnderTest(1, 7);
        backup.StepAll(new[] { 0, 2, 3, 4 }.Select(static i => new Suspect(new(1), new(i))));

        Assert.Equal((new View(1), true), (backup.Replica.View, backup.HasGivenUp));
    }

    /// <summary>If a quorum of VIEW-CHANGEs allows no decision, one more VIEW-CHANGE may.</summary>
    [Fact]
    public void An_additional_view_change_can_resolve_an_undecided_quorum()
    {
        var primary = new ReplicaUnderTest();
        Leave(primary);
        primary.StepAll(Of(0, "1:A@0", "1:A@0", view: 1), Of(2, view: 1)); // replica 0 has invented its entry
        Assert.False(primary.Replica.IsActive);

        primary.Step(Of(3, view: 1));

        Assert.Equal(4, Assert.Single(primary.Broadcast<NewView>()).ViewChanges.Length);
        Assert.True(primary.Replica.IsActive);
    }

    /// <summary>A NEW-VIEW contains only VIEW-CHANGEs for its own view.</summary>
    [Fact]
    public void View_changes_for_another_view_are_not_part_of_the_proof()
    {
        var primary = new ReplicaUnderTest();
        primary.Step(Of(3, view: 5));
        Leave(primary);

        primary.StepAll(Of(0, view: 1), Of(2, view: 1));

        Assert.Equal(
            [0, 1, 2],
            Assert.Single(primary.Broadcast<NewView>()).ViewChanges.Select(static v => v.Sender.Index)
        );
    }

    /// <summary>A null batch keeps its place in the order and changes nothing else, not even the agreed time.</summary>
    [Fact]
    public void A_null_batch_does_not_change_the_agreed_time()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        var time = backup.State.LastTimestamp;

        backup.State.Execute(new(2), BatchEncoding.Null, View.Initial, new(1), new());

        Assert.Equal((new SequenceNumber(2), time), (backup.State.LastExecuted, backup.State.LastTimestamp));
    }

    /// <summary>
    /// Passing a batch with the wrong sequence number is a bug of the caller, so the batch is not executed.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(3)]
    public void A_batch_with_the_wrong_sequence_number_is_not_executed(long sequence)
    {
        var state = new ReplicaUnderTest().WithFirstBatch().State;

        Assert.Throws<UnreachableException>(() =>
            state.Execute(new(sequence), BatchEncoding.Null, View.Initial, new(1), new())
        );

        Assert.Equal(new(1), state.LastExecuted);
    }
}
