using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.AspNetCore;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A real provider's token is a user of the silo's key, and never more. The silo's API is open, which is the worst case.</summary>
public sealed partial class OpenIdTests : IDisposable
{
    private const string Ada = """{"sub":"ada","roles":["teller","boss"]}""";
    private const string Visit = "POST /v1/grains/Lobby/Visit?key=a";

    private static readonly NodeProject Node = new("OrleansPbft.ReplicatedGrains.Tests/Server/HttpApi/oidc-provider");

    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };
    private ProgramProcess _provider = null!;
    private int _commands;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _http.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Only_a_valid_token_calls_and_only_as_a_user_within_the_grant()
    {
        await using var provider = _provider = await Node.StartAsync("provider.js");
        var issuer = await AskAsync("issuer");
        using var authorityKey = KeyPair.Create();
        using var silo = await HostTests.StartAsync(
            typeof(Lobby),
            options =>
            {
                options.RoleAuthority = $"domain=bank keys={authorityKey.ClientId} roles=teller,boss";
                options.Protocol.LedgerMiB = 16;
            },
            add: builder =>
            {
                builder.Configuration["Pbft:Http:OpenId:Issuer"] = issuer;
                builder.Configuration["Pbft:Http:OpenId:Audience"] = "pbft";
                builder.Configuration["Pbft:Client:OpenAccess"] = "All";
                builder.AddPbftEndpoints("http://127.0.0.1:0");
            }
        );
        var server = silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();
        _http.BaseAddress = new(server.Urls.First());
        var ada = await AskAsync($"token {Ada}");

        await AskAsync("down");
        await ExpectAsync(ada, Visit, HttpStatusCode.ServiceUnavailable, "provider-unreachable");
        await AskAsync("up");
        await ExpectAsync(ada, Visit, HttpStatusCode.Forbidden, "may not call for users");

        var options = new PbftClientOptions { Key = authorityKey, RequestTimeout = SafetyNet.Limit };
        await using var authority = await PbftClient.ConnectAsync(
            options.UseOrleans(silo.Services.GetRequiredService<IClusterClient>()),
            Cancelled
        );
        var consent = KeyConsent.Create(silo.Services.GetRequiredService<CallerKey>().Keys, "silo@bank");
        await authority.EnrollClientAsync(consent, "silo@bank", ["boss"], Cancelled);
        await authority.AllowUsersAsync(consent.Client, new("bank", ["teller"]), Cancelled);

        await ExpectAsync(ada, Visit, HttpStatusCode.OK, "ada@bank teller=True boss=False");
        await ExpectAsync(
            await AskAsync("""token {"sub":"eve@shop"}"""),
            Visit,
            HttpStatusCode.OK,
            "eve%40shop@bank teller=False"
        );
        await ExpectAsync(
            await AskAsync("""token {"sub":"silo"}"""),
            Visit,
            HttpStatusCode.Forbidden,
            "A client has that name"
        );
        await ExpectAsync(ada, Visit, HttpStatusCode.BadRequest, "without the header", user: """{"name":"bob@bank"}""");
        await ExpectAsync(ada, "GET /v1/grains/Lobby/state?key=a", HttpStatusCode.Forbidden, "may not read");
        await AssertBadTokensAreRefusedAsync(ada);
        await AssertNoOtherPathIsReachedAsync(server, ada);
        await AssertFilePassesTheRelayAsync(authority, ada);
        await AssertStreamEndsWithItsTokenAsync();
        await AssertKeysAreFollowedAsync();
        await silo.StopAsync(Cancelled);
    }

    [Theory]
    [InlineData("https://login.example", "pbft", null)]
    [InlineData("http://127.0.0.1:8080/realms/bank", "pbft", null)]
    [InlineData("", "", null)]
    [InlineData("http://login.example", "pbft", "must be a URL with https")]
    [InlineData("https://login.example", "", "needs an Audience")]
    [InlineData("", "pbft", "needs an Issuer")]
    public void Settings_that_would_admit_too_much_or_do_nothing_are_refused(
        string issuer,
        string audience,
        string? problem
    )
    {
        var problems = new HttpOptions { OpenId = { Issuer = issuer, Audience = audience } }.Problems();

        Assert.Contains(problem ?? "none", problems.SingleOrDefault("none"), StringComparison.Ordinal);
    }

    [GeneratedRegex("{[^}]*}")]
    private static partial Regex Placeholder();

    private async Task AssertBadTokensAreRefusedAsync(string valid)
    {
        var now = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        (string Claims, string Reason)[] cases =
        [
            ($$"""{"exp":{{now - 1}}}""", "has expired"),
            ($$"""{"exp":{{now - 3600}}}""", "has expired"),
            ($$"""{"nbf":{{now + 1800}}}""", "not valid yet"),
            ("""{"exp":null}""", "with an expiry"),
            ("""{"aud":"payroll"}""", "Audience"),
            ("""{"iss":"http://127.0.0.1/other"}""", "Issuer"),
            ("""{"sub":null}""", "not one valid name"),
            ("""{"sub":null,"SUB":"ada"}""", "not one valid name"),
            ("""{"sub":""}""", "not one valid name"),
            ("""{"sub":["ada","bob"]}""", "not a signed JWT"),
            ("""{"sub":"ada\u200b"}""", "not one valid name"),
        ];
        foreach (var (claims, reason) in cases)
            await ExpectAsync(await AskAsync($"token {claims}"), Visit, HttpStatusCode.Unauthorized, reason);
        var (parts, other) = (valid.Split('.'), (await AskAsync("""token {"sub":"bob"}""")).Split('.'));
        foreach (
            var forged in new[]
            {
                $"{Base64Url.EncodeToString("""{"alg":"none"}"""u8)}.{parts[1]}.",
                $"{parts[0]}.{other[1]}.{parts[2]}",
                "opaque",
            }
        )
            await ExpectAsync(forged, Visit, HttpStatusCode.Unauthorized, "token-wrong");
    }

    /// <summary>A route that ignores the user could act as the silo. Those that are reached show only the program, or need a signature.</summary>
    private async Task AssertNoOtherPathIsReachedAsync(EndpointServer server, string token)
    {
        var routes =
            from route in server.Endpoints.OfType<RouteEndpoint>()
            where route.Metadata.GetMetadata<IAllowAnonymous>() is null
            from method in route.Metadata.GetMetadata<HttpMethodMetadata>()?.HttpMethods ?? []
            select (
                Line: $"{method} {Placeholder().Replace(route.RoutePattern.RawText!.TrimEnd('/'), "0")}",
                TakesUser: route.Metadata.OfType<HttpInput>().Any(static input => input.Name == GrainCaller.Header)
            );
        string[] harmless =
        [
            "GET /openapi/0.json",
            "GET /v1/grains",
            "GET /v1/relay",
            "POST /v1/relay",
            "POST /v1/relay/files",
        ];
        var others = routes
            .Where(static route => !route.TakesUser)
            .Select(static route => route.Line)
            .Except(harmless)
            .Concat(["GET /v1/grains/clients", "GET /v1/grains/outcomes?id=a"])
            .ToList();
        Assert.Contains("POST /v1/backup", others);
        foreach (var line in others)
            await ExpectAsync(token, line, HttpStatusCode.Forbidden, "operator-only");
        await ExpectAsync(token, "GET /v1/grains", HttpStatusCode.OK, "Visit");
        await ExpectAsync(token, "GET /v1/relay", HttpStatusCode.BadRequest, GrainCaller.Header, user: "{}");
    }

    private async Task AssertFilePassesTheRelayAsync(PbftClient authority, string token)
    {
        using HttpClient http = new() { DefaultRequestHeaders = { Authorization = new("Bearer", token) } };
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var relay = new HttpCallRelay(http, new(_http.BaseAddress!, "/v1/relay"));
        var cy = new SigningClient(key, authority.Cluster, relay) { Lifetime = TimeSpan.FromMinutes(4) };
        await authority.EnrollSigningUserAsync(cy.CreateConsent("cy@bank"), "cy@bank", [], Cancelled);
        using MemoryStream content = new([1, 2, 3]),
            copy = new();

        var file = await cy.CreatePublicUpload(cy.GetGrain<ILobby>("a")).SendAsync(cy, content, null, Cancelled);
        await cy.DownloadFileAsync(file, copy, null, null, Cancelled);

        Assert.Equal([1, 2, 3], copy.ToArray());
    }

    private async Task AssertStreamEndsWithItsTokenAsync()
    {
        // A slow machine may need a longer life to begin the stream.
        for (var seconds = 2; ; seconds *= 2)
        {
            var token = await AskAsync($$"""token {"exp":{{DateTimeOffset.UtcNow.ToUnixTimeSeconds() + seconds}}}""");
            using var stream = await SendAsync(token, "GET /v1/grains/Lobby/events");
            if (
                stream.StatusCode == HttpStatusCode.Unauthorized
                || !(await stream.Content.ReadAsStringAsync(Cancelled)).Contains("ada@bank", StringComparison.Ordinal)
            )
            {
                Assert.InRange(seconds, 2, 16);
                continue;
            }

            await HostTests.EventuallyAsync(async () => await StatusOfAsync(token) == HttpStatusCode.Unauthorized);
            return;
        }
    }

    private async Task AssertKeysAreFollowedAsync()
    {
        var (duringOutage, ofOldKey) = (await AskAsync($"token {Ada}"), await AskAsync($"token {Ada}"));
        await AskAsync("down");
        await ExpectAsync(duringOutage, Visit, HttpStatusCode.OK, "ada@bank");
        await AskAsync("up");

        await AskAsync("rotate");
        var ofNewKey = await AskAsync($"token {Ada}");
        await HostTests.EventuallyAsync(async () => await StatusOfAsync(ofNewKey) == HttpStatusCode.OK);
        await ExpectAsync(ofOldKey, Visit, HttpStatusCode.Unauthorized, "no known key");
    }

    private async Task<string> AskAsync(string command)
    {
        var number = ++_commands;
        await _provider.TypeLineAsync($"{number} {command}");
        return (await _provider.LineAsync($"{number}: ")).Split(' ')[1];
    }

    private async Task<HttpStatusCode> StatusOfAsync(string token)
    {
        using var response = await SendAsync(token, Visit);
        return response.StatusCode;
    }

    private async Task<HttpResponseMessage> SendAsync(string token, string line, string? user = null)
    {
        using var request = new HttpRequestMessage(new(line.Split(' ')[0]), line.Split(' ')[1]);
        request.Headers.Authorization = new("Bearer", token);
        request.Content = line == Visit ? JsonContent.Create(new { }) : null;
        if (user is not null)
            request.Headers.Add(GrainCaller.Header, user);
        return await _http.SendAsync(request, Cancelled);
    }

    private async Task ExpectAsync(string token, string line, HttpStatusCode status, string part, string? user = null)
    {
        using var response = await SendAsync(token, line, user);
        var body = await response.Content.ReadAsStringAsync(Cancelled);
        Assert.True(
            response.StatusCode == status && body.Contains(part, StringComparison.Ordinal),
            $"{line}: expected {status} with '{part}', but got {response.StatusCode} {body}"
        );
    }
}

public interface ILobby : IReplicatedGrain, IGrainWithStringKey
{
    Task<string> Visit();
}

public sealed record LobbyVisited(string? Name);

[Authorize, AllowRead(GrainData.Events)]
public sealed class Lobby : ReplicatedGrain, ILobby
{
    public Task<string> Visit()
    {
        Publish(new LobbyVisited(CallerName));
        return Task.FromResult($"{CallerName} teller={IsInRole("teller")} boss={IsInRole("boss")}");
    }
}
