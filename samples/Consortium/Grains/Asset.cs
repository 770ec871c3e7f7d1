using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Consortium;

/// <summary>A thing with one owner. A registrar of the owner's organisation may also give it away or delete it.</summary>
public interface IAsset : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IAsset> ById => new(nameof(Asset.Id));
    static IndexName<IAsset> ByOwner => new(nameof(Asset.Owner));
    static IndexName<IAsset> BySize => new(nameof(Asset.Size));
    static IndexName<IAsset> ByColourAndValue => new(nameof(Asset.ColourAndValue));

    [Authorize(Roles = "registrar")]
    Task Create(Facts facts);

    [Authorize]
    Task Give(string to);

    /// <summary>Frees space: deletes the asset with its history. One entry remains, which says who did that.</summary>
    [Authorize, AllowWhenFull]
    Task Delete();

    /// <summary>Keeps the caller's asset from changing until its auction releases it.</summary>
    [GrainsOnly(typeof(IAuction))]
    Task Reserve();

    [GrainsOnly(typeof(IAuction))]
    Task Release(string owner);

    [AllowAnonymous, ReadOnly]
    Task<Facts> Read();

    [AllowAnonymous, ReadOnly]
    Task<bool> IsThere();
}

/// <param name="Size">In centimetres.</param>
/// <param name="Value">The registrar's estimate.</param>
public sealed record Facts(string Colour, int Size, string Owner, long Value);

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.History)]
public sealed class Asset : ReplicatedGrain, IAsset
{
    private const int MaxTextLength = 100;

    private Facts? _facts;
    private bool _isReserved;

    [Indexed]
    public string Id => Key;

    [Indexed]
    public string? Owner => _facts?.Owner;

    [Indexed]
    public int? Size => _facts?.Size;

    [Indexed]
    public (string Colour, long Value)? ColourAndValue => _facts is null ? null : (_facts.Colour, _facts.Value);

    private Facts Facts => _facts ?? throw new KeyNotFoundException($"There is no asset {Key}.");

    public Task Create(Facts facts)
    {
        if (_facts is not null)
            throw new InvalidOperationException($"The name {Key} is taken.");
        if (facts is not { Colour.Length: > 0 and <= MaxTextLength, Owner.Length: > 0 and <= MaxTextLength })
            throw new ArgumentException($"A colour and an owner have 1 to {MaxTextLength} characters each.");
        Names.RequireShort(Key);
        _facts = facts;
        return Task.CompletedTask;
    }

    public Task Give(string to)
    {
        RequireControl();
        _facts = Facts with { Owner = to };
        return GrainFactory.GetGrain<IAccount>(to).RequireOpen();
    }

    public Task Delete()
    {
        RequireControl();
        DeleteGrain();
        EraseHistory();
        return Task.CompletedTask;
    }

    public Task Reserve()
    {
        RequireControl();
        if (CallerName != Owner)
            throw new UnauthorizedAccessException($"Only its owner can sell {Key}.");
        _isReserved = true;
        return Task.CompletedTask;
    }

    public Task Release(string owner)
    {
        _isReserved = false;
        _facts = Facts with { Owner = owner };
        return Task.CompletedTask;
    }

    public Task<Facts> Read() => Task.FromResult(Facts);

    public Task<bool> IsThere() => Task.FromResult(Exists);

    private void RequireControl()
    {
        // A role means the same in all domains, so the role alone would reach the assets of other organisations.
        var isSameOrganisation = Names.DomainOf(Facts.Owner) == CallerDomain;
        if (CallerName != Owner && !(isSameOrganisation && IsInRole("registrar")))
            throw new UnauthorizedAccessException($"The asset {Key} is not yours.");
        if (_isReserved)
            throw new InvalidOperationException($"The asset {Key} is at auction.");
    }
}
