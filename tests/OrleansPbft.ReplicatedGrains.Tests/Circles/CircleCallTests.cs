using System.Text;
using Harbour;
using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Calls of parties and guests, while all participants are correct.</summary>
public sealed class CircleCallTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_harbour_runs_in_two_hosts_as_it_does_in_public()
    {
        Type[] grains = [typeof(Office), typeof(Vessel), typeof(Berth), typeof(Tally), typeof(Harbour.Logbook)];
        using var circle = new TestCircle(grains);
        var tester = new ReplicatedGrainTester(grains);
        tester.SignInAs("host@alpha", "clerk");

        await ActAsync(tester);
        tester.RunScheduledWork();
        await circle.RunAsync(ActAsync(circle.Alpha.Client));
        await circle.SettleAsync();

        var expected = await DescribeAsync(tester);
        Assert.Contains("ada; 22.00", expected);
        Assert.Equal(expected, await circle.RunAsync(DescribeAsync(circle.Beta.Client)));
        Assert.DoesNotContain("Vessel", circle.Cluster.Export());

        static async Task ActAsync(IPbftClient client)
        {
            await client.GetGrain<IOffice>(Office.Name).SetRate("USD", 2);
            await client.GetGrain<IVessel>("ark").Register("host@alpha", "USD", 1100);
            await client.GetGrain<IVessel>("ark").Sell("ada");
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() => client.GetGrain<IVessel>("ark").Sell("bob"));
            await client.GetGrain<IVessel>("wreck").Register("bob", "USD", 1);
            await client.GetGrain<IVessel>("wreck").Scrap();
            await client.GetGrain<IBerth>("7").Let("ada", "bob", "ark");
            await client.GetGrain<IOffice>(Office.Name).StartClock();
            for (var i = 0; i < 2; i++)
                await client.GetGrain<ITally>("t").WithCallId("once").Count("x");
        }

        static async Task<string> DescribeAsync(IPbftClient client) =>
            string.Join(
                '\n',
                await client.GetGrain<IVessel>("ark").Describe(),
                await client.GetGrain<IOffice>(Office.Name).CountTicks(),
                string.Join(' ', (await client.ListKeysAsync<IVessel>(cancellationToken: Cancelled)).Keys),
                string.Join(
                    ' ',
                    (
                        await client.FindKeysAsync(IVessel.ByOwner, ValueRange.Of("ada"), cancellationToken: Cancelled)
                    ).Keys
                ),
                string.Join(
                    ' ',
                    (await client.GetHistoryAsync<IVessel>("ark", cancellationToken: Cancelled)).Entries.Select(
                        static entry => entry.Method
                    )
                ),
                await client.GetStateAsync<ITally>("t", Cancelled),
                await client.GetStateAsync<ITally>("t/call", Cancelled),
                await client.GetStateAsync<ITally>("t/item", Cancelled)
            );
    }

    [Fact]
    public async Task Waiting_calls_share_entries_and_hosts_vote_ahead_of_the_settled_ones()
    {
        using var circle = new TestCircle();
        await circle.SettleAsync();
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");
        var calls = Task.WhenAll(Enumerable.Range(0, 300).Select(_ => agreement.Charge(1)));

        while (await circle.Alpha.StepAsync(Cancelled)) { }
        var ahead = circle.Alpha.Status.Queue!;
        await circle.Beta.StepAsync(Cancelled);

        Assert.Equal((0, 3, 3), (ahead.Settled, ahead.Waiting, ahead.Parties[0].LastVoted));
        Assert.Equal(3, circle.Beta.Status.Queue!.Settled);
        Assert.Equal(Enumerable.Range(1, 300).Select(static total => (long)total), await circle.RunAsync(calls));
    }

    [Fact]
    public async Task Large_calls_rows_and_results_travel_in_parts_and_a_deletion_frees_the_rows()
    {
        using var circle = new TestCircle();
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");

        await circle.RunAsync(agreement.Store(0, 3, 200_000));
        var echoes = await circle.RunAsync(
            Task.WhenAll(agreement.Echo(new('x', 170_000)), agreement.Echo(new('y', 20_000)), agreement.Echo("z"))
        );

        Assert.Equal([100_000, 20_000, 1], echoes.Select(static text => text.Length));
        Assert.Equal(
            600_000,
            await circle.RunAsync(
                circle.Start("beta", CircleCopy.InMemory()).Client.GetGrain<IAgreement>("a").CountBytes()
            )
        );
        Assert.Contains(
            "limit for a private call",
            (await Assert.ThrowsAnyAsync<Exception>(() => agreement.Echo(new('x', 180_000)))).Message
        );
        var before = StoredBytes();
        await circle.RunAsync(agreement.Forget());
        Assert.InRange(before - StoredBytes(), 590_000, 700_000);

        long StoredBytes() =>
            circle
                .Cluster.Values.RangeBytes("")
                .Where(static row => row.Key.Contains("/odd/"))
                .Sum(static row => (long)row.Bytes.Length);
    }

    [Fact]
    public async Task A_bundle_runs_in_order_and_ends_where_its_entry_is_full()
    {
        using var circle = new TestCircle();
        ReadOnlyMemory<byte> echo = ExecutedGrains.CallOf<Agreement>("Echo", new string('x', 9000)).Encode();

        var answer = await circle.RunAsync(
            circle.Beta.Client.SubmitAsync([echo, "garbage"u8.ToArray(), echo, echo], Cancelled)
        );

        Assert.Equal(
            [ExecutionStatus.Done, ExecutionStatus.Rejected, ExecutionStatus.Done, ExecutionStatus.NotExecuted],
            answer.Results.Select(static result => result.Status)
        );
    }

    [Fact]
    public async Task Calls_and_reminders_have_the_time_of_their_submission()
    {
        using var circle = new TestCircle();
        var (agreement, start) = (circle.Alpha.Client.GetGrain<IAgreement>("a"), circle.Cluster.Time);
        await circle.RunAsync(agreement.Remind("due", TimeSpan.FromHours(1)));
        var time = agreement.GetTime();
        while (await circle.Alpha.StepAsync(Cancelled)) { }

        circle.Wait(TimeSpan.FromSeconds(5));
        Assert.Equal(start, await circle.RunAsync(time));
        Assert.Equal(0, await circle.RunAsync(agreement.Total()));
        circle.Wait(TimeSpan.FromHours(1));
        await circle.SettleAsync();
        Assert.Equal(1, await circle.RunAsync(agreement.Total()));
    }

    [Fact]
    public async Task A_party_calls_only_as_itself_and_its_users_and_gives_only_its_own_roles()
    {
        using var circle = new TestCircle();
        var (alpha, beta, ada) = (circle.Alpha.Client, circle.Beta.Client, new GrainUser("ada@alpha", ["billing"]));

        Assert.Equal("host@beta of beta", await circle.RunAsync(beta.GetGrain<IAgreement>("a").Describe()));
        Assert.Equal(
            "ada@alpha of alpha",
            await circle.RunAsync(new UserClient(alpha, ada).GetGrain<IAgreement>("a").Describe())
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            circle.RunAsync(new UserClient(beta, ada).GetGrain<IAgreement>("a").Charge(1))
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            circle.RunAsync(beta.RemoveRolesAsync(alpha.Id, Cancelled))
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            circle.RunAsync(beta.SetRolesAsync(beta.Id, "host@beta", ["regulator"], Cancelled))
        );
    }

    [Fact]
    public async Task A_guest_gets_only_the_results_of_the_methods_of_its_role()
    {
        using var circle = new TestCircle();
        await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(7));
        var (guest, agreement) = (circle.Guest.Client, circle.Guest.Client.GetGrain<IAgreement>("a"));

        Assert.Equal(7, await circle.RunAsync(agreement.Total()));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => circle.RunAsync(agreement.Charge(1)));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => circle.RunAsync(agreement.CountBytes()));
        var state = await circle.RunAsync(guest.QueryAsync([GrainCall.GetState("Agreement", "a").Encode()], Cancelled));
        Assert.StartsWith("A guest of a circle may call only", Encoding.UTF8.GetString(state.Results[0].Data.Span));
    }

    [Fact]
    public async Task A_disclosure_is_published_with_its_outcome_and_reaches_public_grains()
    {
        using var circle = new TestCircle();
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");
        var (published, house) = (
            circle.Cluster.GetGrain<ICircle>(circle.Charter.Circle),
            circle.Cluster.GetGrain<IClearingHouse>(circle.Charter.Circle)
        );
        await circle.RunAsync(agreement.Charge(-1));
        await Assert.ThrowsAsync<InvalidOperationException>(() => circle.RunAsync(agreement.Net()));
        await circle.RunAsync(agreement.Charge(43));
        Assert.Contains(
            "can disclose 8",
            (await Assert.ThrowsAnyAsync<Exception>(() => circle.RunAsync(agreement.Net(9)))).Message
        );

        var netted = agreement.WithCallId("net").Net();
        while (await circle.Alpha.StepAsync(Cancelled)) { }
        Assert.Null(await published.GetDisclosure(0));
        await circle.RunAsync(netted);
        await circle.RunAsync(agreement.WithCallId("net").Net());
        circle.Cluster.RunScheduledWork();

        Assert.Equal(
            (nameof(NetAmount), new NetAmount(42)),
            await published.GetDisclosure(0) is { } first ? (first.Name, first.Read<NetAmount>()) : default
        );
        Assert.Null(await published.GetDisclosure(1));
        Assert.Equal(42, await house.Owed());
        Assert.Contains("Only circles publish", (await Assert.ThrowsAnyAsync<Exception>(house.Forge)).Message);
        await circle.RunAsync(Task.WhenAll(Enumerable.Range(0, 12).Select(_ => agreement.Net(8))));
        Assert.NotNull(await published.GetDisclosure(96));
    }
}
