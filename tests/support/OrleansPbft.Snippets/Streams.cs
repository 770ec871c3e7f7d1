// The code of docs/guides/events.md.
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.Logging;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;
using OrleansPbft;

namespace Snippets.Streams;

public interface IRadio : IReplicatedGrain, IGrainWithStringKey
{
    [AllowAnonymous]
    Task Play(string song);
}

[AllowRead(GrainData.Events)] // everybody may subscribe
public sealed class Radio : ReplicatedGrain, IRadio
{
    public Task Play(string song) => this.GetStreamProvider("any").GetStream<string>("songs", Key).OnNextAsync(song);
}

public interface IChart : IReplicatedGrain, IGrainWithStringKey;

[ImplicitStreamSubscription("songs")]
public sealed class Chart : ReplicatedGrain, IChart, IAsyncObserver<string>
{
    private int _played;

    public Task OnNextAsync(string song, StreamSequenceToken? token) => Task.FromResult(_played++);

    public Task OnErrorAsync(Exception failure) => Task.CompletedTask; // changes nothing, so the item is kept
}

public interface IListener : IReplicatedGrain, IGrainWithStringKey
{
    Task TuneIn(string station);
    Task TuneOut();
}

[Authorize]
public sealed class Listener : ReplicatedGrain, IListener
{
    private StreamSubscriptionHandle<string>? _subscription;

    public async Task TuneIn(string station) =>
        _subscription = await this.GetStreamProvider("any").GetStream<string>("songs", station).SubscribeAsync(OnSong);

    public Task TuneOut() => _subscription!.UnsubscribeAsync();

    private Task OnSong(string song, StreamSequenceToken? token) => Task.CompletedTask;
}

public interface IDoor : IReplicatedGrain, IGrainWithStringKey
{
    Task Subscribe(IResident resident);
    Task Ring(string visitor);
}

public interface IResident : IGrainObserver
{
    Task OnRing(string visitor);
}

[Authorize]
public sealed class Door : ReplicatedGrain, IDoor
{
    private readonly HashSet<IResident> _residents = [];

    public Task Subscribe(IResident resident) => Task.FromResult(_residents.Add(resident));

    public Task Ring(string visitor) => Task.WhenAll(_residents.Select(resident => resident.OnRing(visitor)));
}

public static class Usage
{
    public static async Task Subscribe(IPbftClient client, long sequenceNumber, int eventIndex)
    {
        var lastToken = new EventSequenceTokenV2(sequenceNumber, eventIndex);

        var songs = client.GetStreamProvider().GetStream<string>("songs", "jazz");
        var subscription = await songs.SubscribeAsync(
            (song, token) => SaveAsync(song, token!.SequenceNumber, token.EventIndex),
            failure => ReportAsync(failure),
            lastToken
        ); // leave it out for the items from now on
    }

    public static async Task Observe(IPbftClient client, ILogger logger, IResident resident)
    {
        var grains = client.GetGrainFactory(logger); // or Orleans' own IGrainFactory
        var reference = grains.CreateObjectReference<IResident>(resident);
        await grains.GetGrain<IDoor>("front").Subscribe(reference);
    }

    private static Task SaveAsync(string song, long sequenceNumber, int eventIndex) => Task.CompletedTask;

    private static Task ReportAsync(Exception failure) => Task.CompletedTask;
}
