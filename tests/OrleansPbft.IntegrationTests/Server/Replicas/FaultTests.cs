using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Replicas of a running silo that are made faulty on purpose, and healed.</summary>
public sealed class FaultTests
{
    private const int Faulty = 2;

    public static IEnumerable<TheoryDataRow<string>> Modes =>
        new TheoryData<string>
        {
            "silent",
            "stuck",
            "wrong",
            "lie",
            "equivocate",
            "slow",
            "forge",
            "replay",
            "corrupt",
            "drop:0.5",
            "crash",
            "censor:000000000000000000000000000000ff",
        }.Select(static row => row.NightlyUnless(row.Data is "silent" or "lie" or "forge" or "crash"));

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(Modes))]
    public async Task A_faulty_backup_causes_no_wrong_answer_and_works_normally_once_healed(string mode)
    {
        await using var silo = await StartAsync(replicas: 4);
        var client = silo.Connect();
        await client.SubmitAsync([0]);

        var made = await silo.Grains.GetGrain<IReplicaGrain>(Faulty).SetFault(mode);
        Assert.Equal((Faulty, mode), (made.Replica, made.Mode));
        for (byte i = 1; i <= 5; i++)
            Assert.Equal(i + 1, CountOf(await client.SubmitAsync([i])));
        Assert.Equal(mode, (await silo.StatusOf(Faulty)).Fault);

        var healed = await silo.Grains.GetGrain<IReplicaGrain>(Faulty).SetFault(null);
        Assert.Null(healed.Mode);
        for (byte i = 6; i <= 10; i++)
            Assert.Equal(i + 1, CountOf(await client.SubmitAsync([i])));
        var all = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Single(all.Select(static status => status.StateDigest).Distinct());
        Assert.All(all, static status => Assert.Null(status.Fault));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("silent")]
    [InlineData("stuck")]
    [InlineData("wrong", Traits = ["Category", "Nightly"])]
    [InlineData("lie", Traits = ["Category", "Nightly"])]
    [InlineData("forge", Traits = ["Category", "Nightly"])]
    [InlineData("drop:1", Traits = ["Category", "Nightly"])]
    public async Task A_faulty_replica_counts_how_often_its_fault_acted(string mode)
    {
        await using var silo = await StartAsync(replicas: 4);
        await silo.Grains.GetGrain<IReplicaGrain>(Faulty).SetFault(mode);
        var client = silo.Connect();
        for (byte i = 0; i < 5; i++)
            await client.SubmitAsync([i]);

        await TestSilo.Eventually(async () => (await silo.Grains.GetGrain<IReplicaGrain>(Faulty).GetFault()).Acts > 0);
        Assert.Equal(0, (await silo.Grains.GetGrain<IReplicaGrain>(1).GetFault()).Acts);
    }

    [Fact]
    public async Task A_cluster_with_more_than_f_silent_replicas_answers_once_one_is_healed()
    {
        await using var silo = await StartAsync(replicas: 4);
        var client = silo.Connect();
        foreach (var id in (int[])[2, 3])
            await silo.Grains.GetGrain<IReplicaGrain>(id).SetFault("silent");

        var answer = client.SubmitAsync([1]);
        await TestSilo.Eventually(async () => (await silo.StatusOf(1)).InFlight > 0);
        Assert.False(answer.IsCompleted);

        await silo.Grains.GetGrain<IReplicaGrain>(3).SetFault(null);
        Assert.Equal(1, CountOf(await answer));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replica_with_a_simulated_crash_makes_no_progress_until_it_is_healed()
    {
        await using var silo = await StartAsync(replicas: 4);
        var client = silo.Connect();
        await client.SubmitAsync([0]);
        await silo.Converge(silo.Cluster.Options.Cluster.All);
        var crashed = silo.Grains.GetGrain<IReplicaGrain>(Faulty);

        await crashed.SetFault("crash");
        var before = await silo.StatusOf(Faulty);
        for (byte i = 0; i < 5; i++)
            await client.SubmitAsync([i]);

        var during = await silo.StatusOf(Faulty);
        Assert.Equal((before.LastExecuted, before.StateDigest), (during.LastExecuted, during.StateDigest));
        await TestSilo.Eventually(async () => (await silo.StatusOf(Faulty)).Rejected.ContainsKey("Crashed"));

        await crashed.SetFault(null);
        await client.SubmitAsync([5]);
        Assert.Single(
            (await silo.Converge(silo.Cluster.Options.Cluster.All))
                .Select(static status => status.StateDigest)
                .Distinct()
        );
    }

    [Fact]
    public async Task A_silo_stops_gracefully_during_a_simulated_crash()
    {
        var silo = await StartAsync(replicas: 4);
        await silo.Grains.GetGrain<IReplicaGrain>(0).SetFault("crash");
        await silo.Grains.GetGrain<IReplicaGrain>(Faulty).SetFault("crash");

        await silo.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_crashed_replica_can_be_given_another_fault()
    {
        await using var silo = await StartAsync(replicas: 4);
        var client = silo.Connect();
        var replica = silo.Grains.GetGrain<IReplicaGrain>(Faulty);
        await replica.SetFault("crash");
        await client.SubmitAsync([0]);
        await replica.SetFault("wrong"); // it runs again, and gives wrong results

        await client.SubmitAsync([1]);
        await client.SubmitAsync([2]);
        var all = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Single(all.Select(static status => status.StateDigest).Distinct());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Forged_messages_are_rejected_by_their_receivers()
    {
        await using var silo = await StartAsync(replicas: 4);
        await silo.Grains.GetGrain<IReplicaGrain>(Faulty).SetFault("forge");
        var client = silo.Connect();
        for (byte i = 0; i < 20; i++)
            await client.SubmitAsync([i]);

        await TestSilo.Eventually(async () =>
            (await silo.StatusOfAll())
                .Where(static status => status.Id != Faulty)
                .Any(static status => status.Rejected.ContainsKey(nameof(RejectReason.Repeated)))
        );
        // No replica is blamed for forged messages.
        Assert.All(await silo.StatusOfAll(), static status => Assert.Equal(0, status.Accusations));
    }

    [Fact]
    public async Task An_unknown_fault_mode_is_refused_with_a_suggestion()
    {
        await using var silo = await StartAsync(replicas: 1);

        var refusal = await Assert.ThrowsAsync<ArgumentException>(() =>
            silo.Grains.GetGrain<IReplicaGrain>(0).SetFault("lei")
        );

        Assert.Contains("Did you mean lie?", refusal.Message, StringComparison.Ordinal);
        Assert.Null((await silo.Grains.GetGrain<IReplicaGrain>(0).GetFault()).Mode);
    }

    [Fact]
    public async Task A_fault_is_refused_unless_faults_are_enabled()
    {
        await using var silo = await TestSilo.StartAsync(replicas: 1);

        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            silo.Grains.GetGrain<IReplicaGrain>(0).SetFault("lie")
        );

        Assert.Contains("Pbft:FaultInjection:Enabled", refusal.Message, StringComparison.Ordinal);
        Assert.Null((await silo.StatusOf(0)).Fault);
    }

    private static Task<TestSilo> StartAsync(int replicas) => TestSilo.StartAsync(replicas, static options =>
        {
            options.FaultInjection.Enabled = true;
            // The time-out must exceed a slow replica's delay.
            options.Protocol = options.Protocol with { RequestTimeout = TimeSpan.FromSeconds(1) };
        });

    /// <summary>How many operations the register has executed, this one included, as f + 1 replicas say.</summary>
    private static long CountOf(AcceptedReply accepted)
    {
        Assert.True(OperationResults.TryRead(accepted.Reply.Results, out var results));
        return BitConverter.ToInt64(results[0].Data.Span);
    }
}
