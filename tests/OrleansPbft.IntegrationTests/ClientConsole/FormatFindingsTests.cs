using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Commands;
using static OrleansPbft.ClientConsole.Tests.StatusDocuments;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class FormatFindingsTests
{
    private const string Command = "'pbft members propose --option FormatVersion=2'";

    [Theory]
    [InlineData(null, null)]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    public void A_cluster_with_the_newest_version_of_its_builds_gets_no_warning(int? version, int? newest) =>
        Assert.Empty(Doctor.Examine(Cluster(id => Silo(id, version, newest))));

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void Once_all_silos_have_a_newer_version_the_warning_gives_the_command_for_the_next_one(int newest)
    {
        var result = DoctorCommand.Describe(Cluster(id => Silo(id, 1, newest)));

        Assert.Equal(ExitCode.Degraded, result.ExitCode);
        Assert.StartsWith(
            "warning (format-version): The cluster has FormatVersion 1,",
            result.Text,
            StringComparison.Ordinal
        );
        Assert.Matches($"All silos have the new version. Make a backup.*{Command}", result.Text);
    }

    [Fact]
    public void Silos_with_an_older_build_are_named_also_if_that_reports_no_version()
    {
        var status = Cluster(static id =>
            id < 2 ? Silo(id, 1, 2)
            : id == 2 ? Silo(id, 1, 1)
            : Silo(id, null, null)
        );

        Assert.Matches(
            $"only when all silos have it. Install the new release at replicas 2, 3, one silo at a time. Then .*{Command}",
            RemedyOf(status)
        );
    }

    [Theory]
    [InlineData(FederationStatus.Unreachable)]
    [InlineData(ReplicaStatusDocument.Silent)]
    public void Nothing_is_claimed_about_the_build_of_a_silo_that_does_not_answer(string state)
    {
        var status = Cluster(id => id < 3 ? Silo(id, 1, 2) : ReplicaStatusDocument.Without(id, state));

        Assert.Contains("have it. Check the release of replica 3,", RemedyOf(status), StringComparison.Ordinal);
    }

    [Fact]
    public void One_silo_of_a_federation_does_not_speak_for_the_others() =>
        Assert.Contains(
            "have it. Check the release of replicas 0, 2, 3,",
            RemedyOf(Status(Silo(1, 1, 2))),
            StringComparison.Ordinal
        );

    [Fact]
    public void A_replica_that_has_not_entered_the_new_epoch_causes_no_warning()
    {
        var status = Cluster(static id => id == 0 ? Silo(id, 1, 2) : Silo(id, 2, 2) with { Epoch = 1 });

        Assert.Empty(FormatFindings.Of(status with { Epoch = 1 }));
    }

    [Fact]
    public void A_local_cluster_is_told_to_remove_its_setting() =>
        Assert.StartsWith(
            "Remove the setting Pbft:FormatVersion,",
            RemedyOf(Cluster(static id => Silo(id, 1, 2) with { Member = null })),
            StringComparison.Ordinal
        );

    private static string RemedyOf(StatusDocument status) =>
        Assert.Single(Doctor.Examine(status), static finding => finding.Code == "format-version").Remedy;

    private static StatusDocument Cluster(Func<int, ReplicaStatusDocument> replica) =>
        Status([.. Enumerable.Range(0, 4).Select(replica)]);

    private static ReplicaStatusDocument Silo(int id, int? version, int? newest) =>
        Replica(id, 5, "aa") with
        {
            Member = $"replica-{id}",
            FormatVersion = version,
            NewestFormatVersion = newest,
            Health = new(IsReady: true, Detail: "", FaultTolerance: 1, IsSafeToStop: true, MaxClockSkewSeconds: 30),
        };
}
