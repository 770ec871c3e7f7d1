using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Stands for whatever differs between machines, hangs or crashes.</summary>
[Trusted]
public interface IMachine
{
    string Meddle();
}

[Private]
public interface IAgreement : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Returns the total.</summary>
    [Authorize(Roles = "billing")]
    Task<long> Charge(long cents);

    [Authorize(Roles = "billing, regulator"), ReadOnly]
    Task<long> Total();

    /// <summary>Discloses the total that many times, and then fails if it is negative.</summary>
    Task Net(int times = 1);

    Task Store(int first, int count, int bytes);

    Task Forget();

    [ReadOnly]
    Task<long> CountBytes();

    Task<string> Echo(string text);

    [ReadOnly]
    Task<string> Describe();

    [ReadOnly]
    Task<DateTimeOffset> GetTime();

    Task<string> Meddle();

    /// <summary>Sets a reminder that charges one cent. If its name is "meddle", it does that first.</summary>
    Task Remind(string name, TimeSpan delay);
}

public sealed record NetAmount([property: Id(0)] long Cents);

[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events)]
public sealed class Agreement(
    [FromKeyedServices("records")] IReplicatedDictionary<int, byte[]> records,
    IMachine machine
) : ReplicatedGrain, IAgreement, IRemindable
{
    private long _total;
    private string _meddled = "";

    public Task<long> Charge(long cents)
    {
        Publish(new NetAmount(cents));
        return Task.FromResult(_total += cents);
    }

    public Task<long> Total() => Task.FromResult(_total);

    public Task Net(int times = 1)
    {
        for (var i = 0; i < times; i++)
            Disclose(new NetAmount(_total));
        return _total < 0 ? throw new InvalidOperationException("The total is negative.") : Task.CompletedTask;
    }

    public Task Store(int first, int count, int bytes)
    {
        for (var i = first; i < first + count; i++)
            records[i] = new byte[bytes];
        return Task.CompletedTask;
    }

    public Task Forget()
    {
        records.Clear();
        return Task.CompletedTask;
    }

    public Task<long> CountBytes() => Task.FromResult(records.Values.Sum(static bytes => (long)bytes.Length));

    public Task<string> Echo(string text) => Task.FromResult(text.Length > 100_000 ? text[..100_000] : text);

    public Task<string> Describe() => Task.FromResult($"{CallerName} of {CallerDomain}");

    public Task<DateTimeOffset> GetTime() => Task.FromResult(Now);

    public Task<string> Meddle() => Task.FromResult(_meddled = machine.Meddle());

    public Task Remind(string name, TimeSpan delay) => RegisterOrUpdateReminder(name, delay, Timeout.InfiniteTimeSpan);

    public async Task ReceiveReminder(string reminderName, TickStatus status)
    {
        if (reminderName == "meddle")
            await Meddle();
        _total++;
    }
}

public interface IClearingHouse : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<long> Owed();

    Task Forge();
}

/// <summary>A public grain that acts on the disclosures of the circle whose id is its key.</summary>
[ImplicitStreamSubscription(Disclosure.Stream)]
public sealed class ClearingHouse : ReplicatedGrain, IClearingHouse, IAsyncObserver<Disclosure>
{
    private long _owed;

    public Task<long> Owed() => Task.FromResult(_owed);

    public Task Forge() =>
        this.GetStreamProvider("any")
            .GetStream<Disclosure>(Disclosure.Stream, Key)
            .OnNextAsync(new(Key, 0, nameof(NetAmount), "{}", Now));

    public Task OnNextAsync(Disclosure item, StreamSequenceToken? token = null) =>
        Task.FromResult(_owed += item.Read<NetAmount>().Cents);

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
