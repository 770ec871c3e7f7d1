using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Harbour;

public interface ITally : IReplicatedGrain, IGrainWithStringKey
{
    static CollectionName<ITally, KeyValuePair<string, int>> Counts => new("counts");

    /// <summary>
    /// Counts a token, and has it counted again by a one-way call and by a stream item. It also publishes the token, and
    /// tells the observers. Returns how many calls this grain has counted.
    /// </summary>
    Task<long> Count(string token);

    [OneWay]
    Task Echo(string token);

    Task Subscribe(ITallyObserver observer);
}

public interface ITallyObserver : IGrainObserver
{
    Task OnCounted(string token);
}

public sealed record Counted([property: Id(0)] string Token);

/// <summary>Takes the load. The grains KEY, KEY/call and KEY/item must each count each token once.</summary>
[KeepHistory, ImplicitStreamSubscription("tokens")]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]
public sealed class Tally([FromKeyedServices("counts")] IReplicatedDictionary<string, int> counts)
    : ReplicatedGrain,
        ITally,
        IAsyncObserver<string>
{
    private readonly ReplicatedObserverManager<ITallyObserver> _observers = new(TimeSpan.FromDays(1));
    private long _total;

    [Indexed]
    public long Total => _total;

    public async Task<long> Count(string token)
    {
        await Echo(token);
        Publish(new Counted(token));
        await GrainFactory.GetGrain<ITally>($"{Key}/call").Echo(token);
        await this.GetStreamProvider("any").GetStream<string>("tokens", $"{Key}/item").OnNextAsync(token);
        await _observers.Notify(observer => observer.OnCounted(token));
        return _total;
    }

    public Task Echo(string token)
    {
        counts[token] = counts.TryGetValue(token, out var count) ? count + 1 : 1;
        _total++;
        return Task.CompletedTask;
    }

    public Task Subscribe(ITallyObserver observer)
    {
        _observers.Subscribe(observer, observer);
        return Task.CompletedTask;
    }

    public Task OnNextAsync(string item, StreamSequenceToken? token = null) => Echo(item);

    public Task OnErrorAsync(Exception ex) => Echo($"missed:{ex.Message}");
}
