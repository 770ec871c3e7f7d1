using OrleansPbft.Node;
using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Short runs with epochs. Each run checks every property by itself, so a test only says what must have happened in it.
/// </summary>
/// <remarks>If a change of the product makes a run miss one of its cases, choose another seed.</remarks>
public sealed class EpochRunTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Category", "Long")]
    public void Four_members_grow_to_seven_and_shrink_to_four()
    {
        EpochChange[] changes =
        [
            .. Enumerable.Repeat(EpochChange.AddMember, 3),
            .. Enumerable.Repeat(EpochChange.RemoveMember, 3),
        ];

        var report = Run(
            new(Seed: 1, changes) { HasThief = true },
            EpochWitness.StatesFetched,
            EpochWitness.RetiredKeysErased,
            EpochWitness.CallsAnsweredByLaterEpoch,
            EpochWitness.SilosReady,
            EpochWitness.SilosSafeToStop,
            EpochWitness.MacsOfPeersVerified,
            EpochWitness.MacsOfRepliesVerified
        );

        Assert.Equal(6, report[EpochWitness.EpochsEnded]);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_member_that_loses_its_journal_or_its_disk_votes_again_with_a_new_key() =>
        Run(
            new(Seed: 1, [EpochChange.LoseJournal, EpochChange.LoseDisk, EpochChange.RenewKey]),
            EpochWitness.JournalsLost,
            EpochWitness.DisksLost,
            EpochWitness.RetiredKeysErased
        );

    [Fact]
    [Trait("Category", "Long")]
    public void A_member_keeps_a_last_state_that_it_has_not_saved() =>
        Run(EpochPlan.Draw(1), EpochWitness.UnsavedStatesHandedOver);

    [Fact]
    public void Views_change_at_the_end_of_an_epoch_and_at_the_start_of_the_next() =>
        Run(
            new(Seed: 1, [EpochChange.RenewKey, EpochChange.RenewKey]) { Faults = [BoundaryFault.LoseProposal] },
            EpochWitness.ViewChangesAtEnd,
            EpochWitness.ViewChangesAtStart
        );

    [Fact]
    [Trait("Category", "Long")]
    public void Members_may_fail_while_the_last_batch_commits() =>
        Run(
            new(Seed: 1, [.. Enumerable.Repeat(EpochChange.RenewKey, 4)])
            {
                Faults = [BoundaryFault.CrashPrimary, BoundaryFault.CutOffPrimary, BoundaryFault.CrashAll],
            },
            EpochWitness.CallsAcknowledged,
            EpochWitness.RetiredKeysErased
        );

    [Fact]
    [Trait("Category", "Long")]
    public void Stolen_keys_deceive_nobody_who_is_two_epochs_behind() =>
        Run(
            new(
                Seed: 1,
                [EpochChange.ReplaceMember, EpochChange.RenewKey, EpochChange.RenewKey, EpochChange.RaiseOption]
            )
            {
                Faults = [BoundaryFault.CutOffBackup, BoundaryFault.None],
                HasThief = true,
            },
            EpochWitness.ReplicasTwoEpochsBehind,
            EpochWitness.ClientsTwoEpochsBehind,
            EpochWitness.ReadsTwoEpochsBehind,
            EpochWitness.StaleReadsAtEndedReplica,
            EpochWitness.FalseCertificates,
            EpochWitness.FalseCheckpoints,
            EpochWitness.FalseReplies
        );

    [Fact]
    [Trait("Category", "Long")]
    public void The_ledger_only_grows_through_crashes_pruning_and_new_members() =>
        Run(
            new(Seed: 3, [EpochChange.ReplaceMember, EpochChange.LoseDisk, EpochChange.ReplaceMember])
            {
                Faults = [BoundaryFault.CrashAll, BoundaryFault.CrashPrimary],
                HasThief = true,
                HasLedger = true,
            },
            EpochWitness.StatesFetched,
            EpochWitness.CallsFoundInLedger,
            EpochWitness.BodiesErased,
            EpochWitness.ReceiptsWithBody,
            EpochWitness.ReceiptsWithoutBody,
            EpochWitness.ReceiptsOfEarlierEpoch,
            EpochWitness.ReceiptsAfterPruning,
            EpochWitness.FirstEpochSignedByNewMember,
            EpochWitness.FalseReceipts
        );

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(
        FaultMode.Lie,
        EpochWitness.ActedLie,
        EpochWitness.FaultsAtEnd,
        Traits = ["Category", "Nightly", "Category", "Sweep"]
    )]
    [InlineData(FaultMode.Equivocate, EpochWitness.ActedEquivocate, EpochWitness.ViewChangesAtStart)]
    [InlineData(
        FaultMode.Forge,
        EpochWitness.ActedForge,
        EpochWitness.FaultsAtEnd,
        Traits = ["Category", "Nightly", "Category", "Sweep"]
    )]
    internal void Byzantine_members_do_no_harm_on_either_side_of_a_boundary(
        FaultMode mode,
        EpochWitness acted,
        EpochWitness effect
    ) =>
        Run(
            new(Seed: 2, [EpochChange.RaiseOption, EpochChange.RenewKey, EpochChange.RaiseOption, EpochChange.LoseDisk])
            {
                Byzantine = [mode],
                CheckpointInterval = 16, // so that an epoch stays at its start for a while
            },
            acted,
            effect,
            EpochWitness.FaultsAtStart,
            EpochWitness.MacsOfPeersVerified
        );

    /// <summary>
    /// The four members crash at consecutive disk writes of a handover. The nightly sweep crashes every member at every
    /// write.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void A_handover_survives_a_crash_at_each_write()
    {
        var outcomes = Enum.GetValues<CrashOutcome>();
        var crashes = EpochSweepTests.CrashUntilHandoverEnds(run =>
            new(Seed: 1, [EpochChange.RenewKey])
            {
                Crash = (member, random) => new((4 * run) + member, random.Pick(outcomes)),
            }
        );

        Assert.InRange(crashes, 25, 100);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void The_same_seed_gives_the_same_run()
    {
        var plan = EpochPlan.Draw(5) with { Changes = [EpochChange.ReplaceMember], Byzantine = EpochPlan.AllModes };

        Assert.Equal(EpochRun.Execute(plan).ToString(), EpochRun.Execute(plan).ToString());
    }

    /// <summary>
    /// Runs a plan, and returns its report. Any change of the protocol's timing changes what a seed reaches, so the next
    /// seeds run too until all expected cases have occurred. Every run must keep all properties.
    /// </summary>
    private EpochReport Run(EpochPlan plan, params EpochWitness[] expected)
    {
        const int MaxSeeds = 8;
        List<EpochReport> reports = [];
        var missing = expected.ToHashSet();
        do
        {
            var report = EpochRun.Execute(plan);
            output.WriteLine(report.ToString());
            missing.IntersectWith(report.Missing);
            reports.Add(report);
            plan = plan with { Seed = plan.Seed + 1 };
        } while (missing.Count > 0 && reports.Count < MaxSeeds);

        Assert.Empty(missing);
        return reports[0];
    }
}
