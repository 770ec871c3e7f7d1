using System.Collections.Immutable;

namespace OrleansPbft.Core.Tests;

/// <summary>What a recovering replica concludes from what its peers say, true or not.</summary>
public sealed class IncarnationReportsTests
{
    /// <summary>q - 1 vouchers that know each other are a quorum together with the recovering replica.</summary>
    [Theory]
    [InlineData(1, 0)]
    [InlineData(4, 2)]
    [InlineData(5, 3)]
    [InlineData(6, 3)]
    [InlineData(7, 4)]
    public void Q_minus_1_vouchers_are_enough_and_one_less_is_not(int replicas, int needed)
    {
        var reports = new IncarnationReports(new(replicas), new(0));
        for (var i = 1; i <= needed; i++)
        {
            Assert.False(reports.IsOriginal(All(replicas)));
            reports.Note(Vouching(i, All(replicas)));
            if (i < needed)
                reports.Note(Vouching(i, All(replicas))); // repeated: does not count twice
        }

        Assert.True(reports.IsOriginal(All(replicas)));
    }

    [Fact]
    public void A_peer_counts_only_while_it_vouches()
    {
        var reports = new IncarnationReports(new(4), new(0));
        reports.Note(Vouching(1, All(4)));
        reports.Note(Answer(2));
        Assert.False(reports.IsOriginal(All(4)));

        reports.Note(Answer(1));
        reports.Note(Vouching(3, All(4)));
        Assert.False(reports.IsOriginal(All(4)));
        reports.Note(Vouching(1, All(4)) with { Incarnations = [] }); // an older version does not say whom it knows
        Assert.False(reports.IsOriginal(All(4)));

        reports.Note(Vouching(1, All(4)));
        Assert.True(reports.IsOriginal(All(4)));
    }

    /// <summary>
    /// If too few replicas know a voucher, it could lose its disk, forget for whom it vouched, and vouch again.
    /// </summary>
    [Fact]
    public void A_voucher_counts_only_if_q_minus_1_others_know_it()
    {
        var reports = new IncarnationReports(new(4), new(0));
        reports.Note(Learning(1, All(4)));
        reports.Note(Learning(2, All(4).SetItem(1, 0)));
        Assert.False(reports.IsOriginal(All(4))); // 1 is known to 0 only

        reports.Note(Learning(2, All(4).SetItem(1, 55)));
        Assert.False(reports.IsOriginal(All(4))); // and 2 knows another incarnation of it

        reports.Note(Vouching(1, All(4)));
        Assert.True(reports.IsOriginal(All(4))); // now 1 takes part, so others knew it
        reports.Note(Learning(1, All(4)));
        Assert.False(reports.IsOriginal(All(4)));
        reports.Note(Learning(3, All(4)));
        Assert.True(reports.IsOriginal(All(4)));
        Assert.False(reports.IsOriginal(All(4).SetItem(1, 0).SetItem(3, 0))); // what it knows itself counts too

        static Status Learning(int sender, ImmutableArray<long> incarnations) =>
            Vouching(sender, incarnations) with
            {
                Incarnation = incarnations[sender],
            };
    }

    /// <summary>A recovering replica may vouch, but it no longer knows how far it had come.</summary>
    [Fact]
    public void Another_recovering_replica_can_vouch_but_does_not_report_its_progress()
    {
        var reports = new IncarnationReports(new(4), new(0));
        reports.Note(Vouching(1, All(4)) with { HighestPrepared = new(9), Incarnation = 101 });
        reports.Note(Answer(2, prepared: 9));
        reports.Note(Vouching(3, All(4)) with { HighestPrepared = new(9) });

        Assert.True(reports.IsOriginal(All(4)));
        Assert.Null(reports.HighestExecuted);
        reports.Note(Answer(1, prepared: 4)); // it takes part by now
        Assert.Equal(new(9), reports.HighestExecuted);
    }

    [Theory]
    [InlineData("10 12", null)] // two are not q
    [InlineData("10 12 12", 12L)]
    [InlineData("12 10 12", 12L)]
    [InlineData("10 12 13", null)] // only one says 13
    [InlineData("0 0 0", 0L)]
    // One of three others lies, and the recovering replica is faulty too: more than f = 1.
    [InlineData("7 7 1000000000000", null)]
    public void The_bound_needs_q_peers_and_f_plus_1_that_support_it(string prepared, long? expected)
    {
        var reports = new IncarnationReports(new(4), new(0));
        var i = 1;
        foreach (var p in prepared.Split(' '))
            reports.Note(Answer(i++, long.Parse(p, System.Globalization.CultureInfo.InvariantCulture)));

        Assert.Equal(expected is { } n ? new SequenceNumber(n) : null, reports.HighestExecuted);
    }

    /// <summary>
    /// One of six others lies. f = 2, and the recovering replica is the other faulty one. The Byzantine replica neither
    /// raises the bound nor lowers it below what the correct ones say.
    /// </summary>
    [Theory]
    [InlineData(long.MaxValue / 2)]
    [InlineData(0)]
    public void A_Byzantine_replica_cannot_move_the_bound(long lie)
    {
        var reports = new IncarnationReports(new(7), new(0));
        reports.Note(Answer(1, lie, view: lie));
        for (var i = 2; i <= 6; i++)
            reports.Note(Answer(i, prepared: 40, view: 3));

        Assert.Equal(
            (new SequenceNumber(40), new View(3)),
            (reports.HighestExecuted!.Value, reports.HighestView!.Value)
        );
    }

