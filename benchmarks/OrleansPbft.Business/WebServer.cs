#if !BEFORE_RC3
using System.Security.Claims;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>Lets the load process's client serve users, who live in the same process.</summary>
/// <param name="folder">The client's folder, with the <see cref="Workload.AuthorityKey"/>.</param>
internal sealed class WebServer(PbftClient client, string folder) : IAsyncDisposable
{
    private readonly List<ECDsa> _keys = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private WebApplication? _app;

    private ICallRelay Relay => field ??= new CallRelay(client);

    /// <summary>Gives the client its grant, enrolls a key for each user, and serves the relay on loopback.</summary>
    public async Task StartAsync(int users)
    {
        const string Domain = Workload.Domain;
        await using var authority = await PbftClient.ConnectAsync(
            new() { Folder = folder, KeyFile = Path.Combine(folder, Workload.AuthorityKey) }
        );
        using var serverKey = KeyFile.Load(Path.Combine(folder, "client.pem"));
        await authority.EnrollAsync(KeyConsent.Create(serverKey, Domain), $"web@{Domain}", []);
        await authority.AllowUsersAsync(client.Id, new(Domain, []));
        _keys.AddRange(Enumerable.Range(0, users).Select(static _ => ECDsa.Create(ECCurve.NamedCurves.nistP256)));
        await Task.WhenAll(
            SignersOf(Relay)
                .Select(user => authority.EnrollUserAsync(user.CreateConsent(Domain), $"{user.Id}@{Domain}", []))
        );

        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRoutingCore().AddSingleton(Relay);
        _app = builder.Build();
        _app.MapPbftRelay("/");
        await _app.StartAsync();
    }

    /// <summary>Returns the clients that the callers of a workload use in turn.</summary>
    public IPbftClient[] ClientsOf(CallerKind kind) =>
        kind switch
        {
            CallerKind.User => [.. Enumerable.Range(0, _keys.Count).Select(SignIn)],
            CallerKind.Signer => [.. SignersOf(Relay)],
            CallerKind.SignerOverHttp => [.. SignersOf(new HttpCallRelay(_http, new(_app!.Urls.Single())))],
            _ => [client],
        };

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        _keys.ForEach(static key => key.Dispose());
        return _app?.DisposeAsync() ?? default;
    }

    private IPbftClient SignIn(int user) =>
        client.ForUser(
            new(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, $"user-{user}")], "password")),
            Workload.Domain
        );

    private IEnumerable<SigningClient> SignersOf(ICallRelay relay) =>
        _keys.Select(key => new SigningClient(key, client.Cluster, relay));
}
#endif
