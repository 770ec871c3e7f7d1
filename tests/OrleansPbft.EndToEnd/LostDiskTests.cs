using System.Diagnostics;

namespace OrleansPbft.EndToEnd;

/// <summary>A silo whose disk was wiped has forgotten what it said, so it votes again only under a new key.</summary>
[Trait("Category", "Nightly")]
public sealed class LostDiskTests(ITestOutputHelper output)
{
    [Fact]
    public Task Two_members_of_an_idle_federation_lose_their_disks_in_turn_and_vote_again() =>
        LoseDisksAsync(isOneOrleansCluster: false);

    [Fact]
    public Task Two_silos_of_an_idle_Orleans_cluster_lose_their_disks_in_turn_and_vote_again() =>
        LoseDisksAsync(isOneOrleansCluster: true);

    [Fact]
    public async Task Three_empty_disks_begin_no_second_history()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await federation.StartAllAsync();
        Assert.Equal(0, (await federation.AskAsync("put", "deed", "mine")).ExitCode);
        await federation.SettledAsync();
        await federation.KillAllAsync();

        await Task.WhenAll(
            federation.StartAsync(0),
            StartElsewhereAsync(1),
            StartElsewhereAsync(2),
            StartElsewhereAsync(3)
        );

        await federation[3].SaidAsync("so its voting key is lost");
        // Another key: the outcome of a request that timed out is unknown, and it may execute once the disks are back.
        var (exitCode, _) = await Federation.RunAsync(
            "put",
            "claim",
            "theirs",
            "--config",
            federation.PathOf("client"),
            "--timeout",
            "3"
        );
        Assert.NotEqual(0, exitCode);
        Assert.Equal(
            ["Inactive", "Inactive", "Inactive"],
            (await federation.StatusAsync()).Replicas.Skip(1).Select(static replica => replica.State)
        );

        await federation.KillAllAsync();
        await federation.StartAllAsync();
        Assert.StartsWith("deed = mine", (await federation.AskAsync("get", "deed")).Output, StringComparison.Ordinal);
        Assert.Equal(0, (await federation.AskAsync("put", "deed", "still mine")).ExitCode);

        Task StartElsewhereAsync(int replica) => federation.StartAsync(replica, "--Pbft:JournalDirectory=not-mounted");
    }

    private async Task LoseDisksAsync(bool isOneOrleansCluster)
    {
        await using var cluster = await Federation.CreateAsync(isOneOrleansCluster: isOneOrleansCluster);
        await cluster.StartAllAsync();
        Assert.Equal(0, (await cluster.AskAsync("put", "deed", "mine")).ExitCode);

        foreach (var (epoch, member) in new[] { (1, 2), (2, 0) })
        {
            await cluster.LoseDiskAsync(member);
            var waited = Stopwatch.StartNew();
            await cluster.StartAsync(member);
            await cluster[member].SaidAsync($"This silo runs r{member} of epoch {epoch}");
            await cluster.SettledAsync();
            output.WriteLine(
                $"replica-{member} votes again {waited.Elapsed.TotalSeconds:F1} s after its process started"
            );
        }

        await cluster.KillAsync(3); // now there is no quorum without both
        Assert.Equal(0, (await cluster.AskAsync("put", "other", "yours")).ExitCode);
        Assert.StartsWith("deed = mine", (await cluster.AskAsync("get", "deed")).Output, StringComparison.Ordinal);
    }
}
