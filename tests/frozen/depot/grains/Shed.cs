using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft;

namespace Depot;

public interface IShed : IReplicatedGrain, IGrainWithStringKey
{
    [AllowAnonymous]
    Task Lease(string owner);

    /// <summary>Deletes the shed, and keeps its history.</summary>
    [AllowAnonymous]
    Task Demolish();

    /// <summary>Until then, each parcel and each item for the shed fails.</summary>
    [AllowAnonymous]
    Task Open();

    [ReadOnly, AllowAnonymous]
    Task<bool> IsOpen();

    /// <summary>Sends each parcel by a one-way call.</summary>
    [AllowAnonymous]
    Task Send(string shed, string[] parcels);

    /// <summary>A parcel whose name begins with "heavy" needs the crane.</summary>
    [OneWay, AllowAnonymous]
    Task Receive(string parcel);

    [AllowAnonymous]
    Task Announce(string stream, string key, string item);

    /// <summary>Subscribes to the stream bells/all.</summary>
    [AllowAnonymous]
    Task Listen(bool handlesErrors);

    /// <summary>Stores so many more characters, or with 0 removes them all.</summary>
    [AllowAnonymous]
    Task Stow(int characters);

    /// <summary>Lists what the shed has received, in order.</summary>
    [ReadOnly, AllowAnonymous]
    Task<string> List();
}

public interface ICrane : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Subscribes to the stream bells/all.</summary>
    [AllowAnonymous]
    Task Listen();

    [AllowAnonymous]
    Task Lift(string parcel);

    /// <summary>Lists the crane's parcels, items and errors, in order.</summary>
    [ReadOnly, AllowAnonymous]
    Task<string> List();
}

[KeepHistory(Days = 36_500), ImplicitStreamSubscription("post"), AllowSubscribers(typeof(IShed), typeof(ICrane))]
[AllowRead(GrainData.State), AllowRead(GrainData.History, OwnerOnly = true)]
public sealed class Shed(
    [FromKeyedServices("received")] IReplicatedList<string> received,
    [FromKeyedServices("ballast")] IReplicatedList<string> ballast
) : ReplicatedGrain, IShed, IAsyncObserver<string>
{
    private string? _owner;
    private bool _isOpen;

    protected override IEnumerable<string> Owners => _owner is null ? [] : [_owner];

    public Task Lease(string owner) => Task.FromResult(_owner = owner);

    public Task Demolish()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task Open() => Task.FromResult(_isOpen = true);

    public Task<bool> IsOpen() => Task.FromResult(_isOpen);

    public async Task Send(string shed, string[] parcels)
    {
        foreach (var parcel in parcels)
            await GrainFactory.GetGrain<IShed>(shed).Receive(parcel);
    }

    public async Task Receive(string parcel)
    {
        if (!_isOpen)
            throw new InvalidOperationException($"{Key} is closed for {parcel}.");
        if (parcel.StartsWith("heavy", StringComparison.Ordinal))
            await GrainFactory.GetGrain<ICrane>("crane").Lift(parcel);
        received.Add(parcel);
    }

    public Task Announce(string stream, string key, string item) => StreamOf(stream, key).OnNextAsync(item);

    public Task Listen(bool handlesErrors) =>
        handlesErrors
            ? StreamOf("bells", "all").SubscribeAsync(OnBell, OnMissed)
            : StreamOf("bells", "all").SubscribeAsync(OnBell);

    public Task Stow(int characters)
    {
        if (characters > 0)
            ballast.Add(new string('x', characters));
        while (characters == 0 && ballast.Count > 0)
            ballast.RemoveAt(ballast.Count - 1);
        return Task.CompletedTask;
    }

    public Task<string> List() => Task.FromResult(string.Join(' ', received));

    public Task OnNextAsync(string item, StreamSequenceToken? token = null) => Receive(item);

    public Task OnErrorAsync(Exception ex) => throw new InvalidOperationException($"{Key} takes no errors.");

    private IAsyncStream<string> StreamOf(string stream, string key) =>
        this.GetStreamProvider("any").GetStream<string>(stream, key);

    private Task OnBell(string item, StreamSequenceToken? token) => Receive(item);

    private Task OnMissed(Exception error)
    {
        received.Add("error");
        return Task.CompletedTask;
    }
}

/// <summary>Edition 2 has a migration that fails until the shed "power" is open. Work that needs the crane is held.</summary>
[AllowRead(GrainData.State)]
public sealed class Crane([FromKeyedServices("lifted")] IReplicatedList<string> lifted) : ReplicatedGrain, ICrane
{
    private bool _listens;

    public async Task Listen()
    {
        if (!_listens)
            await this.GetStreamProvider("any").GetStream<string>("bells", "all").SubscribeAsync(OnBell, OnMissed);
        _listens = true;
    }

    public Task Lift(string parcel)
    {
        lifted.Add(parcel);
        return Task.CompletedTask;
    }

    public Task<string> List() => Task.FromResult(string.Join(' ', lifted));

    private Task OnBell(string item, StreamSequenceToken? token) => Lift(item);

    private Task OnMissed(Exception error) => Lift("error");

#if !EDITION_1
    [Migration(1)]
    private async Task Electrify()
    {
        if (!await GrainFactory.GetGrain<IShed>("power").IsOpen())
            throw new InvalidOperationException("The crane has no power.");
    }
#endif
}
