// The code of docs/guides/grains.md.
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;
using OrleansPbft.Testing;
using Xunit;

namespace Snippets.Grains;

public interface IConcert : IReplicatedGrain, IGrainWithStringKey
{
    Task<int> Book(int seats);

    [ReadOnly]
    Task<int> FreeSeats();
}

[AllowAnonymous] // every client may call
public sealed class Concert : ReplicatedGrain, IConcert
{
    private int _free = 100; // fields are stored after each call

    public Task<int> Book(int seats)
    {
        if (seats < 1 || seats > _free)
            throw new InvalidOperationException($"{Key} has {_free} free seats.");
        _free -= seats;
        return Task.FromResult(_free);
    }

    public Task<int> FreeSeats() => Task.FromResult(_free);
}

public interface IFestival : IReplicatedGrain, IGrainWithStringKey
{
    Task BookWeekend(int seats);
}

[AllowAnonymous]
public sealed class Festival : ReplicatedGrain, IFestival
{
    public async Task BookWeekend(int seats)
    {
        await GrainFactory.GetGrain<IConcert>("friday").Book(seats);
        await GrainFactory.GetGrain<IConcert>("saturday").Book(seats);
    }
}

public sealed class FestivalTests
{
    [Fact]
    public async Task A_weekend_is_booked_whole_or_not_at_all()
    {
        var grains = new ReplicatedGrainTester(typeof(Concert), typeof(Festival));
        await grains.GetGrain<IConcert>("saturday").Book(99);

        await Assert.ThrowsAsync<InvalidOperationException>(() => grains.GetGrain<IFestival>("summer").BookWeekend(2));

        Assert.Equal(100, await grains.GetGrain<IConcert>("friday").FreeSeats());
    }
}

public static class Usage
{
    public static int Host(string[] args)
    {
        return PbftHost.Run(args);
    }

    public static async Task CallAsClient()
    {
        await using var client = await PbftClient.ConnectAsync(
            new() { Endpoints = [new("http://127.0.0.1:5080")], KeyFile = "alice.pem" }
        );
        var free = await client.GetGrain<IConcert>("friday").Book(2);
    }

    public static void UseTimeAndRandomValues()
    {
        var expires = DateTime.UtcNow.AddDays(1); // the time on which the replicas have agreed
        var ticketId = Guid.NewGuid(); // the same at every replica
    }

    public static async Task CallWithId(PbftClient client)
    {
        try
        {
            await client.GetGrain<IConcert>("friday").WithCallId("order-4711").Book(2);
        }
        catch (PbftException unknown) when (unknown.MayHaveExecuted)
        {
            Console.WriteLine("Unknown. Repeat the call with the id order-4711.");
        }
        catch (InvalidOperationException)
        {
            Console.WriteLine("Sold out. That is final, so a new try needs a new id.");
        }
    }
}
