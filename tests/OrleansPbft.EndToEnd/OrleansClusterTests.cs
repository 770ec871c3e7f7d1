using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using OrleansPbft.Admin;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Four silo processes are one Orleans cluster, with a replica on each. Any of them may be killed, and no
/// client notices more than a delay.
/// </summary>
public sealed class OrleansClusterTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Nothing_is_lost_or_doubled_when_all_silos_crash_under_load()
    {
        await using var silos = await Federation.CreateAsync(Federation.SmallWindow, isOneOrleansCluster: true);
        await silos.StartAllAsync();
        await using var load = silos.BeginLoad();
        await load.GoesOnAsync();

        await silos.KillAllAsync();
        await silos.StartAllAsync();

        await load.GoesOnAsync();
        await silos.EndAsync(load);
    }

    /// <summary>
    /// Each silo is killed in turn, then two at once, then all at once. Nothing that was acknowledged is lost or
    /// doubled.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Killed_silos_come_back_and_nothing_is_lost_or_doubled()
    {
        await using var silos = await Federation.CreateAsync(
            Federation.SmallWindow,
            Federation.Quick,
            isOneOrleansCluster: true
        );
        await silos.StartAllAsync();
        await using var load = silos.BeginLoad();
        for (var i = 0; i < Federation.Replicas; i++)
        {
            await load.GoesOnAsync();
            await silos.KillAsync(i);
            await load.GoesOnAsync();
            await silos.StartAsync(i);
            await silos.CaughtUpAsync(i);
        }

        await Task.WhenAll(silos.KillAsync(0), silos.KillAsync(2));
        await silos.StartAllAsync();
        await load.GoesOnAsync();

        await silos.KillAllAsync();
        await silos.StartAllAsync(without: 1);
        await load.GoesOnAsync(); // the cluster works although silo 1 is still down
        await silos.StartAllAsync();
        await silos.EndAsync(load);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Any_silo_shows_the_activity_of_all_replicas_and_reports_a_missing_replica()
    {
        await using var silos = await Federation.CreateAsync(
            settings: [.. Federation.Quick, "--Pbft:FaultInjection:Enabled=true"],
            isOneOrleansCluster: true
        );
        await silos.StartAllAsync();
        using var two = await silos.ApiOfAsync(2);

        // A replica that has only just started may miss a request, so this puts until all four have taken part in one.
        await Poll.UntilNoneAsync(async () =>
        {
            var (_, put) = await silos.AskAsync("put", "greeting", "hello", "--json");
            var trace = await TraceDocument.FetchAsync(
                two.BaseAddress!,
                $"n{JsonElement.Parse(put).GetProperty("sequence")}",
                Cancelled
            );
            return
                trace.Hosted is [0, 1, 2, 3]
                && trace.Messages.Any(static message =>
                    message is { From: 1, To: 3, SentUs: not null, ArrivedUs: not null }
                )
                ? null
                : $"silo 2 has the accounts of replicas {string.Join(", ", trace.Hosted)}, and no message from 1 to 3";
        });

        // A call that is lost with the connection waits for its time-out. Later calls fail at once.
        await silos.KillAsync(0);
        await Poll.UntilNoneAsync(async () =>
        {
            using var gone = await two.GetAsync("/v1/replicas/0/fault", Cancelled);
            var said = await gone.Content.ReadAsStringAsync(Cancelled);
            Assert.Equal(HttpStatusCode.ServiceUnavailable, gone.StatusCode);
            return said.Contains("The silo of the replica cannot be reached.", StringComparison.Ordinal) ? null : said;
        });
        Assert.Equal(
            "Silent",
            (await two.GetFromJsonAsync<JsonElement>("/v1/replicas/0", Cancelled)).GetProperty("state").GetString()
        );

        Assert.Equal(0, (await silos.AskAsync("put", "greeting", "again")).ExitCode);
        // The others can answer before replica 2 has entered the view. On a slow machine, replica 0 has rotated out already.
        await Poll.UntilNoneAsync(async () =>
        {
            var events = await EventListDocument.FetchAsync(
                two.BaseAddress!,
                EventListDocument.LimitDefault,
                Cancelled
            );
            return events.Items.Any(static what => what is { Kind: "ViewEntered" or "Rotated", Replica: 2, View: > 0 })
                ? null
                : string.Join('\n', events.Items.Select(static what => what.Text));
        });
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_silo_port_accepts_only_replicas()
    {
        await using var silos = await Federation.CreateAsync(isOneOrleansCluster: true);
        await silos.StartAsync(0);

        await SiloPort.AssertOnlyReplicasGetInAsync(
            silos.File.Current.Members[0].Address.Port,
            silos.PathOf("replica-1")
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_that_cannot_join_says_why_and_ends_with_an_exit_code()
    {
        await using var silos = await Federation.CreateAsync(isOneOrleansCluster: true);
        await using var others = await Federation.CreateAsync(isOneOrleansCluster: true);
        await silos.StartAsync(0);
        File.Delete(silos.PathOf("replica-1", ConfigFolder.IdentityKey));
        using var taken = new TcpListener(IPAddress.Loopback, silos.File.Current.Members[2].Address.Port);
        taken.Start();

        await silos
            .BeginAnother(0, "--Pbft:JournalDirectory=copy")
            .AssertRefusesAsync(1, "This silo seems to run already");
        await others
            .BeginAnother(3, $"--Pbft:Silos:File={silos.PathOf("silos.json")}")
            .AssertRefusesAsync(1, "Start all silos from folders that were made together.");
        await silos.BeginAnother(1).AssertRefusesAsync(2, silos.PathOf("replica-1", ConfigFolder.IdentityKey));
        await silos
            .BeginAnother(2)
            .AssertRefusesAsync(1, $"Another program uses port {silos.File.Current.Members[2].Address.Port}");
        await silos
            .BeginAnother(3, "--Pbft:Silos:File=cluster.json/silos.json")
            .AssertRefusesAsync(1, "The list of this cluster's silos cannot be read");
    }

    [Fact]
    public async Task By_default_neither_the_gateway_nor_the_client_port_admits_a_stranger()
    {
        await using var silos = await Federation.CreateAsync(
            settings: [TestHost.DefaultAccess],
            isOneOrleansCluster: true
        );
        await silos.StartAsync(0);
        using var stranger = new TcpClient();
        using var http = new HttpClient { BaseAddress = silos.EndpointOf(0) };
        var cancelled = TestContext.Current.CancellationToken;

        await stranger.ConnectAsync(IPAddress.Loopback, silos.GatewayOf(0), cancelled);
        using var answer = await http.GetAsync("/pbft/v1/client", cancelled);

        Assert.Equal(0, await stranger.GetStream().ReadAsync(new byte[1], cancelled).AsTask().InTime());
        await silos[0].SaidAsync("Refused an Orleans client", "OpenAccess=OrleansPorts");
        Assert.Equal(HttpStatusCode.Unauthorized, answer.StatusCode);
    }
}
