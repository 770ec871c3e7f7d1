// The code of docs/guides/grains.md.
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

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
}
