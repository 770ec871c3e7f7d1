using System.Runtime.Versioning;
using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A federation of real processes: one silo for each organisation, and clients that trust no single silo.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class FederationTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>
    /// Any f silos may be down. A silo that comes back executes what it missed, and then the next one may fail.
    /// </summary>
    [Fact]
    public async Task A_federation_survives_killing_and_restarting_each_silo_in_turn()
    {
        await using var federation = await Federation.CreateAndStartAsync(without: 3);

        for (var replica = 3; replica >= 2; replica--)
        {
            Assert.Equal((0, true), Brief(await federation.AskAsync("incr", "kills"), $"kills = {4 - replica}"));
            await federation.StartAsync(replica);
            Assert.Equal((0, true), Brief(await federation.AskAsync("incr", $"up-{replica}"), "= 1"));
            await SettleAsync(federation);
            if (replica > 2)
                await federation.KillAsync(2);
        }

        var status = await StatusAsync(federation);
        Assert.Equal(4, status.GetProperty("replicas").GetArrayLength());
        Assert.Single(
            status
                .GetProperty("replicas")
                .EnumerateArray()
                .Select(static replica => replica.GetProperty("stateDigest").GetString())
                .Distinct()
        );
    }

    /// <summary>
    /// A paused process breaks no connection. Its peers notice, continue without it, and accept it again later.
    /// </summary>
    [Fact]
    public async Task A_federation_works_without_a_paused_silo_and_accepts_it_again()
    {
        Requires.Unix("signals");
        await using var federation = await Federation.CreateAndStartAsync();
        using var two = await federation.ApiOfAsync(2);
        Assert.Equal((0, true), Brief(await federation.AskAsync("put", "a", "1"), "a = 1"));

        federation[0].Signal(ProgramProcess.Stop);
        await UntilAsync(async () => !await IsLinkedAsync(two, to: 0));
        Assert.Equal((0, true), Brief(await federation.AskAsync("put", "a", "2"), "a = 2"));
        federation[0].Signal(ProgramProcess.Continue);

        await UntilAsync(async () => await IsLinkedAsync(two, to: 0));
        await SettleAsync(federation);
        Assert.Equal((0, true), Brief(await federation.AskAsync("get", "a"), "a = 2"));
    }

    [Fact]
    public async Task Every_silo_has_an_api_for_its_operator_only()
    {
        await using var federation = await Federation.CreateAsync(
            environment: [("ASPNETCORE_FORWARDEDHEADERS_ENABLED", "true")]
        );
        await federation.StartAllAsync();
        using var one = await federation.ApiOfAsync(1);
        using var three = await federation.ApiOfAsync(3);

        using var put = await one.PutAsJsonAsync("/v1/kv/greeting", new { value = "hello" }, Cancelled);
        var get = await three.GetFromJsonAsync<JsonElement>("/v1/kv/greeting", Cancelled);
        var links = await three.GetFromJsonAsync<JsonElement>("/v1/links", Cancelled);
        using var other = await three.GetAsync("/v1/replicas/1", Cancelled);
        using var port = await three.GetAsync("/pbft/v1/client", Cancelled);

        Assert.True(put.IsSuccessStatusCode, await put.Content.ReadAsStringAsync(Cancelled));
        Assert.Equal("hello", get.GetProperty("value").GetString());
        Assert.Equal([0, 1, 2], links.EnumerateArray().Select(static link => link.GetProperty("peer").GetInt32()));
        Assert.Equal((404, 409), ((int)other.StatusCode, (int)port.StatusCode));
        var (exitCode, said) = await Federation.RunAsync("put", "a", "b", "--endpoint", one.BaseAddress!.ToString());
        Assert.Equal(1, exitCode);
        Assert.Contains("--config", said, StringComparison.Ordinal);
        await AssertStrangersSeeNothingAsync(federation);
    }

    [Fact]
    public async Task A_program_connects_with_the_folder_of_a_client()
    {
        await using var federation = await Federation.CreateAndStartAsync();
        await using var client = await PbftClient.ConnectAsync(
            new() { Folder = federation.PathOf("client"), RequestTimeout = SafetyNet.Limit },
            Cancelled
        );

        await new KeyValueClient(client).PutAsync("greeting", "hello"u8.ToArray(), cancellationToken: Cancelled);

        Assert.Equal((0, true), Brief(await federation.AskAsync("get", "greeting"), "greeting = hello"));
    }

    /// <summary>The list of clients is replicated, so a change needs no restart.</summary>
    [Fact]
    public async Task A_client_is_allowed_and_removed_everywhere_at_once()
    {
        await using var federation = await Federation.CreateAndStartAsync();
        var bob = federation.PathOf("bob");
        await Federation.RunAsync(
            "keys",
            "client",
            "--name",
            "bob",
            "--out",
            bob,
            "--cluster",
            federation.PathOf("cluster.json")
        );

        var stranger = await Federation.RunAsync("put", "a", "b", "--config", bob, "--timeout", "50");
        var allowed = await federation.AskAsync("keys", "allow", bob);
        var client = await Federation.RunAsync("put", "a", "b", "--config", bob);
        var denied = await Federation.RunAsync("keys", "allow", bob, "--config", bob);
        await federation.KillAsync(3);
        await federation.StartAsync(3); // it learns the list from its journal
        var (_, list) = await federation.AskAsync("keys", "list", "--json");
        var clients = JsonElement.Parse(list);
        var id = clients
            .GetProperty("clients")
            .EnumerateArray()
            .Single(static client => client.GetProperty("name").GetString() == "bob")
            .GetProperty("client")
            .GetString()!;
        var removed = await federation.AskAsync("keys", "remove", id, "--json");
        var former = await Federation.RunAsync("put", "a", "c", "--config", bob, "--timeout", "50");

        Assert.Equal((1, true), Brief(stranger, "is not on its list"));
        Assert.Contains("keys allow", stranger.Output, StringComparison.Ordinal);
        Assert.Equal((0, true), Brief(allowed, "bob may use the cluster"));
        Assert.Equal((0, true), Brief(client, "a = b"));
        Assert.Equal((1, true), Brief(denied, "Only the clients in the cluster file may change the list."));
        Assert.Empty(JsonFields.Problems("keys list", clients));
        Assert.Empty(JsonFields.Problems("keys remove", JsonElement.Parse(removed.Output)));
        Assert.Equal((1, true), Brief(former, "is not on its list"));
    }

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public async Task A_silo_does_not_start_with_an_invalid_configuration_and_says_why()
    {
        Requires.Unix("file modes");
        await using var federation = await Federation.CreateAndStartAsync(without: [0, 1, 2, 3]);
        var folder = federation.PathOf("replica-0");
        File.SetUnixFileMode(Path.Combine(folder, "client.pem"), UnixFileMode.UserRead | UnixFileMode.OtherRead);
        File.Delete(federation.PathOf("replica-2", "identity.pem"));
        await File.WriteAllTextAsync(federation.PathOf("replica-3", "cluster.json"), "{}", Cancelled);

        await ExpectAsync("chmod 600", "--config", folder);
        await ExpectAsync("identity.pem", "--config", federation.PathOf("replica-2"));
        await ExpectAsync("The cluster file is not valid", "--config", federation.PathOf("replica-3"));
        await ExpectAsync(
            "Pbft:LogWindow ('999') must be the same for all replicas",
            "--config",
            federation.PathOf("replica-1"),
            "--Pbft:LogWindow=999"
        );
        await ExpectAsync(
            "Links:Listen ('here')",
            "--config",
            federation.PathOf("replica-1"),
            "--Pbft:Links:Listen=here"
        );
        await ExpectAsync("There is no folder", "--config", federation.PathOf("nowhere"));
    }

    private static Task ExpectAsync(string problem, params string[] arguments) =>
        ProgramProcess.Start("Silo", arguments).AssertRefusesAsync(2, problem);

    private static async Task AssertStrangersSeeNothingAsync(Federation federation)
    {
        var line = await federation[1].LineAsync("  links");
        using var handler = new HttpClientHandler
        {
            ServerCertificateCustomValidationCallback = static (_, shown, _, _) => shown is not null,
        };
        using var stranger = new HttpClient(handler)
        {
            BaseAddress = new(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1]),
        };
        // As if the request had come through the operator's port.
        stranger.DefaultRequestHeaders.Add("X-Forwarded-Proto", "http");
        stranger.DefaultRequestHeaders.Host = "localhost";
        foreach (
            var path in (string[])
                [
                    "/v1/kv/greeting",
                    "/v1/status",
                    "/v1/links",
                    "/v1/faults",
                    "/v1/replicas/1/fault",
                    "/openapi/v1.json",
                    "/health/ready",
                    "/v1/replicas/0",
                ]
        )
        {
            using var answer = await stranger.GetAsync(path, Cancelled);
            Assert.Equal(404, (int)answer.StatusCode);
        }

        using var status = await stranger.GetAsync("/v1/replicas/1", Cancelled);
        Assert.True(status.IsSuccessStatusCode);
    }

    private static async Task<bool> IsLinkedAsync(HttpClient silo, int to)
    {
        var links = await silo.GetFromJsonAsync<JsonElement>("/v1/links", Cancelled);
        return links
            .EnumerateArray()
            .Single(link => link.GetProperty("peer").GetInt32() == to)
            .GetProperty("isOpen")
            .GetBoolean();
    }

    /// <summary>
    /// Waits until all replicas that answer have executed the same. The answer needed only f + 1 of them, and a new
    /// replica must catch up first.
    /// </summary>
    private static Task SettleAsync(Federation federation) =>
        UntilAsync(async () =>
        {
            // Nobody answered in time.
            if (!(await StatusAsync(federation)).TryGetProperty("replicas", out var all))
                return false;
            var replicas = all.EnumerateArray().ToArray();
            var digests = replicas
                .Select(static replica => replica.GetProperty("stateDigest").GetString()!)
                .Where(static digest => digest.Length > 0)
                .ToArray();
            return digests.Distinct().Count() == 1
                && digests.Length
                    == replicas.Count(static replica => replica.GetProperty("state").GetString() == "Normal");
        });

    private static Task UntilAsync(Func<Task<bool>> holds)
    {
        return AskAsync().InTime();

        async Task AskAsync()
        {
            while (!await holds())
            {
                // No pause is needed, because each check takes time anyway.
            }
        }
    }

    private static async Task<JsonElement> StatusAsync(Federation federation) =>
        JsonElement.Parse((await federation.AskAsync("status", "--json")).Output);

    private static (int ExitCode, bool Contains) Brief((int ExitCode, string Output) run, string part) =>
        (run.ExitCode, run.Output.Contains(part, StringComparison.Ordinal));
}
