using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Tests;
using static System.Net.HttpStatusCode;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// With the default access, a stranger reads and changes nothing, and the silo's own account needs no typed token. A
/// plain request over loopback stands for another account, and for a proxy that adds no header.
/// </summary>
/// <remarks><c>OwnHostTests</c> asks every route as a stranger, and <c>AccessTests</c> runs the stock silo.</remarks>
[Trait("Category", "Long")]
public sealed class StrangerTests(StrangerTests.DefaultSilo silo) : IClassFixture<StrangerTests.DefaultSilo>
{
    private const string ClientToken = "the-token-of-a-web-server";
    private const string ApplicationToken = "the-applications-token";

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(null, Unauthorized, Unauthorized)]
    [InlineData("", Unauthorized, Unauthorized)]
    [InlineData("a-token-of-another-silo", Unauthorized, Unauthorized)]
    [InlineData(ApplicationToken, Unauthorized, Forbidden)]
    [InlineData(ClientToken, BadRequest, Forbidden)] // admitted to the client port, which then expects a WebSocket
    public async Task Each_token_reaches_only_its_own_routes(string? token, HttpStatusCode atPort, HttpStatusCode atApi)
    {
        Assert.Equal(atPort, (await silo.SendAsync(HttpMethod.Get, LinkFrame.ClientPath, token)).Status);
        Assert.Equal(atApi, (await silo.SendAsync(HttpMethod.Get, "/v1/kv", token)).Status);
        Assert.Equal(atApi, (await silo.SendAsync(HttpMethod.Post, "/v1/backup", token)).Status);
        Assert.Equal(atApi, (await silo.SendAsync(HttpMethod.Post, DashboardLink.Path, token)).Status);
    }

    [Theory]
    [InlineData("127.0.0.1", null)]
    [InlineData("localhost", null)]
    [InlineData("127.0.0.1", ClientToken)]
    public async Task A_client_of_the_same_account_or_with_a_token_is_served(string host, string? token)
    {
        await using var client = await silo.ConnectAsync(host, token);

        Assert.Equal(1, await IncrementAsync(client, $"{host} {token is null}"));
    }

    [Fact]
    public async Task A_refused_client_fails_at_once_and_names_the_remedy()
    {
        await using var client = await silo.ConnectAsync("127.0.0.1", "a-token-of-another-silo");

        var refused = await Assert.ThrowsAsync<PbftConnectionException>(() => IncrementAsync(client, "refused"));

        Assert.Contains("PbftClientOptions.Token", refused.Message, StringComparison.Ordinal);
        Assert.True(client.IsClosed);
    }

    [Fact]
    public async Task The_token_that_a_client_finds_is_not_the_operators()
    {
        var address = silo.Address;
        var found = Client.LocalTokens.Find(ref address, Client.LocalTokens.Folder)!;

        Assert.Equal(Forbidden, (await silo.SendAsync(HttpMethod.Get, "/v1/kv", found.Client)).Status);
        Assert.Equal(OK, (await silo.SendAsync(HttpMethod.Get, "/v1/kv", found.Operator)).Status);
        Assert.Equal(found.Operator, PbftEndpoints.GetOperatorToken(silo.Running.Services));
    }

    [Fact]
    public async Task A_link_signs_in_once_and_no_secret_enters_the_log()
    {
        var token = await AskConsoleAsync("keys token", "token");
        var link = await AskConsoleAsync("status dashboard", "link");
        Assert.StartsWith($"{silo.Address}#sign-in=", link, StringComparison.Ordinal);
        var code = link.Split('=')[1];
        Assert.Equal(Unauthorized, (await silo.SendAsync(HttpMethod.Get, "/v1/kv", code)).Status);

        var (_, body) = await silo.SendAsync(HttpMethod.Post, DashboardSession.Path, code);

        var session = System.Text.Json.JsonElement.Parse(body).GetProperty("token").GetString()!;
        Assert.NotEqual(token, session);
        Assert.Equal(Unauthorized, (await silo.SendAsync(HttpMethod.Post, DashboardSession.Path, code)).Status);
        Assert.Equal(
            OK,
            (await silo.SendAsync(HttpMethod.Get, $"/v1/kv?prefix={token}{session}{ClientToken}", session)).Status
        );
        await silo.Log.LineAsync("of (own account) from 127.0.0.1: GET /v1/kv?prefix=*********");
        Assert.All([token, code, session, ClientToken], secret => Assert.Equal(0, silo.Log.CountOf(secret)));
    }

    [Fact]
    public async Task Only_a_terminal_shows_a_link_that_signs_in()
    {
        var banner = ActivatorUtilities.CreateInstance<StartupBanner>(
            silo.Running.Server.Services,
            silo.Running.Services.GetServices<IHostedService>()
        );

        var code = Regex.Match(banner.Describe([silo.Running.Address], isTerminal: true), "#sign-in=(.+)").Groups[1];

        Assert.Equal(OK, (await silo.SendAsync(HttpMethod.Post, DashboardSession.Path, code.Value)).Status);
        Assert.DoesNotContain(
            "sign-in=",
            banner.Describe([silo.Running.Address], isTerminal: false),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_restart_makes_new_tokens_which_a_running_client_finds()
    {
        await using var client = await silo.ConnectAsync("127.0.0.1", token: null);
        await IncrementAsync(client, "restarts");
        var old = await AskConsoleAsync("keys token", "token");

        await silo.Running.DisposeAsync();
        Assert.NotEqual(0, (await ConsoleRun.OfAsync("keys", "token", "--endpoint", $"{silo.Address}")).ExitCode);
        OtherAccounts.AssertCannotReadFilesIn(silo.Journals);
        await silo.InitializeAsync();

        Assert.Equal(2, await IncrementAsync(client, "restarts"));
        Assert.Equal(Unauthorized, (await silo.SendAsync(HttpMethod.Get, "/v1/kv", old)).Status);
    }

    private static async Task<long> IncrementAsync(PbftClient client, string key) =>
        long.Parse(
            (await new KeyValueClient(client).IncrementAsync(key, by: 1, Cancelled)).Result.Value.Span,
            provider: null
        );

    private async Task<string> AskConsoleAsync(string command, string field)
    {
        var run = await ConsoleRun.OfAsync([
            .. command.Split(' '),
            "--json",
            "--endpoint",
            $"http://localhost:{silo.Address.Port}",
        ]);
        Assert.Empty(JsonFields.Problems(command, run.Json));
        return run.Json.GetProperty(field).GetString()!;
    }

    /// <summary>An application's own host, with journals in a folder that it has not created, and an empty token.</summary>
    public sealed class DefaultSilo : IAsyncLifetime
    {
        private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-strangers-");

        internal Uri Address { get; } = new($"http://127.0.0.1:{TestPorts.Reserve()}");

        internal string Journals => _folder.FullName;

        internal CapturedLog Log { get; } = new();

        internal TestSilo Running { get; private set; } = null!;

        public async ValueTask InitializeAsync() =>
            Running = await TestSilo.StartWithAsync(
                silo =>
                {
                    silo.Configuration["Pbft:Http:Token"] = "";
                    silo.Configuration["Pbft:Http:ClientToken"] = $"web {ClientToken}";
                    silo.Configuration["Pbft:Http:ApplicationToken"] = ApplicationToken;
                    silo.ConfigureLogging(logging => logging.AddProvider(Log));
                    silo.AddPbftLocalCluster(TestSilo.BePatient).AddPbftEndpoints(Address.OriginalString);
                },
                TestHost.DefaultAccess,
                "--Pbft:Replicas=1",
                $"--Pbft:JournalDirectory={Journals}"
            );

        public async ValueTask DisposeAsync()
        {
            await Running.DisposeAsync();
            _folder.Delete(recursive: true);
        }

        internal Task<PbftClient> ConnectAsync(string host, string? token) =>
            PbftClient.ConnectAsync(
                new()
                {
                    Endpoints = [new($"http://{host}:{Address.Port}")],
                    Token = token,
                    RequestTimeout = SafetyNet.Limit,
                },
                Cancelled
            );

        internal async Task<(HttpStatusCode Status, string Body)> SendAsync(
            HttpMethod method,
            string path,
            string? token
        )
        {
            using var http = new HttpClient { BaseAddress = Address, Timeout = SafetyNet.Limit };
            using var request = new HttpRequestMessage(method, path);
            request.Headers.Authorization = token is null ? null : new("Bearer", token);
            using var response = await http.SendAsync(request, Cancelled);
            return (response.StatusCode, await response.Content.ReadAsStringAsync(Cancelled));
        }
    }
}
