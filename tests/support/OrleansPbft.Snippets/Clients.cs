// The code of docs/guides/clients.md.
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

namespace Snippets.Clients;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task<long> Deposit(long cents);
}

public static class Examples
{
    public static async Task Connect()
    {
        var options = new PbftClientOptions { Endpoints = [new("http://127.0.0.1:5080")], KeyFile = "me.pem" };
        await using var client = await PbftClient.ConnectAsync(options);
        var balance = await client.GetGrain<IAccount>("alice").Deposit(100);
    }

    public static void Configure(WebApplicationBuilder builder)
    {
        builder.Services.AddPbftClient().Configure<PbftClientOptions>(builder.Configuration.GetSection("Pbft:Client"));
    }
}
