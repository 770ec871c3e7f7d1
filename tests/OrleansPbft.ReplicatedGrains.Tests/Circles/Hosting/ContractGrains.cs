using System.Security.Cryptography;
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests.Hosting;

[Private]
public interface IContract : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "billing")]
    Task<long> Charge(long cents);

    /// <summary>Discloses the total, and then fails if asked to.</summary>
    [Authorize(Roles = "billing")]
    Task Close(bool fails);

    [Authorize(Roles = "billing")]
    Task Send(string streams);

    /// <summary>Has another result in each host.</summary>
    [Authorize(Roles = "billing")]
    Task<string> Guess();

    [Authorize(Roles = "billing, regulator"), ReadOnly]
    Task<long> Total();
}

public interface IDues : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<long> Total();
}

public sealed record ContractFields(long Cents);

[KeepHistory, AllowRead(GrainData.Keys | GrainData.State | GrainData.History | GrainData.Changes, Roles = "billing")]
public sealed class Contract : ReplicatedGrain, IContract
{
    private long _cents;

    public Task<long> Charge(long cents) => Task.FromResult(_cents += cents);

    public Task Close(bool fails)
    {
        Disclose(new ContractFields(_cents));
        return fails ? throw new InvalidOperationException("Not yet.") : Task.CompletedTask;
    }

    public Task Send(string streams) => this.GetStreamProvider("any").GetStream<long>(streams, Key).OnNextAsync(_cents);

    [Trusted]
    public Task<string> Guess() => Task.FromResult(RandomNumberGenerator.GetHexString(32));

    public Task<long> Total() => Task.FromResult(_cents);
}

[ImplicitStreamSubscription(Disclosure.Stream), ImplicitStreamSubscription("dues"), AllowAnonymous]
public sealed class Dues : ReplicatedGrain, IDues, IAsyncObserver<Disclosure>
{
    private long _cents;

    public Task<long> Total() => Task.FromResult(_cents);

    public Task OnNextAsync(Disclosure item, StreamSequenceToken? token = null) =>
        Task.FromResult(_cents += item.Read<ContractFields>().Cents);

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
