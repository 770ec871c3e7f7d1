using System.Net;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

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
        await using var federation = await Federation.CreateAndStartAsync(without: 2);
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
    public async Task A_stranger_that_claims_to_be_a_replica_is_refused()
    {
        await using var federation = await Federation.CreateAndStartAsync(without: [1, 2, 3]);
        using var stranger = KeyPair.Create();
        using var certificate = TlsCertificate.Create(stranger);

        foreach (var (own, reason) in ((X509Certificate2?, string)[])[(certificate, "Key"), (null, "NoCertificate")])
        {
            using var http = new HttpClient(new PinnedTls(pin: null, "replica 0", own).CreateHandler(SafetyNet.Limit));
            using var greeting = new HttpRequestMessage(
                HttpMethod.Get,
                $"https://{federation.File.Current.Members[0].Address}/pbft/v1/replica?cluster={federation.File.Id}&epoch=0&from=2&to=0"
            );
            greeting.Headers.Connection.Add("Upgrade");
            greeting.Headers.Add("Upgrade", "orleans-pbft.replica.v9");

            using var answer = await http.SendAsync(greeting, Cancelled);

            Assert.Equal(HttpStatusCode.Forbidden, answer.StatusCode);
            await federation[0].SaidAsync("Refused a link from replica 2", $"({reason})");
        }
    }
}
