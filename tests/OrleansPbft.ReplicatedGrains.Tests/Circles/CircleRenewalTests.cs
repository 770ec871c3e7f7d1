using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Circles;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class CircleRenewalTests
{
    [Private]
    public interface IMeter : IReplicatedGrain, IGrainWithStringKey
    {
        Task Add(int megabytes);

        [ReadOnly]
        Task<long> Read();
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_renewal_replaces_a_party_and_keys_and_the_former_party_learns_nothing_later()
    {
        using var circle = new TestCircle();
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");
        await circle.RunAsync(Task.WhenAll(agreement.WithCallId("first").Charge(1), agreement.Store(0, 400, 1000)));
        var oldNames = await NamesAsync(circle.Alpha);
        using var newKeys = CircleKeys.Create();
        var all = circle.Participants("alpha", "gamma");
        all[0] = all[0] with { Card = newKeys.Card };
        var next = circle.Charter.Renew(circle.KeysOf("alpha"), all, TestCircle.Program, newKeys: newKeys);

        circle.Alpha.Accept(next, newKeys);
        var gamma = circle.Start("gamma", charter: next);
        Assert.Equal(3, await circle.RunAsync(circle.Beta.Client.GetGrain<IAgreement>("a").Charge(2)));
        Assert.Equal(HostState.Renewing, gamma.Status.State); // beta has not approved yet
        var held = agreement.Charge(4);
        while (await circle.Alpha.StepAsync(Cancelled)) { }
        circle.Beta.Accept(next);
        circle.Guest.Accept(next);

        Assert.Equal(7, await circle.RunAsync(held));
        Assert.Equal(1, await circle.RunAsync(agreement.WithCallId("first").Charge(1)));
        Assert.Equal(15, await circle.RunAsync(gamma.Client.GetGrain<IAgreement>("a").Charge(8)));
        Assert.Equal(15, await circle.RunAsync(circle.Guest.Client.GetGrain<IAgreement>("a").Total()));
        Assert.Equal(HostState.Stopped, circle.Beta.Status.State);
        Assert.Contains("has left the circle", circle.Beta.Status.Problem);
        Assert.Empty(oldNames.Intersect(await NamesAsync(gamma)));
        var cell = (await gamma.Channel.ReadRowsAsync("", Cancelled)).Cells[0];
        Assert.Throws<InvalidDataException>(() => circle.Charter.Open(circle.KeysOf("beta"))!.Cipher!.Open(cell));
        var restored = circle.Start("alpha", CircleCopy.InMemory(), next, keys: newKeys);
        Assert.Equal(400_000, await circle.RunAsync(restored.Client.GetGrain<IAgreement>("a").CountBytes()));

        static async Task<IEnumerable<string>> NamesAsync(CircleEngine host) =>
            (await host.Channel.ReadRowsAsync("", Cancelled)).Cells.Select(static cell => cell.Name);
    }

    [Fact]
    public async Task Calls_go_on_until_a_renewal_that_removes_no_keys_and_run_after_it_if_it_displaces_them()
    {
        using var circle = new TestCircle();
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");
        var all = circle.Participants("alpha", "beta", "gamma");
        var next = circle.Charter.Renew(circle.KeysOf("alpha"), all, TestCircle.Program);
        circle.Alpha.Accept(next);
        circle.Start("gamma", charter: next);
        Assert.Equal(2, await circle.RunAsync(agreement.Charge(2)));

        var displaced = agreement.Charge(4);
        while (await circle.Alpha.StepAsync(Cancelled)) { }
        Assert.Equal(1, circle.Alpha.Status.Queue!.Waiting);
        circle.Beta.Accept(next);

        Assert.Equal(6, await circle.RunAsync(displaced));
        Assert.Equal(next.Fingerprint, circle.Alpha.Status.Queue!.Fingerprint);
    }

    [Theory]
    [InlineData("alpha", "beta")]
    [InlineData("alpha")]
    public async Task A_host_seals_nothing_for_keys_that_its_next_charter_removes(params string[] parties)
    {
        using var circle = new TestCircle();
        using var newKeys = CircleKeys.Create();
        var link = new CircleLink(circle.Cluster);
        var host = circle.Start("alpha", link: link);
        var all = Array.ConvertAll(circle.Participants(parties), one =>
            one.Name == "beta" ? one with { Card = newKeys.Card } : one
        );
        var next = circle.Charter.Renew(circle.KeysOf("alpha"), all, TestCircle.Program);
        host.Accept(next);
        await circle.SettleAsync();
        Assert.Contains("the old keys of beta could read them", host.Status.Problem);

        // The last approval begins the renewal, and this host's view does not show it.
        circle.Beta.Accept(next, newKeys);
        while (await circle.Beta.StepAsync(Cancelled)) { }
        Assert.Equal((true, false), (IsRenewing(circle.Beta), IsRenewing(host)));
        var call = host.Client.GetGrain<IAgreement>("a").Charge(1);
        await host.StepAsync(Cancelled);

        Assert.Equal(0, link.Submissions);
        Assert.Equal(1, await circle.RunAsync(call));
        Assert.Equal((1, null), (link.Submissions, host.Status.Problem));

        static bool IsRenewing(CircleEngine engine) => engine.Channel.View!.State.Next is not null;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_guest_seals_nothing_under_a_charter_that_was_replaced_before_its_call(bool isBusy)
    {
        using var circle = new TestCircle();
        var link = new CircleLink(circle.Cluster);
        var guest = new CircleGuest(link, circle.Charter, circle.KeysOf("regulator"), circle.Time);
        await circle.SettleAsync();
        var first = guest.Client.GetGrain<IAgreement>("a").Total();
        await (isBusy ? guest.StepAsync(Cancelled) : StepAsync(first).InTime());
        await RemoveBetaAsync(circle);

        // The loop that sends does not wait for the one that watches.
        _ = guest.Client.GetGrain<IAgreement>("a").Total();
        await guest.Caller.SendAsync(Cancelled);
        await guest.StepAsync(Cancelled);

        Assert.Equal(1, link.Submissions);

        async Task StepAsync(Task call)
        {
            while (await Task.WhenAny(call, Task.Delay(1, Cancelled)) != call)
            {
                await circle.SettleAsync();
                await guest.StepAsync(Cancelled);
            }
        }
    }

    [Fact]
    public async Task Replicas_that_pretend_an_earlier_charter_get_no_call_under_it()
    {
        using var circle = new TestCircle();
        var link = new CircleLink(circle.Cluster);
        var host = circle.Start("alpha", link: link);
        await circle.SettleAsync();
        var guest = new CircleGuest(link, circle.Charter, circle.KeysOf("regulator"), circle.Time);
        guest.Accept(await RemoveBetaAsync(circle));
        link.AlterState = state => state with { Charter = circle.Charter.Header };
        await host.Channel.ReadViewAsync(Cancelled);

        _ = host.Client.GetGrain<IAgreement>("a").Charge(1);
        _ = guest.Client.GetGrain<IAgreement>("a").Total();
        await guest.StepAsync(Cancelled);
        await circle.SettleAsync();

        Assert.Equal((0, HostState.RolledBack), (link.Submissions, host.Status.State));
        Assert.Contains("back at an earlier charter", host.Status.Problem);
    }

    [Fact]
    public async Task After_a_rollback_to_an_earlier_charter_calls_wait_until_the_renewal_is_repeated()
    {
        using var circle = new TestCircle();
        var link = new CircleLink(circle.Cluster);
        var host = circle.Start("alpha", link: link);
        await circle.SettleAsync();
        var backup = circle.Cluster.Export();
        var next = await RemoveBetaAsync(circle);
        circle.Cluster.Import(backup);
        circle.Start("beta", CircleCopy.InMemory());
        await circle.SettleAsync();
        host.AcceptRollback();

        var call = host.Client.GetGrain<IAgreement>("a").Charge(1);
        await circle.SettleAsync();

        Assert.Equal((0, HostState.Running), (link.Submissions, host.Status.State));
        circle.Beta.Accept(next);
        Assert.Equal(1, await circle.RunAsync(call));
    }

    [Fact]
    public async Task A_guest_cannot_put_off_its_removal_by_keeping_an_agreed_outcome_waiting()
    {
        using var circle = new TestCircle();
        await circle.SettleAsync();
        var (channel, keys) = (circle.Guest.Channel, circle.KeysOf("regulator"));
        var next = circle.Charter.Renew(
            circle.KeysOf("alpha"),
            circle.Participants("alpha", "beta")[..2],
            TestCircle.Program
        );
        await FloodAsync();
        Assert.NotNull(circle.Beta.Channel.View!.State.Agreed);

        circle.Alpha.Accept(next);
        circle.Beta.Accept(next);
        await FloodAsync();

        Assert.Equal(next.Fingerprint, circle.Beta.Status.Queue!.Fingerprint);

        async Task FloodAsync()
        {
            for (var round = 0; round < 8; round++)
            {
                for (var i = 0; i < CircleLimits.MaxWaitingPerKey; i++)
                    await channel.SubmitAsync(
                        channel.Sign(keys, circle.Charter.Header, new Submission(Guid.NewGuid(), 0, default)),
                        Cancelled
                    );
                await circle.Alpha.StepAsync(Cancelled);
                await circle.Beta.StepAsync(Cancelled);
            }
        }
    }

    [Fact]
    public async Task A_renewal_that_a_newcomer_stalls_can_be_withdrawn()
    {
        using var circle = new TestCircle();
        await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(1));
        var next = circle.Charter.Renew(
            circle.KeysOf("alpha"),
            circle.Participants("alpha", "beta", "gamma"),
            TestCircle.Program
        );
        circle.Alpha.Accept(next);
        circle.Beta.Accept(next);
        await circle.SettleAsync();
        var (channel, keys) = (circle.Guest.Channel, circle.KeysOf("gamma"));
        await channel.ApproveAsync(channel.Sign(keys, circle.Charter.Header, next.Header), Cancelled);
        await circle.SettleAsync();
        Assert.Equal(
            ["gamma"],
            circle.Alpha.Status.Queue!.Parties.Where(static one => one.IsSilent).Select(static one => one.Name)
        );

        circle.Start("beta");

        Assert.Equal(3, await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(2)));
    }

    [Fact]
    public async Task New_code_needs_the_upgrade_s_check_and_then_migrates_and_fills_its_index()
    {
        using var circle = new TestCircle([typeof(Meter)]);
        await circle.RunAsync(
            Task.WhenAll(Enumerable.Range(0, 300).Select(i => circle.Alpha.Client.GetGrain<IMeter>($"{i}").Add(i)))
        );
        var (keys, all) = (circle.KeysOf("alpha"), circle.Participants("alpha", "beta"));

        var host = circle.Start("alpha", program: "second", grains: [typeof(FineMeter)]);
        await circle.SettleAsync();
        Assert.Contains("but this host runs second", host.Status.Problem);
        Assert.Equal(HostState.WrongBuild, host.Status.State);
        host.Accept(circle.Charter.Renew(keys, all, "second"));
        await circle.SettleAsync();
        Assert.Contains("field:Meter.0", host.Status.Problem);
        Assert.Equal(HostState.Stopped, host.Status.State);
        var next = circle.Charter.Renew(keys, all, "second", removals: ["field:Meter.0", "hide-past:field:Meter.0"]);
        host.Accept(next);
        circle.Start("beta", charter: next, program: "second", grains: [typeof(FineMeter)]);
        await circle.SettleAsync();

        var found = await circle.RunAsync(
            host.Client.FindKeysAsync(
                new IndexName<IMeter>("Use"),
                ValueRange.Of(299_000L),
                cancellationToken: Cancelled
            )
        );
        Assert.Equal(["299"], found.Keys);
        Assert.Equal(7000, await circle.RunAsync(circle.Beta.Client.GetGrain<IMeter>("7").Read()));
    }

    private static async Task<Charter> RemoveBetaAsync(TestCircle circle)
    {
        var next = circle.Charter.Renew(circle.KeysOf("alpha"), circle.Participants("alpha"), TestCircle.Program);
        circle.Alpha.Accept(next);
        circle.Beta.Accept(next);
        await circle.SettleAsync();
        Assert.Equal(next.Fingerprint, circle.Alpha.Status.Queue!.Fingerprint);
        return next;
    }

    public sealed class Meter : ReplicatedGrain, IMeter
    {
        [Id(0)]
        private int _megabytes;

        public Task Add(int megabytes) => Task.FromResult(_megabytes += megabytes);

        public Task<long> Read() => Task.FromResult((long)_megabytes);
    }

    [Retired(0), AllowRead(GrainData.Keys | GrainData.State)]
    public sealed class FineMeter([FromKeyedServices("notes")] IReplicatedList<string> notes) : ReplicatedGrain, IMeter
    {
        [Id(1)]
        private long _kilobytes;

        [Indexed]
        public long Use => _kilobytes;

        public Task Add(int megabytes) => Task.FromResult(_kilobytes += 1000L * megabytes);

        public Task<long> Read() => Task.FromResult(_kilobytes);

        /// <summary>Its notes make the outcomes of the scan larger than one part.</summary>
        [Migration(1)]
        private void Refine([FromField(0)] int megabytes)
        {
            _kilobytes = 1000L * megabytes;
            notes.Add(new('x', 2000));
        }
    }
}
