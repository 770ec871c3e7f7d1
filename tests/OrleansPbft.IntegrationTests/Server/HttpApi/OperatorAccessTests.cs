using System.Net;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>The operators of a member's silo, whose tokens are in its folder. The other members do not run.</summary>
[Trait("Category", "Long")]
public sealed class OperatorAccessTests : IAsyncLifetime
{
    private const string Ada = "the-token-of-ada";
    private const string Bob = "the-token-of-bob";
    private const string Eve = "the-token-of-eve";

    private readonly MemberFolders _members = new(LinkedCluster.FreeAddresses(4));
    private readonly CapturedLog _log = new();
    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };
    private IHost _host = null!;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string TokenFile => Path.Combine(_members[0], ConfigFolder.Token);

    private EndpointServer Server => _host.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();

    public async ValueTask InitializeAsync()
    {
        WriteTokens($"ada {Ada}\nbob {Bob}\n");
        // Use another content root, so that the console's appsettings.json is not loaded.
        var builder = Host.CreateApplicationBuilder(
            new HostApplicationBuilderSettings { ContentRootPath = Path.GetDirectoryName(_members[0]) }
        );
        builder.Logging.ClearProviders().AddProvider(_log);
        builder.UseOrleans(silo =>
            silo.UseSmallDirectoryCache()
                .UseSingleSiloClustering()
                .AddPbftFederationMember(_members[0])
                .AddPbftEndpoints("http://127.0.0.1:0")
        );
        _host = builder.Build();
        await _host.StartAsync(Cancelled);
        _http.BaseAddress = new(Server.Urls.First(static url => url.StartsWith("http:", StringComparison.Ordinal)));
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _host.StopAndDisposeAsync();
        _log.Dispose();
        _members.Dispose();
    }

    /// <summary>Asks every endpoint with each of its methods, so a new one is tested as soon as it exists.</summary>
    [Fact]
    public async Task Every_endpoint_that_is_not_public_logs_its_operator()
    {
        _http.DefaultRequestHeaders.Add("X-Forwarded-For", "203.0.113.7");
        var (logged, polled) = (new List<string>(), new SortedSet<string>(StringComparer.Ordinal));
        foreach (var endpoint in Server.Endpoints.OfType<RouteEndpoint>())
        {
            var route = endpoint.RoutePattern.RawText!;
            // OwnHostTests lists what is public. Clients sign their own requests.
            if (endpoint.Metadata.GetMetadata<IAllowAnonymous>() is not null || route == Core.LinkFrame.ClientPath)
                continue;
            foreach (var method in endpoint.Metadata.GetMetadata<IHttpMethodMetadata>()?.HttpMethods ?? ["GET"])
            {
                var line = $"{method} {Regex.Replace(route, "{.*?}", "0")}?n={logged.Count}";
                var isPolled = endpoint.Metadata.Contains(OperatorLog.Polled);
                using var giveUp = new CancellationTokenSource(); // without a quorum, many answers take long
                Task answer = SendAsync(Ada, line, body: null, giveUp.Token);
                await _log.LineAsync(
                    $"of ada from 127.0.0.1 (forwarded for 203.0.113.7): {(isPolled ? $"{method} {route}" : line)}"
                );
                await giveUp.CancelAsync();
                await answer.ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
                );
                logged.Add($"{method} {route}");
                if (isPolled)
                    polled.Add(logged[^1]);
            }
        }

        using var call = await SendAsync(
            Bob,
            "POST /v1/grains",
            new
            {
                grain = "Safe",
                key = "a",
                call = "Open",
                args = new { code = "sesame" },
            },
            Cancelled
        );

        await _log.LineAsync("of bob has ended with status 400: Open of Safe/a");
        Assert.Superset(
            new HashSet<string> { "POST /v1/backup", "GET /v1/links", "GET /v1/grains/{grain}/state" },
            logged.ToHashSet()
        );
        Assert.Equal(["GET /v1/grains/calls", "GET /v1/traces", "GET /v1/traces/{id}"], polled);
        Assert.Equal((0, 0), (_log.CountOf("the-token-of"), _log.CountOf("sesame")));
    }

    [Fact]
    public async Task A_token_is_withdrawn_alone_and_without_a_restart_and_a_faulty_file_admits_nobody()
    {
        _http.DefaultRequestHeaders.Accept.Add(new("text/event-stream"));
        using var ofAda = await SendAsync(Ada, "GET /v1/events", body: null, Cancelled);
        using var ofBob = await SendAsync(Bob, "GET /v1/events", body: null, Cancelled);
        _http.DefaultRequestHeaders.Accept.Clear();
        var bob = Server.Services.GetRequiredService<HttpAccess>().Operators[1];

        WriteTokens($"#ada {Ada}\nbob {Bob}\neve {Eve}\n");
        await _log.LineAsync("The operators are now: bob, eve");

        Assert.Equal([Bob, Eve], await AdmittedAsync());
        await _log.LineAsync("Refused an unknown token from 127.0.0.1 for GET /v1/links");
        await EndsAsync(ofAda);
        Assert.False(bob.Withdrawal.IsCancellationRequested);

        WriteTokens($"bob {Bob}\neve {Eve}\ntypo\n");
        await _log.LineAsync("Http:Token must be 16 to 256");
        Assert.Empty(await AdmittedAsync());
        await EndsAsync(ofBob);

        WriteTokens($"ada {Ada}");
        await _log.LineAsync("The operators are now: ada");
        Assert.Equal([Ada], await AdmittedAsync());

        File.Delete(TokenFile);
        await _log.LineAsync($"'{TokenFile}'");
        Assert.Empty(await AdmittedAsync());

        static Task EndsAsync(HttpResponseMessage stream) =>
            Assert.ThrowsAsync<HttpRequestException>(() => stream.Content.CopyToAsync(Stream.Null, Cancelled).InTime());
    }

    private async Task<List<string>> AdmittedAsync()
    {
        List<string> admitted = [];
        foreach (var token in new[] { Ada, Bob, Eve, "" })
        {
            using var answer = await SendAsync(token, "GET /v1/links", body: null, Cancelled);
            if (answer.StatusCode != HttpStatusCode.Unauthorized)
                admitted.Add(token);
        }

        return admitted;
    }

    private async Task<HttpResponseMessage> SendAsync(
        string token,
        string line,
        object? body,
        CancellationToken cancelled
    )
    {
        var parts = line.Split(' ');
        using var request = new HttpRequestMessage(new(parts[0]), parts[1]);
        request.Headers.Authorization = token.Length == 0 ? null : new("Bearer", token);
        request.Content = body is null ? null : JsonContent.Create(body);
        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancelled);
    }

    /// <summary>Replaces the file in one step, so that the silo never reads half of it.</summary>
    private void WriteTokens(string text)
    {
        var next = $"{TokenFile}.next";
        File.WriteAllText(next, text);
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(next, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        FileSharing.Replace(next, TokenFile);
    }
}
