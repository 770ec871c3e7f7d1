namespace OrleansPbft.EndToEnd;

/// <summary>Tests backups over high-latency links, and at a member whose replica is behind.</summary>
[Trait("Category", "Nightly")]
public sealed class BackupTests
{
    [Fact]
    public async Task A_backup_works_over_high_latency_links_and_fails_at_an_isolated_member()
    {
        await using var cluster = await Federation.CreateAsync(
            ["--option", "LedgerMiB=16"],
            settings: ["--Pbft:FaultInjection:Enabled=true"],
            isProxied: true
        );
        SetDelay(TimeSpan.FromMilliseconds(150));
        await cluster.StartAllAsync();
        var before = await PutAsync("alice");

        var far = await cluster.AdministerAsync(3, "backup", "--out", cluster.PathOf("far.pbft"));

        Assert.Equal(0, far.GetProperty("missingBatches").GetInt32());
        SetDelay(TimeSpan.Zero);
        using var three = await cluster.ApiOfAsync(3); // its replica pauses, but its client still reaches the others
        using var paused = await three.PostAsJsonAsync(
            "/v1/replicas/3/fault",
            new { mode = "crash" },
            TestContext.Current.CancellationToken
        );
        paused.EnsureSuccessStatusCode();
        Assert.Equal(before + 2, await PutAsync("bob")); // the backup's own request added one ledger entry
        string[] backup = ["backup", "--out", cluster.PathOf("stale.pbft")];
        var (exitCode, output) = await Federation.RunAsync([.. backup, "--config", cluster.PathOf("replica-3")]);
        Assert.True(exitCode == 1 && output.Contains("It lacks the cluster's last", StringComparison.Ordinal), output);
        var stale = await cluster.AdministerAsync(3, [.. backup, "--allow-stale"]);
        Assert.True(stale.GetProperty("missingBatches").GetInt32() > 0);

        void SetDelay(TimeSpan delay)
        {
            for (var from = 0; from < Federation.Replicas; from++)
            {
                foreach (var to in Enumerable.Range(0, Federation.Replicas).Where(to => to != from))
                    cluster.Network![from, to].Delay = delay;
            }
        }

        async Task<long> PutAsync(string owner)
        {
            var (exitCode, output) = await cluster.AskAsync("put", "deed", owner, "--json");
            Assert.True(exitCode == 0, output);
            return System.Text.Json.JsonElement.Parse(output).GetProperty("ledgerIndex").GetInt64();
        }
    }
}
