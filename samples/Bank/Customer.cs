using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.Hosting;
using OrleansPbft;
using OrleansPbft.Admin;

namespace Bank;

/// <summary>Uses accounts as any grain or Orleans client would. Then it makes two calls that differ.</summary>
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

        await ReadClockAsync(stoppingToken);
        await InventMoneyAsync(stoppingToken);
    }

    /// <summary>Makes a call that has another outcome at each replica. Only that call fails.</summary>
    private async Task ReadClockAsync(CancellationToken stop)
    {
        var branch = grains.GetGrain<IBranch>("london");
        Console.WriteLine();
        Console.WriteLine("Branch/london.Open stores its machine's clock.");
        try
        {
            await branch.Open();
        }
        catch (PbftOperationException failure) when (failure.Status == ExecutionStatus.NotAgreed)
        {
            var report = await FindEventAsync("OutcomesDiffer", stop);
            Console.WriteLine($"  The caller gets: {failure.Message}");
            Console.WriteLine($"  The operator sees: {report}");
        }

        var state = await branch.IsOpen() ? "open" : "still closed";
        var balance = await grains.GetGrain<IAccount>("bob").Deposit(5);
        Console.WriteLine($"The branch is {state}, and the bank goes on: bob pays in 5 cents, and has {balance}.");
    }

    /// <summary>Makes a call that has another outcome at one replica. The outcome of the other three counts.</summary>
    private async Task InventMoneyAsync(CancellationToken stop)
    {
        Console.WriteLine();
        Console.WriteLine("At one replica, Clerk/clerk.CloseDay gives mallory 1,000,000 cents.");
        string? report;
        do
        {
            // If the primary changes just now, the replicas try the call again, and the bribed trial is discarded.
            Clerk.Bribe();
            await grains.GetGrain<IClerk>("clerk").CloseDay();
            report = await FindEventAsync("Outvoted", stop);
        } while (report is null);

        var balance = await grains.GetGrain<IAccount>("mallory").Balance();
        Console.WriteLine($"  The operator sees: {report}");
        Console.WriteLine(
            $"The invented money is gone, and mallory has {balance}. The dashboard shows the rest. Ctrl-C stops."
        );
    }

    /// <summary>
    /// Waits for an event of the silo, as 'pbft status events' lists them. Returns null after about ten seconds.
    /// </summary>
    private async Task<string?> FindEventAsync(string kind, CancellationToken stop)
    {
        var address = new Uri(server.Features.Get<IServerAddressesFeature>()!.Addresses.First());
        for (var attempt = 0; attempt < 100; attempt++)
        {
            await Task.Delay(100, stop);
            try
            {
                var events = await EventListDocument.FetchAsync(address, cancellationToken: stop);
                if (events.Items.FirstOrDefault(what => what.Kind == kind) is { } found)
                    return found.Text;
            }
            catch (PbftConnectionException slow) // the first request builds all routes, which takes long on a busy machine
            {
                Console.WriteLine($"  Asking again: {slow.Message}");
            }
        }

        return null;
    }
}
