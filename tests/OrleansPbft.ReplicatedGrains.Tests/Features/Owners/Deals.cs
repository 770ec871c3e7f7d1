using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests.Owners;

public interface IDeal : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Stores the parties, adds a note, and publishes an event.</summary>
    Task Share(params string?[] parties);

    /// <summary>Erases the history, and then does the same as <see cref="Share"/>.</summary>
    Task ShareAnew(params string[] parties);

    Task Close(bool erase = false);

    Task ShareAndClose(params string[] parties);

    Task Announce(string stream);

    Task Follow(string stream);

    Task<int> CountItems();
}

public sealed record Shared(int Parties);

/// <summary>Each derived class is a version of the same grain type.</summary>
public abstract class DealBase(IReplicatedList<string> notes) : ReplicatedGrain, IDeal
{
    public const GrainData Everything =
        GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History | GrainData.Changes;

    private int _items;

    [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
    public string? First => Parties is [{ Length: < 100 } first, ..] ? first : null;

    protected string[] Parties { get; private set; } = [];

    public Task Share(params string?[] parties)
    {
        Parties = parties!;
        notes.Add("shared");
        Publish(new Shared(parties.Length));
        return Task.CompletedTask;
    }

    public Task ShareAnew(params string[] parties)
    {
        EraseHistory();
        return Share(parties);
    }

    public Task Close(bool erase = false)
    {
        DeleteGrain();
        if (erase)
            EraseHistory();
        return Task.CompletedTask;
    }

    public Task ShareAndClose(params string[] parties)
    {
        Parties = parties;
        Publish(new Shared(parties.Length));
        return Close();
    }

    public Task Announce(string stream) => News(stream).OnNextAsync(1);

    public Task Follow(string stream) => News(stream).SubscribeAsync(OnItem);

    public Task<int> CountItems() => Task.FromResult(_items);

    private Task<int> OnItem(int item, StreamSequenceToken? token) => Task.FromResult(_items++);

    private IAsyncStream<int> News(string key) => this.GetStreamProvider("any").GetStream<int>("news", key);
}

[KeepHistory, AllowRead(Everything, OwnerOnly = true), AllowRead(GrainData.History, Roles = "auditor")]
public sealed class OwnedDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes)
{
    protected override IEnumerable<string> Owners => Parties;
}

[KeepHistory, AllowRead(Everything, OwnerOnly = true)]
public sealed class KeyedDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes);

[AllowRead(Everything, OwnerOnly = true)]
public sealed class SilentDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes);

/// <summary>Names only the first party.</summary>
[KeepHistory, AllowRead(Everything, OwnerOnly = true)]
public sealed class NarrowDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes)
{
    protected override IEnumerable<string> Owners => Parties.Take(1);
}

/// <summary>A service changes its owners, while its code stays the same.</summary>
[Trusted, KeepHistory, AllowRead(Everything, OwnerOnly = true)]
public sealed class ServiceDeal(
    [FromKeyedServices("notes")] IReplicatedList<string> notes,
    Func<string, string> convert
) : DealBase(notes)
{
    protected override IEnumerable<string> Owners => Parties.Select(convert);
}

/// <summary>Leaves nothing for its owners when it is deleted. Its override has a narrower type.</summary>
[AllowRead(GrainData.State, OwnerOnly = true)]
public sealed class BriefDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes)
{
    protected override string[] Owners => Parties;
}

/// <summary>Its first party says what the getter does wrong. The getter is lazy, so that happens in the enumeration.</summary>
[AllowRead(GrainData.State, OwnerOnly = true)]
public sealed class FaultyDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes)
{
    protected override IEnumerable<string> Owners => Parties is ["endless"] ? Endless() : Parties.Select(Resolve);

    private static IEnumerable<string> Endless()
    {
        while (true)
            yield return "";
    }

    private string Resolve(string party) =>
        party switch
        {
            "throw" => throw new InvalidOperationException("secret"),
            "time" => $"{DateTime.UtcNow.Ticks}",
            "random" => $"{Guid.NewGuid()}",
            "caller" => CallerName!,
            "call" => $"{GrainFactory.GetGrain<IDeal>("other").CountItems().IsCompleted}",
            "write" => $"{Announce("a").IsCompleted}",
            _ => party,
        };
}

public sealed class CachingDeal([FromKeyedServices("notes")] IReplicatedList<string> notes) : DealBase(notes)
{
    [NonSerialized]
    private string? _cached;

    protected override IEnumerable<string> Owners => [_cached ??= Key];
}
