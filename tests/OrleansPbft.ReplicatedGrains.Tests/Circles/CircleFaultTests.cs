using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Parties that are silent, differ, hang, crash, flood or send garbage.</summary>
public sealed class CircleFaultTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silent_party_is_named_and_the_repeated_call_runs_once()
    {
        using var circle = new TestCircle();
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");
        await circle.RunAsync(agreement.Charge(1));
        circle.Hosts.Remove("beta");

        var call = agreement.Charge(10);
        await circle.SettleAsync();
        Assert.Equal(1, await circle.RunAsync(agreement.Total()));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            circle.RunAsync(new UserClient(circle.Alpha.Client, new("ada@alpha", [])).GetGrain<IAgreement>("a").Total())
        );
        circle.Wait(TimeSpan.FromMinutes(2));
        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => call);

        Assert.Contains("It waits for the host of beta.", unknown.Message);
        circle.Start("beta");
        Assert.Equal(11, await circle.RunAsync(agreement.WithCallId(unknown.CallId).Charge(10)));
        Assert.Equal(11, await circle.RunAsync(agreement.Total()));
    }

    [Fact]
    public async Task A_call_that_differs_fails_alone_and_its_error_names_the_sides()
    {
        using var circle = new TestCircle { Meddling = static party => party };
        var agreement = circle.Alpha.Client.GetGrain<IAgreement>("a");
        Task[] before = [agreement.Charge(1), agreement.Charge(2)];
        var differing = agreement.Meddle();
        Task[] after = [agreement.Charge(4), circle.Beta.Client.GetGrain<IAgreement>("a").Charge(8)];

        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => circle.RunAsync(differing));

        await circle.RunAsync(Task.WhenAll([.. before, .. after]));
        Assert.Matches("These computed different ones: (alpha; beta|beta; alpha)", failure.Message);
        Assert.Equal(15, await circle.RunAsync(agreement.Total()));
        Assert.All(circle.Alpha.Status.Queue!.Parties, static party => Assert.NotEqual(0, party.LastDiffered));
    }

    [Fact]
    public async Task The_party_with_the_older_library_is_told_to_update()
    {
        using var circle = new TestCircle();
        circle.Start("beta", lie: static vote => vote with { Outcome = Digest.Of([1]), Build = "0.9.0" });

        var failure = await Assert.ThrowsAnyAsync<PbftException>(() =>
            circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(1))
        );

        Assert.Contains("beta runs OrleansPbft 0.9.0, and must update", failure.Message);
    }

    [Fact]
    public async Task A_minority_adopts_the_outcome_and_the_result_of_the_majority()
    {
        using var circle = new TestCircle(parties: ["alpha", "beta", "gamma"], needed: 2);
        circle.Meddling = static party => party == "alpha" ? "own" : "agreed";

        Assert.Equal("agreed", await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Meddle()));

        Assert.Contains(
            "agreed",
            $"{await circle.RunAsync(circle.Alpha.Client.GetStateAsync<IAgreement>("a", Cancelled))}"
        );
        Assert.Equal([1, 0, 0], circle.Beta.Status.Queue!.Parties.Select(static party => party.LastDiffered));
    }

    [Fact]
    public async Task A_reminder_that_differs_is_postponed_and_other_work_goes_on()
    {
        using var circle = new TestCircle { Meddling = static party => party };
        var (bad, good) = (
            circle.Alpha.Client.GetGrain<IAgreement>("bad"),
            circle.Alpha.Client.GetGrain<IAgreement>("good")
        );
        await circle.RunAsync(
            Task.WhenAll(bad.Remind("meddle", TimeSpan.FromSeconds(1)), good.Remind("due", TimeSpan.FromSeconds(2)))
        );

        circle.Wait(TimeSpan.FromSeconds(2));
        await circle.SettleAsync();
        Assert.Equal((0, 1), (await circle.RunAsync(bad.Total()), await circle.RunAsync(good.Total())));

        circle.Meddling = static _ => "";
        circle.Wait(TimeSpan.FromHours(1));
        await circle.SettleAsync();
        Assert.Equal(1, await circle.RunAsync(bad.Total()));
    }

    [Fact]
    public async Task A_call_that_hangs_ends_as_unfinished_and_the_next_one_runs()
    {
        var released = new ManualResetEventSlim();
        using var circle = new TestCircle { Meddling = _ => $"{released.Wait(Timeout.Infinite)}" };
        await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(1));
        foreach (var party in circle.Hosts.Keys.ToArray())
            circle.Start(party, callLimit: TimeSpan.FromMilliseconds(200));

        var hanging = circle.Alpha.Client.GetGrain<IAgreement>("a").Meddle();
        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => circle.RunAsync(hanging));
        foreach (var party in circle.Hosts.Keys.ToArray())
            circle.Start(party);
        released.Set();

        Assert.Contains("could not finish the call", failure.Message);
        Assert.Equal(3, await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(2)));
    }

    [Theory]
    [InlineData(1, ExecutionStatus.Done)]
    [InlineData(2, ExecutionStatus.NotFinished)]
    public async Task A_call_that_has_crashed_the_hosts_twice_ends_as_unfinished(int crashes, ExecutionStatus expected)
    {
        using var circle = new TestCircle();
        await circle.SettleAsync();
        var guest = new CircleGuest(circle.Cluster, circle.Charter, circle.KeysOf("alpha"), circle.Time);
        var call = guest.Client.SubmitAsync([ExecutedGrains.CallOf<Agreement>("Meddle").Encode()], Cancelled);
        await guest.StepAsync(Cancelled);

        foreach (var party in circle.Hosts.Keys.ToArray())
        {
            for (var i = 0; i < crashes; i++)
            {
                // The host never returns from the call, as if its process had ended there.
                var (entered, host) = (
                    new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
                    circle.Hosts[party]
                );
                circle.Meddling = _ =>
                    entered.TrySetResult() ? $"{new ManualResetEventSlim().Wait(Timeout.Infinite)}" : "";
                _ = host.StepAsync(Cancelled);
                await entered.Task.WaitAsync(SafetyNet.Limit, Cancelled);
                circle.Start(party);
            }
        }

        await circle.SettleAsync();
        await guest.StepAsync(Cancelled);
        Assert.Equal(expected, (await call).Results[0].Status);
    }

    [Fact]
    public async Task Garbage_settles_without_effect_and_a_flood_fills_only_its_own_places()
    {
        using var circle = new TestCircle();
        await circle.SettleAsync();
        var (channel, keys) = (circle.Guest.Channel, circle.KeysOf("regulator"));
        var garbage = Enumerable
            .Range(0, 9)
            .Select(_ => channel.Sign(keys, circle.Charter.Header, new Submission(Guid.NewGuid(), 0, new byte[99])))
            .ToArray();

        List<(AdmissionStatus, long)> answers = [];
        foreach (var signed in garbage.Append(garbage[2]))
            answers.Add(
                await channel.SubmitAsync(signed, Cancelled) is var admission
                    ? (admission.Status, admission.Number)
                    : default
            );

        Assert.Equal(
            [(AdmissionStatus.Admitted, 8), (AdmissionStatus.Busy, 0), (AdmissionStatus.Admitted, 3)],
            answers[7..]
        );
        Assert.Equal(5, await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(5)));
        Assert.Equal((9, 0), (circle.Alpha.Status.Settled, circle.Alpha.Status.Queue!.NotAgreed));
    }

    [Fact]
    public async Task The_cluster_takes_messages_only_from_the_charter_s_keys_and_their_carriers()
    {
        using var circle = new TestCircle();
        _ = circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(1);
        while (await circle.Alpha.StepAsync(Cancelled)) { }
        var (channel, header) = (circle.Guest.Channel, circle.Charter.Header);
        var ballot = circle.Alpha.Channel.View!.Find(1)!.Ballots.Single();
        Circles.Vote vote = new(1, ballot.Basis, ballot.Outcome, "1");
        var forOtherCarrier = channel.Sign(circle.KeysOf("beta"), header, vote);

        await RefusedAsync(
            "does not have this key",
            channel.SubmitAsync(
                channel.Sign(circle.KeysOf("stranger"), header, new Submission(Guid.NewGuid(), 0, default)),
                Cancelled
            )
        );
        await RefusedAsync(
            "A guest cannot confirm",
            channel.ConfirmAsync(channel.Sign(circle.KeysOf("regulator"), header, vote), null, Cancelled)
        );
        await RefusedAsync(
            "beginning of its first charter",
            new CircleChannel(circle.Cluster, new('0', 32)).FoundAsync(header, Cancelled)
        );
        circle.Cluster.Client = new(2);
        await RefusedAsync("for another client", channel.ConfirmAsync(forOtherCarrier, null, Cancelled));

        // Beta agrees, but sends other rows than those that it has voted for.
        Part forged = new(new PartBody([new("name", false, new byte[1])], default, default, []).Encode(), Digest.Zero);
        await channel.ConfirmAsync(channel.Sign(circle.KeysOf("beta"), header, vote), forged, Cancelled);
        Assert.Equal(0, channel.View!.Head.Number);
        while (await circle.Alpha.StepAsync(Cancelled)) { }
        Assert.Equal(1, circle.Alpha.Status.Settled);

        static async Task RefusedAsync(string reason, Task sent) =>
            Assert.Contains(reason, (await Assert.ThrowsAsync<PbftOperationException>(() => sent)).Message);
    }

    [Fact]
    public async Task Rows_are_charged_to_the_submitter_s_member_and_not_to_the_last_confirmer_s()
    {
        QuotaMembers members = new(["one", "two"], [new(new(11), "one"), new(new(12), "two")]);
        var cluster = new ExecutedGrains(
            1,
            new() { Cluster = new(4) },
            new Microsoft.Extensions.DependencyInjection.ServiceCollection(),
            members,
            [typeof(CircleGrain)]
        );
        using var circle = new TestCircle();
        circle.Start("alpha", link: new MemberClient(cluster, new(11)));
        circle.Start("beta", link: new MemberClient(cluster, new(12)));

        await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Store(0, 1, 50_000));
        await circle.RunAsync(circle.Alpha.Client.GetGrain<IAgreement>("a").Store(1, 2, 100_000));

        var growth = cluster.State.Quota!.Growth;
        Assert.InRange(growth["one"], 2 * 250_000, 2 * 280_000); // in the rows, and in the log
        Assert.Equal(0, growth.GetValueOrDefault("two"));

        // Nor can beta fill alpha's quota with the results of votes that have call ids.
        _ = circle.Alpha.Client.SubmitAsync([GrainCall.WhoAmI.Encode()], Cancelled);
        while (await circle.Alpha.StepAsync(Cancelled)) { }
        var before = cluster.State.Quota!.Growth["one"];
        var vote = circle.Beta.Channel.Sign(
            circle.KeysOf("beta"),
            circle.Charter.Header,
            new Circles.Vote(circle.Alpha.Channel.View!.State.Last, default, default, "1")
        );
        var call = ExecutedGrains.CallOf<ICircle>(nameof(ICircle.Confirm), vote.Encode(), "", 0) with
        {
            Grain = "Circle",
            Key = circle.Charter.Circle,
            Id = "1",
        };
        Assert.Contains(
            "cannot have an id",
            System.Text.Encoding.UTF8.GetString(cluster.Submit(new(12), [call.Encode()])[0].Data.Span)
        );
        Assert.Equal(before, cluster.State.Quota!.Growth["one"]);
    }

    private sealed class MemberClient(ExecutedGrains cluster, ClientId id) : IPbftClient
    {
        public ClientId Id => id;

        public IPbftClient Signer => this;

        public IPbftClient For(string service) => this;

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) =>
            Task.FromResult(
                new BundleAnswer(
                    cluster.Submit(id, operations.Select(static one => one.ToArray())),
                    default,
                    default,
                    default
                )
            );

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => SubmitAsync(operations, cancellationToken);

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
