using OrleansPbft.Services;

namespace OrleansPbft.EndToEnd.Jepsen;

public sealed class GeneratorTests
{
    private const int RoundsInAnHour = 50; // a lower bound

    private static readonly FaultKind[] Kinds = Enum.GetValues<FaultKind>();

    [Fact]
    public void An_hour_has_every_kind_of_fault()
    {
        for (var seed = 0; seed < 100; seed++)
            Assert.Equal(Kinds, FaultsOf(HourOf(seed)).Select(static fault => fault.Kind).Distinct().Order());
    }

    [Fact]
    public void A_seed_gives_the_same_faults_again()
    {
        Assert.Equal(Describe(1), Describe(1));
        Assert.NotEqual(Describe(1), Describe(2));

        static string Describe(int seed) =>
            string.Join('\n', FaultsOf(HourOf(seed)).Select(static fault => $"{fault} {fault.Duration}"));
    }

    [Fact]
    public void At_most_one_member_of_an_epoch_lies_or_loses_its_disk()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            HashSet<int> faulty = [];
            foreach (var round in HourOf(seed))
            {
                if (round.Faults.SingleOrDefault(static candidate => candidate.Kind.CountsAsFaulty()) is not { } fault)
                    continue;
                if (!fault.Kind.ChangesMembers())
                    faulty.UnionWith(fault.Targets);
                Assert.InRange(faulty.Count, 0, 1);
                if (fault.Kind.EndsEpoch())
                    faulty.Clear();
                else if (fault.Kind == FaultKind.DamagedState && round.Liar is null)
                    faulty.Clear(); // the faulty member is repaired within the round
            }
        }
    }

    [Fact]
    public void No_member_loses_more_disks_than_it_may_replace_keys()
    {
        var losses = FaultsOf(new Generator(1, [FaultKind.LostDisk]).Rounds().Take(20))
            .CountBy(static fault => fault.Targets[0]);

        Assert.Equal(
            Enumerable.Repeat(RenewVotingKey.MaxPerDay, Federation.Replicas),
            losses.Select(static loss => loss.Value)
        );
    }

    private static IEnumerable<Round> HourOf(int seed) => new Generator(seed, Kinds).Rounds().Take(RoundsInAnHour);

    private static IEnumerable<Fault> FaultsOf(IEnumerable<Round> rounds) =>
        rounds.SelectMany(static round => round.Faults);
}
