// The code of docs/guides/events.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Events;

public sealed record BidPlaced(string Bidder, long Cents);

public interface IAuction : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize]
    Task Bid(long cents);
}

[AllowRead(GrainData.Events)] // every client may subscribe
public sealed class Auction : ReplicatedGrain, IAuction
{
    private long _highest;

    public Task Bid(long cents)
    {
        if (cents <= _highest)
            throw new InvalidOperationException($"Bid more than {_highest} cents.");
        _highest = cents;
        Publish(new BidPlaced(CallerName!, cents));
        return Task.CompletedTask;
    }
}

public static class Usage
{
    public static async Task Subscribe(IPbftClient client, CancellationToken stop)
    {
        EventPosition? lastPosition = null;
        await foreach (var change in client.WatchAsync<IAuction>(key: "vase", after: lastPosition, stop))
        {
            if (change.TryGet<BidPlaced>(out var bid))
                Console.WriteLine($"{bid.Bidder} bids {bid.Cents} for {change.Key}");
            lastPosition = change.Position;
        }
    }
}
