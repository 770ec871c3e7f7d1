using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A real Prometheus watches real silos with the alert rules that we ship.</summary>
[Trait("Category", "Nightly")]
public sealed class AlertTests
{
    [Fact]
    public async Task Alerts_are_quiet_while_a_federation_is_healthy_and_name_each_fault()
    {
        Requires.Program("prometheus");
        var (monitoring, port) = Federation.FreePorts();
        await using var federation = await Federation.CreateAsync(
            environment: [("Pbft__Http__Token", "prometheus-does-not-know-it")]
        );
        await Task.WhenAll(Enumerable.Range(0, Federation.Replicas).Select(replica => StartAsync(replica)));
        await federation[0].LineAsync($"  monitoring   http://127.0.0.1:{monitoring}/metrics");
        Assert.Equal(0, (await federation.AskAsync("put", "greeting", "hello")).ExitCode);
        await federation.SettledAsync();
        await using var prometheus = new Prometheus(port, monitoring);
        await prometheus.ReadyAsync();

        // First the cluster is healthy. Rates need two scrapes, and this machine's disk may really be nearly full.
        await prometheus.SeesAsync(
            "count(pbft_fault_tolerance == 1) == 4 and count(rate(pbft_batch_size_count[1m])) == 4"
        );
        await prometheus.EvaluatesAsync();
        await prometheus.SeesAsync("""absent(ALERTS{alertname!="PbftDiskFillingUp"})""");

        await federation.KillAsync(3);
        await prometheus.FiresAsync("PbftSiloDown", $"instance='127.0.0.1:{monitoring + 3}'");
        await prometheus.FiresAsync("PbftReplicaUnavailable", "pbft_peer='3'");
        await prometheus.FiresAsync("PbftLinkDown", "pbft_member='replica-0', pbft_peer='3'");
        await prometheus.FiresAsync("PbftNoFaultTolerance");
        await prometheus.IsQuietAsync("PbftNoQuorum|PbftReplicaNotReady|PbftClockOffset");

        // The alert must fire while the clock's offset is still within the allowed skew.
        await StartAsync(3, "--Pbft:FaultInjection:Enabled=true", "--Pbft:FaultInjection:ClockOffset=00:00:15");
        await prometheus.FiresAsync("PbftClockOffset", "pbft_member='replica-3'");
        await prometheus.SeesAsync("count(ALERTS{alertname='PbftClockOffset'}) == 1");
        await prometheus.IsQuietAsync("PbftSiloDown|PbftReplicaUnavailable|PbftNoFaultTolerance");

        await federation.KillAsync(1);
        await federation.LoseDiskAsync(2);
        await prometheus.FiresAsync("PbftNoQuorum");
        await prometheus.FiresAsync("PbftReplicaNotReady", "pbft_member='replica-0'");

        // Give the member a voting key that no epoch lists, as after a failed 'declare-lost'.
        using (var key = KeyPair.Create())
            MemberDirectory.Create(new DirectoryStorage(federation.JournalOf(2)), key);
        await StartAsync(2);
        await prometheus.FiresAsync("PbftSiloInactive", "pbft_member='replica-2'");

        await StartAsync(1);
        await federation.LoseDiskAsync(2);
        await federation.AdministerAsync(2, "members", "declare-lost");
        await StartAsync(2);
        await prometheus.SeesAsync("count(pbft_replica_state{pbft_state='Normal'}) == 4");
        await prometheus.IsQuietAsync("PbftSilo.*|PbftNo.*|PbftReplica.*");
        await prometheus.EvaluatesAsync();

        Task StartAsync(int replica, params string[] settings) =>
            federation.StartAsync(
                replica,
                [$"--Pbft:Monitoring:Urls=http://127.0.0.1:{monitoring + replica}", .. settings]
            );
    }
}
