using System.Security.Claims;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>Lets the load process's client serve users, who live in the same process.</summary>
internal sealed class WebServer(PbftClient client, PbftClient authority) : IAsyncDisposable
{
    private const string Domain = Workload.Domain;

    private readonly List<ECDsa> _keys = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private WebApplication? _app;

    private ICallRelay Relay => field ??= new CallRelay(client);

    /// <summary>Gives the client its grant, which only the users who do not sign need.</summary>
    public async Task StartAsync()
    {
        await authority.AllowUsersAsync(client.Id, new(Domain, []));
        Audit.Expect("caller's name", $"user-0@{Domain}", await SignIn(0).GetGrain<IBank>(0).NameOfCaller());
    }

    /// <summary>Returns a client for each user of a workload. Users who sign are enrolled on their first use.</summary>
    public async Task<IPbftClient[]> GetUsersAsync(Workload workload)
    {
        var users = Enumerable.Range(0, workload.Users);
        if (!workload.Has(Features.Signed))
            return [.. users.Select(SignIn)];
        if (_keys is [])
        {
            await ServeRelayAsync();
            _keys.AddRange(users.Select(static _ => ECDsa.Create(ECCurve.NamedCurves.nistP256)));
            await Task.WhenAll(SignersOf(Relay).Select(EnrollAsync));
        }

        return [.. SignersOf(workload.Has(Features.Http) ? new HttpCallRelay(_http, new(_app!.Urls.Single())) : Relay)];
    }

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        _keys.ForEach(static key => key.Dispose());
        return _app?.DisposeAsync() ?? default;
    }

    /// <summary>Serves the relay on loopback. A relay needs a cluster with a ledger.</summary>
    private async Task ServeRelayAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRoutingCore().AddSingleton(Relay);
        _app = builder.Build();
        _app.MapPbftRelay("/");
        await _app.StartAsync();
    }

    private Task EnrollAsync(SigningClient user)
    {
        var name = $"{user.Id}@{Domain}";
        return authority.EnrollSigningUserAsync(user.CreateConsent(name), name, []);
    }

    private IPbftClient SignIn(int user) =>
        client.ForUser(new(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, $"user-{user}")], "password")), Domain);

    private IEnumerable<SigningClient> SignersOf(ICallRelay relay) =>
        _keys.Select(key => new SigningClient(key, client.Cluster, relay));
}
