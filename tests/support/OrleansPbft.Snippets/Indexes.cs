// The code of docs/guides/indexes.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Indexes;

public sealed record Facts(string Owner, string Colour, int Size);

public interface IAsset : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IAsset> ByOwner => new("Owner");
    static IndexName<IAsset> ByLook => new("Look");

    [Authorize(Roles = "registrar")]
    Task Register(Facts facts);

    [Authorize(Roles = "registrar")]
    Task Give(string to);
}

[AllowRead(GrainData.Keys | GrainData.State, Roles = "auditor")]
public sealed class Asset : ReplicatedGrain, IAsset
{
    private Facts? _facts;

    [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
    public string? Owner => _facts?.Owner;

    [Indexed]
    public (string Colour, int Size)? Look => _facts is null ? null : (_facts.Colour, _facts.Size);

    public Task Register(Facts facts) => Task.FromResult(_facts = facts);

    public Task Give(string to) => Task.FromResult(_facts = _facts! with { Owner = to });
}

public static class Usage
{
    public static async Task Find(IPbftClient client)
    {
        var page = await client.FindKeysAsync(IAsset.ByOwner, ValueRange.Of("alice"), limit: 50);
        if (page.Next is not null)
            page = await client.FindKeysAsync(IAsset.ByOwner, ValueRange.Of("alice"), after: page.Next, limit: 50);
    }
}

public interface IDealer : IReplicatedGrain, IGrainWithStringKey
{
    Task GiveSome(string colour, string to);
}

[Authorize]
public sealed class Dealer : ReplicatedGrain, IDealer
{
    public async Task GiveSome(string colour, string to)
    {
        foreach (var key in FindKeys(IAsset.ByLook, ValueRange.Of(colour), limit: 100).Keys)
            await GrainFactory.GetGrain<IAsset>(key).Give(to);
    }
}
