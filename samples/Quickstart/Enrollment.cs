using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.Hosting;
using OrleansPbft;

namespace Quickstart;

/// <summary>Gives the key in alice.pem the name "alice" and the role "teller", as soon as the cluster serves.</summary>
internal sealed class Enrollment(KeyPair alice, IServer server, IHostApplicationLifetime silo) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource();
        silo.ApplicationStarted.Register(started.SetResult);
        await started.Task.WaitAsync(stoppingToken);

        var address = server.Features.Get<IServerAddressesFeature>()!.Addresses.First();
        await using var authority = await PbftClient.ConnectAsync(
            new() { Endpoints = [new(address)], KeyFile = "alice.pem" },
            stoppingToken
        );
        await authority.SetRolesAsync(alice.ClientId, "alice", ["teller"], stoppingToken);
        Console.WriteLine("alice is a teller. Her console is: dotnet run --project client -- --key alice.pem");
    }
}
