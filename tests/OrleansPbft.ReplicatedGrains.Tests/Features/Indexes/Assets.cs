using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

public sealed record Facts([property: AllowNull] string Owner, string? Colour = "red", int Size = 1);

public interface IAsset : IReplicatedGrain, IGrainWithStringKey
{
    /// <param name="facts">Null deletes the asset.</param>
    Task Store(Facts? facts);

    Task StoreAndFail(Facts facts);

    /// <summary>Stores the facts, and has another asset look for those of an owner before this call ends.</summary>
    Task<string> StoreAndFind(Facts? facts, string owner);

    /// <summary>Catches a failed change of another asset, and looks for the owner's assets.</summary>
    Task<string> TryAndFind(string other, Facts facts);

    [ReadOnly]
    Task<string> Find(string owner);

    Task CountLater(string owner);

    Task StoreLater(Facts facts);

    [OneWay]
    Task Receive(Facts facts);

    /// <summary>Sets the size to the number of an owner's assets.</summary>
    [OneWay]
    Task Count(string owner);
}

public interface IBasket : IReplicatedGrain, IGrainWithStringKey
{
    Task<string> AddAndFind(string item, int count);

    Task<string> LabelAndFind(string? label);
}

/// <summary>Each derived class is a version of the same grain type.</summary>
[AllowRead(GrainData.Keys | GrainData.State, Roles = "auditor")]
[AllowRead(GrainData.Keys, Roles = "lister")]
[AllowRead(GrainData.State, Roles = "viewer")]
[AllowRead(GrainData.Keys | GrainData.State, OwnerOnly = true)]
public abstract class AssetBase : ReplicatedGrain, IAsset
{
    protected Facts? Facts { get; set; }

    public Task Store(Facts? facts)
    {
        Facts = facts;
        if (facts is null)
            DeleteGrain();
        return Task.CompletedTask;
    }

    public async Task StoreAndFail(Facts facts)
    {
        await Asset($"{Key}-part").Store(facts);
        throw new InvalidOperationException(await StoreAndFind(facts, facts.Owner));
    }

    public async Task<string> StoreAndFind(Facts? facts, string owner)
    {
        if (facts is null)
            DeleteGrain();
        else
            Facts = facts;
        return await Asset("finder").Find(owner);
    }

    public async Task<string> TryAndFind(string other, Facts facts)
    {
        try
        {
            await Asset(other).StoreAndFail(facts);
            return "no failure";
        }
        catch (InvalidOperationException failure)
        {
            return $"{failure.Message} / {await Find(facts.Owner)}";
        }
    }

    public Task<string> Find(string owner) => Task.FromResult(string.Join(' ', KeysOf(owner)));

    public Task CountLater(string owner) => Asset(Key).Count(owner);

    public Task StoreLater(Facts facts) => Asset(Key).Receive(facts);

    public Task Receive(Facts facts) => Store(facts);

    public Task Count(string owner) => Store(new("counter", Size: KeysOf(owner).Count));

    protected IAsset Asset(string key) => GrainFactory.GetGrain<IAsset>(key);

    private IReadOnlyList<string> KeysOf(string owner) => FindKeys<IAsset>(new("Owner"), ValueRange.Of(owner)).Keys;
}

public sealed class PlainAsset : AssetBase;

public sealed class IndexedAsset : AssetBase
{
    [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
    internal string? Owner => Facts?.Owner;

    [Indexed, AllowRead(GrainData.Keys, Roles = "painter")]
    internal (string? Colour, int Size)? Look => Facts is null ? null : (Facts.Colour, Facts.Size);
}

public sealed class TrimmingAsset : AssetBase
{
    [Indexed]
    public string? Owner => Facts is null ? null : Normalize(Facts.Owner);

    private static string Normalize(string name) => string.Concat(name.Where(static sign => sign != ' '));
}

/// <summary>Has the getter of <see cref="TrimmingAsset"/>, with other tokens and generated names.</summary>
public sealed class ExtendedAsset : AssetBase
{
    [Indexed]
    public int? Digits => Facts?.Owner.Count(static sign => sign <= '9');

