using System.Net.Http.Json;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Admin;

namespace Bank;

/// <summary>Uses accounts as any grain or Orleans client would. Then replica 3 invents money.</summary>
internal sealed class Customer(IGrainFactory grains, IServer server, IHostApplicationLifetime silo) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource();
        silo.ApplicationStarted.Register(started.SetResult);
        await started.Task.WaitAsync(stoppingToken);

        var (alice, bob) = (grains.GetGrain<IAccount>("alice"), grains.GetGrain<IAccount>("bob"));
        Console.WriteLine($"alice pays in 100 cents, and has {await alice.Deposit(100)}.");
        await alice.Transfer("bob", 30);
        Console.WriteLine(
            $"alice pays 30 cents to bob. alice has {await alice.Balance()}, bob has {await bob.Balance()}."
        );
        try
        {
            await bob.Transfer("alice", -70);
        }
        catch (InvalidOperationException refusal)
        {
            Console.WriteLine($"{refusal.Message} alice has {await alice.Balance()}, bob has {await bob.Balance()}.");
        }

        var address = new Uri(server.Features.Get<IServerAddressesFeature>()!.Addresses.First());
        await InventMoneyAsync(address, stoppingToken);
        var mallory = grains.GetGrain<IAccount>("mallory");
        Console.WriteLine(
            $"Replica 3 has given mallory 1,000,000 cents. mallory pays in 1 cent, and has {await mallory.Deposit(1)}."
        );

        // Replicas compare their states at each checkpoint, so keep the bank busy until the next one.
        EventDocument[] events;
        do
        {
            await bob.Deposit(0);
            events = (await EventListDocument.FetchAsync(address, cancellationToken: stoppingToken)).Items;
        } while (!Has("DifferenceFound") || !Has("TransferCompleted"));

        foreach (
            var what in events.Where(static what =>
                what.Kind is "StateDiverged" or "TransferCompleted" or "DifferenceFound"
            )
        )
            Console.WriteLine($"  {what.Text}");
        Console.WriteLine(
            $"The invented money is gone, and mallory has {await mallory.Balance()}. The dashboard shows the rest. Ctrl-C stops."
        );

        bool Has(string kind) => events.Any(what => what.Kind == kind);
    }

    /// <summary>
    /// Pauses replica 3 while the others close the day. So it is the last one, for which <see cref="Clerk"/> cheats.
    /// </summary>
    private async Task InventMoneyAsync(Uri address, CancellationToken stop)
    {
        using var http = new HttpClient { BaseAddress = address };
        (await http.PostAsJsonAsync("/v1/replicas/3/fault", new { mode = "crash" }, stop)).EnsureSuccessStatusCode();
        await grains.GetGrain<IClerk>("clerk").CloseDay();
        while (Clerk.Executions < 3)
            await Task.Delay(10, stop);
        (await http.DeleteAsync("/v1/replicas/3/fault", stop)).EnsureSuccessStatusCode();
        while (Clerk.Executions < 4)
            await Task.Delay(10, stop);
    }
}
