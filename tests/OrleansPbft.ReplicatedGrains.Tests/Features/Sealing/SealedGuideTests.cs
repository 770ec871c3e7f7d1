using Microsoft.AspNetCore.Authorization;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Testing;

#pragma warning disable xUnit1051 // the guide's calls have no cancellation token

namespace OrleansPbft.ReplicatedGrains.Tests.Sealing;

public interface IAuction : IReplicatedGrain, IGrainWithStringKey
{
    Task Offer(Sealed<long> price);

    [ReadOnly]
    Task<Sealed<long>> OfferOf(string bidder);
}

[Authorize, AllowRead(GrainData.Changes)]
public sealed class Auction([FromKeyedServices("offers")] IReplicatedDictionary<string, Sealed<long>> offers)
    : ReplicatedGrain,
        IAuction
{
    public async Task Offer(Sealed<long> price) =>
        offers[CallerName!] = price.IsSealedFor("seller", "regulator")
            ? price
            : throw new OperationRejectedException("Seal the price for the seller and the regulator.");

    public async Task<Sealed<long>> OfferOf(string bidder) => offers[bidder];
}

/// <summary>Runs the code of docs/guides/secrets.md.</summary>
public sealed class SealedGuideTests
{
    [Fact]
    public async Task A_bidder_seals_and_a_reader_opens()
    {
        var client = new ReplicatedGrainTester(typeof(Auction));
        using SealingKey key = client.CreateSealingKey("seller"),
            regulator = client.CreateSealingKey("regulator");
        client.SignInAs("ada@bank");

        var auction = client.GetGrain<IAuction>("lot-7");
        await auction.Offer(await client.SealAsync(1200L, auction, ["seller", "regulator"]));

        long price = (await auction.OfferOf("ada@bank")).Open(key);

        Assert.Equal(1200, price);
        var partial = await client.SealAsync(1L, auction, ["seller"]);
        await Assert.ThrowsAnyAsync<Exception>(() => auction.Offer(partial));
        Assert.Equal(1200, (await auction.OfferOf("ada@bank")).Open(regulator));
    }

    [Fact]
    public async Task A_projection_opens_values_and_sets_aside_those_that_do_not_open()
    {
        await using var rig = new Hosts();
        await rig.UseAsync("SQLite");
        using SealingKey lost = rig.Tester.CreateSealingKey("seller"),
            regulator = rig.Tester.CreateSealingKey("regulator");
        await OfferAsync("lot-6", 5);
        using var key = rig.Tester.CreateSealingKey("seller");
        await OfferAsync("lot-7", 1200);

        var running = await rig.StartHostAsync(projection =>
            projection
                .From<IAuction>()
                .MapCollection("offers", (string lot, KeyValuePair<string, Sealed<long>> offer) =>
                    new OfferRow { Price = offer.Value.Open(key) }
                )
        );

        Assert.Equal(1, await Hosts.WaitAsync(running));
        Assert.Equal(1200, rig.Query(static book => book.Offers.Single().Price));
        Assert.Contains("cannot open this value", rig.Refused.Single().Reason, StringComparison.Ordinal);

        async Task OfferAsync(string lot, long price)
        {
            var auction = rig.Tester.GetGrain<IAuction>(lot);
            await auction.Offer(await rig.Tester.SealAsync(price, auction, ["seller", "regulator"]));
        }
    }

    internal sealed class OfferRow : ProjectedRow
    {
        public long Price { get; init; }
    }

    internal sealed class Book(DbContextOptions<Book> options) : DbContext(options)
    {
        public DbSet<OfferRow> Offers => Set<OfferRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    private sealed class Hosts() : ProjectionHosts<Book>(typeof(Auction));
}
