using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.Attacks;

/// <summary>A careless grain, whose callers decide how much it does.</summary>
public interface IWorkloadGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task<long> Increment();

    [ReadOnly]
    Task<long> Compute(int rounds);

    Task Write(int from, int count);

    [ReadOnly]
    Task<int> LookUp(int from, int count);

    Task Clear();

    /// <summary>Has another result at each replica.</summary>
    Task<int> Differ();

    /// <summary>Makes one-way calls that write. They do nothing after two seconds, so that they end with their attack.</summary>
    Task WriteLater(int calls, int count);

    [OneWay]
    Task WriteUntil(DateTimeOffset deadline, int count);

    Task<Guid> Order(string member, int chars);
}

/// <summary>A grain whose state, events and changes everybody may read.</summary>
public interface IReadableGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task SetText(int chars);

    Task Append(int chars);

    Task Announce(int events);
}

/// <summary>A grain with a history.</summary>
public interface IHistoryGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Write();

    Task WriteTo(string other, int entries);
}

public sealed record Note(string Text) : IOutboxRequest<int>;

[AllowRead(GrainData.State)]
public sealed class WorkloadGrain([FromKeyedServices("items")] IReplicatedDictionary<int, long> items)
    : ReplicatedGrain,
        IWorkloadGrain
{
    /// <summary>The keys of the items are scattered below this number.</summary>
    public const int Capacity = 100_003;

    private long _version;

    public Task<long> Increment() => Task.FromResult(++_version);

    public Task<long> Compute(int rounds)
    {
        var sum = 0m;
        for (var i = 1; i <= rounds; i++)
            sum += 1m / i;
        return Task.FromResult((long)sum);
    }

    public Task Write(int from, int count)
    {
        _version++;
        for (var i = from; i < from + count; i++)
            items[Scatter(i)] = _version;
        return Task.CompletedTask;
    }

    public Task<int> LookUp(int from, int count) =>
        Task.FromResult(Enumerable.Range(from, count).Count(i => items.ContainsKey(Scatter(i))));

    [Trusted]
    public Task<int> Differ() => Task.FromResult(Environment.ProcessId);

    public Task Clear()
    {
        items.Clear();
        return Task.CompletedTask;
    }

    public async Task WriteLater(int calls, int count)
    {
        for (var i = 0; i < calls; i++)
            await GrainFactory.GetGrain<IWorkloadGrain>(Key).WriteUntil(Now.AddSeconds(2), count);
    }

    public Task WriteUntil(DateTimeOffset deadline, int count) =>
        Now < deadline ? Write(Random.Next(Capacity), count) : Task.CompletedTask;

    public Task<Guid> Order(string member, int chars) =>
        Task.FromResult(Outbox.Send(member, new Note(new('x', chars)), OnAnswer));

    private static int Scatter(int index) => (int)(index * 7919L % Capacity);

    private Task OnAnswer(OutboxResult<int> result) => Task.FromResult(_version = result.Answer);
}

[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.Changes)]
public sealed class ReadableGrain : ReplicatedGrain, IReadableGrain
{
    private string _text = "";

    [Indexed]
    public string Text => _text;

    public Task SetText(int chars) => Task.FromResult(_text = new(_text.StartsWith('x') ? 'y' : 'x', chars));

    public Task Append(int chars) => Task.FromResult(_text += new string('x', chars));

    public Task Announce(int events)
    {
        for (var i = 0; i < events; i++)
            Publish(new Note(""));
        return Task.CompletedTask;
    }
}

[KeepHistory, AllowRead(GrainData.History | GrainData.State)]
public sealed class HistoryGrain : ReplicatedGrain, IHistoryGrain
{
    private long _entries;

    public Task Write() => Task.FromResult(++_entries);

    public async Task WriteTo(string other, int entries)
    {
        for (var i = 0; i < entries; i++)
            await GrainFactory.GetGrain<IHistoryGrain>(other).Write();
    }
}
