// The code of docs/guides/clients.md.
using System.Security.Claims;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft;

namespace Snippets.ScaleOut;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task<long> Deposit(long cents);

    Task<long> GetBalance();
}

public interface ITeller : IGrainWithStringKey
{
    Task Pay(string invoice, long cents);
}

public sealed class Teller(IPbftClient client) : Grain, ITeller
{
    public Task Pay(string invoice, long cents) =>
        GrainFactory.GetGrain<IAccount>("alice").WithCallId(invoice).Deposit(cents);

    private Task<long> BalanceFor(ClaimsPrincipal user) =>
        client.ForUser(user, "bank-a").GetGrain<IAccount>("alice").GetBalance();
}

public static class Examples
{
    public static void AddSilo(WebApplicationBuilder builder)
    {
        builder.UseOrleans(silo =>
        {
            silo.UseRedisClustering("redis:6379").ConfigureEndpoints(siloPort: 11111, gatewayPort: 0);
            if (builder.Configuration["Replica"] is { } folder)
                silo.AddPbftOrleansClusterMember(folder); // on four silos

            // On every silo, after AddPbftOrleansClusterMember:
            silo.AddPbftClient(client => client.UseOrleans().Folder = "cluster/client")
                .AddPbftStreams("replicated")
                .UseReplicaTls();
        });
    }

    public static void AddWebServer(WebApplicationBuilder builder)
    {
        builder.Services.AddPbftClient(client => client.Folder = "cluster/client");
        var app = builder.Build();
        app.MapGet("/balance", (PbftClient client) => client.GetGrain<IAccount>("alice").GetBalance());
        app.MapHealthChecks("/ready");
    }
}
