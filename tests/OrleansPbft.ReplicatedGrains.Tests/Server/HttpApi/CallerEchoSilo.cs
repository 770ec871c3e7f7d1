using System.Net;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// A silo with <see cref="CallerTests.CallerEchoGrain"/>, a ledger and both tokens. Its own key is a role authority, so
/// it has rights that must not pass to the application.
/// </summary>
public sealed class CallerEchoSilo : IAsyncLifetime
{
    internal const string Operator = "the-operators-token";
    internal const string Application = "the-applications-token";
    internal const int MaxOperations = 64;

    private readonly KeyPair _key = KeyPair.Create();
    private readonly KeyPair _webKey = KeyPair.Create();
    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };
    private IHost _host = null!;

    internal ClientId Id => _key.ClientId;

    /// <summary>The client of a second role authority.</summary>
    internal PbftClient Web { get; private set; } = null!;

    internal IServiceProvider Services => _host.Services;

    internal EndpointServer Server => Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _host = await HostTests.StartAsync(
            typeof(CallerTests.CallerEchoGrain),
            options =>
            {
                options.RoleAuthority = $"{_webKey.ClientId},{Id}";
                options.Protocol = options.Protocol with { LedgerMiB = 16 };
            },
            add: silo =>
            {
                silo.Configuration["Pbft:Http:Token"] = Operator;
                silo.Configuration["Pbft:Http:ApplicationToken"] = Application;
                silo.Configuration["Pbft:Http:MaxOperationsInFlight"] = $"{MaxOperations}";
                silo.AddPbftEndpoints("http://127.0.0.1:0").Services.AddSingleton(new CallerKey(() => _key));
            }
        );
        _http.BaseAddress = new($"{Server.Urls.First()}/v1/");
        var web = new PbftClientOptions { Key = _webKey, RequestTimeout = SafetyNet.Limit };
        Web = await PbftClient.ConnectAsync(web.UseOrleans(Services.GetRequiredService<IClusterClient>()), Cancelled);
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await Web.DisposeAsync();
        await _host.StopAndDisposeAsync();
        _key.Dispose();
        _webKey.Dispose();
    }

    /// <summary>Sends a request, and returns as soon as the headers have arrived.</summary>
    /// <param name="line">The method, the path and perhaps a body, separated by spaces.</param>
    internal Task<HttpResponseMessage> SendAsync(string token, string line, string? user = null) =>
        SendAsync(token, line, user is null ? [] : [(GrainCaller.Header, user)]);

    /// <inheritdoc cref="SendAsync(string, string, string?)"/>
    internal async Task<HttpResponseMessage> SendAsync(string token, string line, (string Name, string Value)[] headers)
    {
        var parts = line.Split(' ', 3);
        using var request = new HttpRequestMessage(new(parts[0]), parts[1]);
        request.Headers.Authorization = new("Bearer", token);
        if (parts is [_, _, var body])
            request.Content = new StringContent(body, Encoding.UTF8, "application/json");
        foreach (var (name, value) in headers)
        {
            if (request.Headers.TryAddWithoutValidation(name, value))
                continue;
            request.Content!.Headers.Remove(name);
            Assert.True(request.Content.Headers.TryAddWithoutValidation(name, value));
        }

        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancelled);
    }

    /// <summary>Asserts the status of an answer and a part of its body, and returns the body.</summary>
    /// <inheritdoc cref="SendAsync(string, string, string?)"/>
    internal async Task<string> ExpectAsync(string token, string line, string? user, HttpStatusCode status, string part)
    {
        using var response = await SendAsync(token, line, user);
        Assert.Equal((line, status), (line, response.StatusCode));
        var body = await response.Content.ReadAsStringAsync(Cancelled);
        Assert.Contains(part, body, StringComparison.Ordinal);
        return body;
    }
}