    [Indexed]
    public string? Owner => Facts is null ? null : WithoutSpaces(Facts.Owner);

    private static string WithoutSpaces(string name) => string.Concat(name.Where(static sign => sign != ' '));
}

/// <summary>Differs from <see cref="TrimmingAsset"/> in one constant, two calls away from the getter.</summary>
public sealed class HyphenAsset : AssetBase
{
    [Indexed]
    public string? Owner => Facts is null ? null : Normalize(Facts.Owner);

    private static string Normalize(string name) => string.Concat(name.Where(static sign => sign != '-'));
}

[Trusted]
public sealed class ServiceAsset(Func<string, string> convert) : AssetBase
{
    [Indexed]
    public string Owner => convert(Facts!.Owner);
}

[Trusted]
public sealed class VersionedAsset(Func<string, string> convert) : AssetBase
{
    [Indexed(Version = 2)]
    public string Owner => convert(Facts!.Owner);
}

public sealed class DatedAsset : AssetBase
{
    [Indexed]
    public string? Owner => Exists ? Facts?.Owner : null;

    [Indexed, Id(0)]
    public DateTime Created { get; } = DateTime.UtcNow;
}

/// <summary>The owner's name selects what the getter does wrong.</summary>
public sealed class FaultyAsset : AssetBase
{
    [Indexed]
    public string? Owner =>
        Facts?.Owner switch
        {
            "throw" => Facts.Owner[100..],
            "loop" => Loop(),
            "time" => $"{DateTime.UtcNow.Ticks}",
            "random" => $"{Guid.NewGuid()}",
            "caller" => CallerName,
            "call" => $"{Asset("other").Store(new("ann")).IsCompleted}",
            "query" => ListKeys<IAsset>().Next,
            "delete" => $"{Store(null).IsCompleted}",
            "change" => (Facts = Facts with { Size = Facts.Size + 1 }).Owner,
            var owner => owner,
        };

    private string Loop()
    {
        var rounds = 0;
        while (Facts is not null)
            rounds++;
        return $"{rounds}";
    }
}

public sealed class CachingState
{
    public string? Stored { get; set; }

    [field: NonSerialized]
    public string Cache { get; set; } = "";
}

public sealed class CachingAsset : AssetBase
{
    public CachingState? Details { get; set; }

    [Indexed]
    public string? Cached => Details?.Cache;

    [Indexed]
    public string? Initializing => (Details ?? new()).Stored;
}

public sealed class InvalidAsset : AssetBase
{
    [NonSerialized]
    private string? _cached;

    [Indexed]
    public static int Shared => 1;

    [Indexed]
    public double Weight => Key.Length;

    [Indexed]
    public string Cached => _cached ??= Key;

    [Indexed]
    public (int, int, int, int, int, int, int, int, int) Wide { get; set; }

    [AllowRead(GrainData.Keys)]
    public string Unmarked => Key;

    [Indexed, AllowRead(GrainData.State)]
    public string Readable => Key;

    [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
    public int Owned => Key.Length;
}

public sealed class BasketState
{
    public string? Label { get; set; }
}

/// <summary>Has no fields, so it exists only while it has a state or an item.</summary>
[AllowRead(GrainData.Keys | GrainData.State)]
public sealed class Basket([FromKeyedServices("items")] IReplicatedList<string> items)
    : ReplicatedGrain<BasketState>,
        IBasket
{
    [Indexed]
    public int Items => items.Count;

    [Indexed]
    public string Label => State.Label ?? "";

    public Task<string> AddAndFind(string item, int count)
    {
        items.Add(item);
        return Task.FromResult(Find(nameof(Items), ValueRange.Of(count)));
    }

    public Task<string> LabelAndFind(string? label)
    {
        if (label is not null)
            State.Label = label;
        return Task.FromResult($"{Find(nameof(Label), ValueRange.All)} / {Find(nameof(Label), ValueRange.All)}");
    }

    private string Find(string index, ValueRange range) => string.Join(' ', FindKeys<IBasket>(new(index), range).Keys);
}
