using System.Globalization;
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Consortium;

/// <summary>Queries the indexes, and reads the grains that it finds. So one receipt proves a whole list.</summary>
public interface ICatalog : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Finds assets by <c>owner</c>, <c>colour</c> or <c>size</c>.</summary>
    [AllowAnonymous, ReadOnly]
    Task<AssetPage> Find(string field, string value, int limit = 50, string? after = null);

    /// <summary>Lists assets by their ids. An empty bound leaves that end open.</summary>
    [AllowAnonymous, ReadOnly]
    Task<AssetPage> Between(string from, string before, int limit = 50, string? after = null);

    /// <summary>Lists four auctions. Anybody can displace those, so a bidder must remember the ids of their own.</summary>
    [AllowAnonymous, ReadOnly]
    Task<Standing[]> LatestAuctions();

    /// <summary>Gives away all assets of a colour, and returns their number. If one refuses, none changes.</summary>
    [Authorize(Roles = "registrar")]
    Task<int> GiveAll(string colour, string to);
}

/// <param name="Next">Pass it as <c>after</c> to get the next page; null on the last page.</param>
public sealed record AssetPage(List<ListedAsset> Items, string? Next);

public sealed record ListedAsset(string Id, Facts Facts);

/// <summary>Stores nothing, because the replicas keep the indexes.</summary>
public sealed class Catalog : ReplicatedGrain, ICatalog
{
    public Task<AssetPage> Find(string field, string value, int limit, string? after)
    {
        var (index, range) = field switch
        {
            "owner" => (IAsset.ByOwner, ValueRange.Of(value)),
            "colour" => (IAsset.ByColourAndValue, ValueRange.Of(value)),
            "size" => (IAsset.BySize, ValueRange.Of(int.Parse(value, CultureInfo.InvariantCulture))),
            _ => throw new ArgumentException("Search by owner, colour or size."),
        };
        return Load(FindKeys(index, range, after, limit));
    }

    public Task<AssetPage> Between(string from, string before, int limit, string? after)
    {
        var range = ValueRange.All.From(from);
        return Load(FindKeys(IAsset.ById, before == "" ? range : range.Before(before), after, limit));
    }

    public async Task<Standing[]> LatestAuctions()
    {
        var found = FindKeys(IAuction.ByOpeningTime, ValueRange.All.Descending(), limit: 4);
        var auctions = await Task.WhenAll(found.Keys.Select(id => GrainFactory.GetGrain<IAuction>(id).Show()));
        return [.. auctions.OfType<Standing>()];
    }

    public async Task<int> GiveAll(string colour, string to)
    {
        var found = FindKeys(IAsset.ByColourAndValue, ValueRange.Of(colour));
        if (found.Next is not null)
            throw new InvalidOperationException($"Too many assets are {colour}. Give them one by one.");
        foreach (var id in found.Keys)
            await GrainFactory.GetGrain<IAsset>(id).Give(to);
        return found.Keys.Count;
    }

    private async Task<AssetPage> Load(IndexPage found)
    {
        List<ListedAsset> items = [];
        foreach (var id in found.Keys)
            items.Add(new(id, await GrainFactory.GetGrain<IAsset>(id).Read()));
        return new(items, found.Next);
    }
}