    /// <summary>
    /// A peer that has come further since is no reason to wait longer. But it supports what another peer said first.
    /// </summary>
    [Fact]
    public void The_bound_comes_from_the_first_reports_and_later_ones_can_support_it()
    {
        var reports = new IncarnationReports(new(4), new(0));
        reports.Note(Answer(1, prepared: 5, view: 1));
        reports.Note(Answer(2, prepared: 6, view: 1));
        reports.Note(Answer(3, prepared: 20, view: 4));
        Assert.Null(reports.HighestExecuted);

        reports.Note(Answer(1, prepared: 30, view: 6));
        reports.Note(Answer(1, prepared: 2, view: 0)); // late, or a lie: it stays at 30

        Assert.Equal(
            (new SequenceNumber(20), new View(1)),
            (reports.HighestExecuted!.Value, reports.HighestView!.Value)
        );
    }

    /// <summary>
    /// The theorem behind it: whatever Byzantine replicas say, and whichever replicas are silent, no bound is below
    /// what a quorum with the lost incarnation in it ever executed, and none is above what a correct replica has
    /// reached. Once all correct peers were heard and agree, there is a bound.
    /// </summary>
    [Fact]
    public void The_bound_is_never_too_low_or_above_what_correct_replicas_reached()
    {
        var random = new Random(20260);
        var bounds = 0;
        for (var run = 0; run < 5000; run++)
        {
            var cluster = new ClusterSize(new[] { 4, 5, 6, 7, 8, 9, 10, 13 }[run % 8]);
            var (n, f, q) = (cluster.Replicas, cluster.MaxFaulty, cluster.Quorum);
            var byzantine = random.Next(f); // the recovering replica is the f-th faulty one
            var executed = random.Next(1, 100);
            int[] others = [.. Enumerable.Range(1, n - 1)];
            random.Shuffle(others);
            var correct = others[byzantine..];

            // q replicas executed it together: the Byzantine replicas, the recovering replica, and correct ones for the
            // rest.
            var first = correct
                .Select(
                    (_, i) => i < q - 1 - byzantine ? random.Next(executed, executed + 9) : random.Next(0, executed + 9)
                )
                .ToArray();
            var reports = new IncarnationReports(cluster, new(0));
            foreach (var faulty in others[..byzantine])
                reports.Note(Answer(faulty, random.Next(3) == 0 ? 0 : random.NextInt64(1L << 40)));
            var order = Enumerable.Range(0, correct.Length).ToArray();
            random.Shuffle(order);
            foreach (var i in order)
            {
                reports.Note(Answer(correct[i], first[i]));
                Check();
            }

            foreach (var i in order)
                reports.Note(Answer(correct[i], first.Max()));
            Check();
            Assert.NotNull(reports.HighestExecuted);

            void Check()
            {
                if (reports.HighestExecuted is not { } bound)
                    return;
                bounds++;
                Assert.True(bound.Value >= executed, $"run {run}: {bound} and {executed} was executed");
                Assert.True(
                    bound.Value <= first.Max(),
                    $"run {run}: {bound}, and no correct replica is beyond {first.Max()}"
                );
            }
        }

        Assert.True(bounds > 5000);
    }

    /// <summary>
    /// q replicas gave up view 4, and the recovering replica may have left it. Byzantine and the fewest correct
    /// replicas that it takes were among them.
    /// </summary>
    [Fact]
    public void The_view_is_never_below_one_that_a_lost_incarnation_can_have_gone_to()
    {
        for (var n = 4; n <= ClusterSize.MaxReplicas; n++)
        {
            var cluster = new ClusterSize(n);
            // Those that were not needed, and the Byzantine replicas.
            var unaware = n - cluster.Quorum + (cluster.MaxFaulty - 1);
            var reports = new IncarnationReports(cluster, new(0));
            for (var i = 1; i < n; i++)
            {
                reports.Note(Answer(i, view: 4) with { ViewsGivenUp = i <= unaware ? 0 : 1 });
                Assert.True(
                    reports.HighestView is null or { Number: 5 },
                    $"n = {n}: {reports.HighestView} after {i} answers"
                );
            }

            Assert.NotNull(reports.HighestView);
        }
    }

    /// <summary>The incarnations of all replicas.</summary>
    private static ImmutableArray<long> All(int replicas) =>
        [.. Enumerable.Range(100, replicas).Select(static incarnation => (long)incarnation)];

    private static Status Vouching(int sender, ImmutableArray<long> incarnations) =>
        Answer(sender) with
        {
            Vouches = true,
            Incarnations = incarnations,
        };

    private static Status Answer(int sender, long prepared = 0, long view = 0) =>
        new(new(view), true, SequenceNumber.Zero, SequenceNumber.Zero, new(sender))
        {
            HighestPrepared = new(prepared),
            Echo = 1,
        };
}
