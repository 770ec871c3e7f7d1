using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests;

// One application as private and as public grains, which share their code. Each answer names its call's position
// among the successful writes. So a test learns the order from the answers alone, and can repeat it on the public grains.

/// <param name="Position">The number of successful writes so far, including this call.</param>
/// <param name="Time">What a write saw as the time.</param>
public sealed record StockAnswer(long Position, DateTimeOffset? Time, string Text);

/// <param name="Position">That of the write which has disclosed this.</param>
public sealed record StockAnnouncement(long Position, long Units);

public sealed class StockException(long position, string message) : Exception(message)
{
    public long Position { get; } = position;
}

public interface IStockMethods
{
    [Authorize(Roles = "trader")]
    Task<StockAnswer> DepositQuillwortSpores(long units, string note);

    [Authorize(Roles = "trader")]
    Task<StockAnswer> Move(string to, long units);

    /// <summary>Writes about a kibibyte for each note.</summary>
    [Authorize(Roles = "trader")]
    Task<StockAnswer> Annotate(int count, string note);

    [Authorize(Roles = "trader")]
    Task<StockAnswer> Announce();

    [Authorize(Roles = "trader")]
    Task<StockAnswer> Close();

    [Authorize(Roles = "trader, regulator"), ReadOnly]
    Task<StockAnswer> Inspect();

    [GrainsOnly]
    Task Receive(long units);
}

public interface ITallyMethods
{
    [GrainsOnly]
    Task<long> Advance();

    [GrainsOnly, ReadOnly]
    Task<long> Position();

    [GrainsOnly, OneWay]
    Task CountLater(long units);

    [GrainsOnly]
    Task RemindIn(TimeSpan delay);

    /// <summary>Scheduled work has no position, so its effects are sums, which do not depend on the order.</summary>
    [Authorize(Roles = "trader"), ReadOnly]
    Task<string> Sums();
}

public abstract class StockBase(IReplicatedDictionary<long, string> notes) : ReplicatedGrain, IStockMethods
{
    private long _units;

    protected long Units => _units;

    protected virtual long Bonus => 0;

    protected abstract ITallyMethods Tally { get; }

    public async Task<StockAnswer> DepositQuillwortSpores(long units, string note)
    {
        _units += units + Bonus;
        var stamp = await StampAsync(note);
        notes.Add(stamp.Position * 1000, note);
        Publish(stamp);
        await Tally.CountLater(units);
        return stamp;
    }

    public async Task<StockAnswer> Move(string to, long units)
    {
        await GetStock(to).Receive(units); // first, so that a failure has something to undo
        if (units > _units)
            throw new StockException(
                await Tally.Position(),
                $"{Key} has {_units} {StockSecrets.Failure}, not {units}."
            );
        _units -= units;
        await Tally.RemindIn(TimeSpan.FromMilliseconds(units % 5 * 200));
        return await StampAsync(to);
    }

    public async Task<StockAnswer> Annotate(int count, string note)
    {
        var stamp = await StampAsync(note);
        for (var i = 0; i < count; i++)
            notes.Add((stamp.Position * 1000) + i, note.PadRight(1024, '.'));
        return stamp;
    }

    public async Task<StockAnswer> Announce()
    {
        var stamp = await StampAsync("announced");
        OnAnnounced(new(stamp.Position, _units));
        return stamp;
    }

    public async Task<StockAnswer> Close()
    {
        var stamp = await StampAsync("closed");
        DeleteGrain();
        return stamp;
    }

    public async Task<StockAnswer> Inspect() =>
        new(await Tally.Position(), null, $"{Describe()}, the last is {notes.Values.LastOrDefault()}");

    public Task Receive(long units) => Task.FromResult(_units += units);

    protected abstract IStockMethods GetStock(string key);

    protected abstract void OnAnnounced(StockAnnouncement announcement);

    private async Task<StockAnswer> StampAsync(string text) => new(await Tally.Advance(), Now, $"{Describe()}: {text}");

    private string Describe() => $"{StockSecrets.Result} for {CallerName}, {_units} units, {notes.Count} notes";
}

public abstract class TallyBase : ReplicatedGrain, ITallyMethods, IRemindable
{
    private long _position;
    private long _counted;
    private long _reminded;

    public Task<long> Advance() => Task.FromResult(++_position);

    public Task<long> Position() => Task.FromResult(_position);

    public Task CountLater(long units) => Task.FromResult(_counted += units);

    public Task RemindIn(TimeSpan delay) => RegisterOrUpdateReminder($"{_position}", delay, Timeout.InfiniteTimeSpan);

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.FromResult(++_reminded);

    public Task<string> Sums() => Task.FromResult($"{_position} writes, {_counted} counted, {_reminded} reminded");
}

[Private]
public interface IBladderwortStock : IStockMethods, IReplicatedGrain, IGrainWithStringKey;

[Private]
public interface IPrivateTally : ITallyMethods, IReplicatedGrain, IGrainWithIntegerKey;

[KeepHistory, AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History, Roles = "trader")]
public sealed class BladderwortStock(
    [FromKeyedServices("notes")] IReplicatedDictionary<long, string> notes,
    [Trusted] Func<long> bonus
) : StockBase(notes), IBladderwortStock
{
    [Indexed]
    public long ByUnits => Units;

    /// <summary>Lets a party run other code than it claims to.</summary>
    protected override long Bonus => bonus();

    protected override ITallyMethods Tally => GrainFactory.GetGrain<IPrivateTally>(0);

    protected override IStockMethods GetStock(string key) => GrainFactory.GetGrain<IBladderwortStock>(key);

    protected override void OnAnnounced(StockAnnouncement announcement) => Disclose(announcement);
}

public sealed class PrivateTally : TallyBase, IPrivateTally;

public interface IPublicBladderwortStock : IStockMethods, IReplicatedGrain, IGrainWithStringKey;

public interface IPublicTally : ITallyMethods, IReplicatedGrain, IGrainWithIntegerKey;

[KeepHistory, AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History, Roles = "trader")]
public sealed class PublicBladderwortStock([FromKeyedServices("notes")] IReplicatedDictionary<long, string> notes)
    : StockBase(notes),
        IPublicBladderwortStock
{
    [Indexed]
    public long ByUnits => Units;

    protected override ITallyMethods Tally => GrainFactory.GetGrain<IPublicTally>(0);

    protected override IStockMethods GetStock(string key) => GrainFactory.GetGrain<IPublicBladderwortStock>(key);

    protected override void OnAnnounced(StockAnnouncement announcement) { }
}

public sealed class PublicTally : TallyBase, IPublicTally;
