using OrleansPbft.Circles;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Restarts, restores and rollbacks.</summary>
public sealed class CircleCopyTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("circle").FullName;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_host_names_the_package_that_its_cluster_lacks()
    {
        using var circle = new TestCircle();
        var host = circle.Start("alpha", link: new Testing.ReplicatedGrainTester(typeof(ClearingHouse)));

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => host.StepAsync(Cancelled));

        Assert.Contains("OrleansPbft.Circles.Grains", refusal.Message);
    }

    [Fact]
    public async Task A_host_reports_a_restore_only_if_its_circle_has_settled_something()
    {
        using var circle = new TestCircle();
        HashSet<HostState> states = [];
        var link = new CircleLink(circle.Cluster)
        {
            BeforeRows = () => Task.FromResult(states.Add(circle.Alpha.Status.State)),
        };

        await circle.RunAsync(circle.Start("alpha", link: link).Client.GetGrain<IAgreement>("a").Charge(1));
        Assert.Equal([HostState.Starting], states);

        circle.Start("alpha", CircleCopy.InMemory(), link: link);
        await circle.SettleAsync();
        Assert.Contains(HostState.Restoring, states);
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_host_restarts_from_its_disk_and_takes_only_the_rest_from_the_cluster()
    {
        using var circle = new TestCircle();
        var copy = CircleCopy.Open(_folder);
        await circle.RunAsync(AgreementAt(circle.Start("alpha", copy)).Charge(1));
        circle.Alpha.Dispose();
        await circle.RunAsync(AgreementAt(circle.Start("alpha")).Charge(2));
        Assert.Contains("Another host uses", Assert.Throws<IOException>(() => CircleCopy.Open(_folder)).Message);
        copy.Dispose();

        var link = new CircleLink(circle.Cluster);
        var host = circle.Start("alpha", CircleCopy.Open(_folder), link: link);

        Assert.Equal(3, await circle.RunAsync(AgreementAt(host).Total()));
        Assert.Equal([nameof(ICircle.ReadLog), nameof(ICircle.ReadView)], link.Reads.Distinct().Order());
        using var other = new TestCircle();
        using var foreign = CircleCopy.InMemory();
        other.Start("alpha", foreign);
        Assert.Throws<InvalidDataException>(() => circle.Start("beta", foreign));
    }

    [Fact]
    public async Task A_party_restores_all_rows_while_the_others_go_on()
    {
        using var circle = new TestCircle(parties: ["alpha", "beta", "gamma"], needed: 2);
        circle.Hosts.Remove("gamma");
        await circle.RunAsync(AgreementAt(circle.Alpha).Store(0, 500, 500));
        var link = new CircleLink(circle.Cluster);
        var gamma = circle.Start("gamma", CircleCopy.Open(_folder), link: link);
        circle.Hosts.Remove("gamma");
        var pages = 0;
        link.BeforeRows = () => circle.RunAsync(AgreementAt(circle.Beta).Store(100 * pages++, 100, 100));

        while (await gamma.StepAsync(Cancelled)) { }

        circle.Hosts.Clear();
        circle.Hosts["gamma"] = gamma;
        Assert.InRange(pages, 3, 5);
        Assert.Equal((500 * 500) - (pages * 100 * 400), await circle.RunAsync(AgreementAt(gamma).CountBytes()));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_host_that_is_behind_the_log_reads_all_rows_again()
    {
        using var circle = new TestCircle(parties: ["alpha", "beta", "gamma"], needed: 2);
        var link = new CircleLink(circle.Cluster);
        var gamma = circle.Start("gamma", CircleCopy.Open(_folder), link: link);
        await circle.RunAsync(AgreementAt(circle.Alpha).Store(100, 1, 7));
        circle.Hosts.Remove("gamma");
        await circle.RunAsync(AgreementAt(circle.Alpha).Forget());
        for (var i = 0; i < 20; i++)
            await circle.RunAsync(AgreementAt(circle.Alpha).Store(5 * i, 5, 100_000));
        link.Reads.Clear();

        circle.Hosts["gamma"] = gamma;

        Assert.Equal(10_000_000, await circle.RunAsync(AgreementAt(gamma).CountBytes()));
        Assert.Contains(nameof(ICircle.ReadRows), link.Reads);
        Assert.InRange(gamma.Channel.View!.State.LogBytes, 1, CircleLimits.MaxLogBytes);
    }

    [Theory]
    [InlineData("dropped", "lacks rows")]
    [InlineData("old", "has old ones")]
    [InlineData("swapped", "that its parties have not written")]
    public async Task A_restore_refuses_rows_that_were_changed_in_the_cluster(string change, string problem)
    {
        using var circle = new TestCircle();
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(1));
        var old = (await circle.Alpha.Channel.ReadRowsAsync("", Cancelled)).Cells.ToDictionary(static cell =>
            cell.Name
        );
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(2));
        var link = new CircleLink(circle.Cluster)
        {
            AlterRows = cells =>
                change switch
                {
                    "dropped" => cells[1..],
                    "old" => [.. cells.Select(cell => old.GetValueOrDefault(cell.Name, cell))],
                    _ =>
                    [
                        cells[0] with
                        {
                            Data = cells[1].Data,
                        },
                        cells[1] with
                        {
                            Data = cells[0].Data,
                        },
                        .. cells[2..],
                    ],
                },
        };

        var host = circle.Start("beta", CircleCopy.InMemory(), link: link);

        Assert.Contains(
            problem,
            (await Assert.ThrowsAsync<PbftRefusedException>(() => circle.RunAsync(AgreementAt(host).Total()))).Message
        );
        link.AlterRows = null;
        Assert.Equal(3, await circle.RunAsync(AgreementAt(host).Total()));
    }

    [Fact]
    public async Task Replicas_that_pretend_to_be_far_ahead_cannot_pass_off_old_rows()
    {
        using var circle = new TestCircle();
        var link = new CircleLink(circle.Cluster);
        await circle.RunAsync(AgreementAt(circle.Start("alpha", link: link)).Charge(1));
        var backup = circle.Cluster.Export();
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(2));

        circle.Cluster.Import(backup);
        link.AlterState = static state => state with { First = 9000, Head = state.Head with { Number = 9000 } };

        var refusal = await Assert.ThrowsAsync<PbftRefusedException>(() =>
            circle.RunAsync(AgreementAt(circle.Alpha).Total())
        );
        Assert.Contains("has older rows than this host has seen", refusal.Message);
    }

    [Fact]
    public async Task A_restart_is_no_consent_to_a_rollback_that_the_cluster_has_forgotten()
    {
        using var circle = new TestCircle();
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(1));
        var backup = circle.Cluster.Export();
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(2));
        circle.Cluster.Import(backup);
        await circle.SettleAsync();

        var link = new CircleLink(circle.Cluster)
        {
            AlterState = static state => state with { First = 9000, Head = state.Head with { Number = 9000 } },
        };
        await circle.Start("alpha", link: link).StepAsync(TestContext.Current.CancellationToken);

        Assert.Equal(HostState.RolledBack, circle.Alpha.Status.State);
    }

    [Fact]
    public async Task A_local_copy_that_was_changed_is_replaced()
    {
        using var circle = new TestCircle();
        var copy = CircleCopy.InMemory();
        await circle.RunAsync(AgreementAt(circle.Start("alpha", copy)).Charge(5));
        circle.Alpha.Dispose();
        copy.Write(new WriteBatch(0, [Row.Removal("Agreement/a"u8)]));

        Assert.Equal(5, await circle.RunAsync(AgreementAt(circle.Start("alpha")).Total()));
    }

    [Fact]
    public async Task A_host_goes_back_only_with_consent_and_keeps_what_was_lost()
    {
        using var circle = new TestCircle();
        circle.Start("alpha", CircleCopy.Open(_folder));
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(1));
        var backup = circle.Cluster.Export();
        await circle.RunAsync(AgreementAt(circle.Alpha).Charge(776));

        circle.Cluster.Import(backup);
        circle.Start("beta"); // it has saved none of the calls, but has marked them
        await circle.SettleAsync();

        Assert.All(circle.Hosts.Values, static host => Assert.Equal(HostState.RolledBack, host.Status.State));
        Assert.Equal(777, await circle.RunAsync(AgreementAt(circle.Alpha).Total()));
        await Assert.ThrowsAsync<PbftRefusedException>(() => circle.RunAsync(AgreementAt(circle.Beta).Total()));
        var kept = circle.Alpha.AcceptRollback()!;
        circle.Beta.AcceptRollback();
        Assert.Equal(3, await circle.RunAsync(AgreementAt(circle.Alpha).Charge(2)));

        // The cluster has as many entries as before, but other ones.
        var former = circle.Start("alpha", CircleCopy.Open(kept));
        await circle.SettleAsync();
        Assert.Equal(HostState.RolledBack, former.Status.State);
        Assert.Equal(777, await circle.RunAsync(AgreementAt(former).Total()));
    }

    private static IAgreement AgreementAt(CircleEngine host) => host.Client.GetGrain<IAgreement>("a");
}
