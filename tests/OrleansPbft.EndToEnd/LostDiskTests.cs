using System.Diagnostics;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A silo without its journal has forgotten its votes. It must not vote until the journal is back, or its operator has
/// declared the journal lost.
/// </summary>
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
    public async Task A_journal_on_a_volume_that_was_not_mounted_stays_usable()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await federation.StartAllAsync(without: 3); // so there is no quorum without replica 2
        Assert.Equal(0, (await federation.AskAsync("put", "deed", "mine")).ExitCode);
        var (folder, empty) = (federation.PathOf("replica-2"), federation.PathOf("not-mounted"));
        string[] declare = ["--config", folder, "members", "declare-lost", "--journal", empty];
        Assert.Contains("is running, so its journal is not lost", (await Federation.RunAsync(declare)).Output);
        await federation.KillAsync(2);

        await using (var mistaken = federation.BeginAnother(2, $"--Pbft:JournalDirectory={empty}"))
        {
            Assert.Equal(1, await mistaken.ExitAsync());
            Assert.Contains("Bring the journal back", mistaken.Errors, StringComparison.Ordinal);
            Assert.Contains(string.Join(' ', declare), mistaken.Errors, StringComparison.Ordinal);
        }

        // The operator wrongly declares the journal lost, but that has no effect without a quorum.
        Assert.NotEqual(0, (await Federation.RunAsync([.. declare, "--timeout", "3"])).ExitCode);
        Assert.False(Directory.Exists(empty));
        await federation.StartAsync(2);

        Assert.Equal(0, (await federation.AskAsync("put", "deed", "still mine")).ExitCode);
        Assert.Equal(0, (await federation.StatusAsync()).Epoch);
    }

    private async Task LoseDisksAsync(bool isOneOrleansCluster)
    {
        await using var cluster = await Federation.CreateAsync(isOneOrleansCluster: isOneOrleansCluster);
        await cluster.StartAllAsync();
        Assert.Equal(0, (await cluster.AskAsync("put", "deed", "mine")).ExitCode);

        foreach (var (epoch, member) in new[] { (1, 2), (2, 0) })
        {
            await cluster.LoseDiskAsync(member);
            await cluster.AdministerAsync(member, "members", "declare-lost");
            var waited = Stopwatch.StartNew();
            await cluster.StartAsync(member);
            await cluster[member].SaidAsync($"This silo runs r{member} of epoch {epoch}");
            await cluster.SettledAsync();
            output.WriteLine(
                $"replica-{member} votes again {waited.Elapsed.TotalSeconds:F1} s after its process started"
            );
        }

        await cluster.KillAsync(3); // now a quorum needs both recovered members
        Assert.Equal(0, (await cluster.AskAsync("put", "other", "yours")).ExitCode);
        Assert.StartsWith("deed = mine", (await cluster.AskAsync("get", "deed")).Output, StringComparison.Ordinal);
    }
}
