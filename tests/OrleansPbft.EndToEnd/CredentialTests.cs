using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Security;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Processes with wrong keys are refused. Both sides log why, and the others continue.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class CredentialTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silo_of_another_cluster_at_a_members_address_is_refused_and_both_sides_say_why()
    {
        await using var federation = await Federation.StartAsync(without: 2);
        var port = federation.File.Current.Members[0].Address.Port;
        await Federation.RunAsync("keys", "init", "--out", federation.PathOf("other"), "--port", $"{port}");

        await using var stranger = ProgramProcess.Start(
            "Silo",
            ["--config", federation.PathOf("other", "replica-2"), "--Urls=http://127.0.0.1:0"]
        );

        await stranger.SaidAsync("The certificate of replica 0", "but the cluster file has");
        await federation[0].SaidAsync("The certificate of replica 2", "but the cluster file has");
        var put = await federation.AskAsync("put", "without", "two");
        Assert.True(put.ExitCode == 0, put.Output);
    }

    [Fact]
    public async Task A_copy_of_a_member_is_reported_and_counts_as_one_faulty_replica()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        var (original, copy) = (federation.PathOf("replica-3"), federation.PathOf("copy"));
        await using (var copying = ProgramProcess.StartCommand("cp", ["-a", original, copy]))
            Assert.Equal(0, await copying.ExitAsync());
        await federation.StartAllAsync();
        await using var load = federation.BeginLoad();

        var listen = $"--Pbft:Links:Listen=127.0.0.1:{Federation.FreePorts().Port}";
        await using (ProgramProcess.Start("Silo", ["--config", copy, "--Urls=http://127.0.0.1:0", listen]))
        {
            await federation[0].SaidAsync("Two processes run as replica 3");
            await load.GoesOnAsync(100);
        }

        await federation.EndAsync(load);
    }

    /// <summary>The stranger claims to be replica 2 of the right cluster, but can not prove it.</summary>
    [Fact]
    public async Task A_stranger_who_calls_himself_a_replica_is_refused()
    {
        await using var federation = await Federation.StartAsync(without: [1, 2, 3]);
        using var stranger = KeyPair.Create();
        using var certificate = TlsCertificate.Create(stranger);

        foreach (var (own, reason) in ((X509Certificate2?, string)[])[(certificate, "Key"), (null, "NoCertificate")])
        {
            using var socket = new ClientWebSocket();
            socket.Options.AddSubProtocol("orleans-pbft.replica.v3");
            socket.Options.CollectHttpResponseDetails = true;
            socket.Options.RemoteCertificateValidationCallback = static (_, certificate, _, _) =>
                certificate is not null;
            if (own is not null)
                socket.Options.ClientCertificates.Add(own);
            var address = new Uri(
                $"wss://{federation.File.Current.Members[0].Address}/pbft/v1/replica?cluster={federation.File.Id}&epoch=0&from=2&to=0"
            );

            await Assert.ThrowsAsync<WebSocketException>(() => socket.ConnectAsync(address, Cancelled));

            Assert.Equal(HttpStatusCode.Forbidden, socket.HttpStatusCode);
            await federation[0].SaidAsync("Refused a link from replica 2", $"({reason})");
        }
    }
}
