using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;

/// <summary>Keeps one order, whose members have the types that generated clients tend to lose.</summary>
public interface IOrderDesk : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<Order?> Load();

    Task Save(Order order);

    /// <summary>Returns the note that it replaces.</summary>
    Task<Sealed<Remark>?> Confide(Sealed<Remark> note);

    /// <summary>Adds to the order's id, and returns the sum. Throws if the addend is negative.</summary>
    Task<long> Renumber(long by = 2);

    [ReadOnly]
    Task<string?> Describe(Dictionary<string, Urgency>? urgencies);
}

/// <summary>A generated enum numbers the members from 0, so its 1 is not <see cref="Low"/>.</summary>
public enum Urgency
{
    Low = 1,

    [JsonStringEnumMemberName("very-high")]
    High,
}

public abstract record Payment(long Cents);

[Alias("by-card")]
public sealed record Card(long Cents, decimal Rate) : Payment(Cents);

public sealed record Cash(long Cents) : Payment(Cents);

public record Remark(string Text);

public sealed record Complaint(string Text, Remark? About) : Remark(Text);

public union Tender(Cash, long, string?);

public closed record Approval<T>;

public sealed record Approved<T>(T Value) : Approval<T>;

public sealed record Order
{
    public long Id { get; init; } = 9_007_199_254_740_993;

    public long?[] Limits { get; init; } = [long.MinValue, long.MaxValue, 7, null];

    public ulong Hash { get; init; } = ulong.MaxValue;

    public uint Checksum { get; init; } = uint.MaxValue;

    public Int128?[] Wide { get; init; } = [Int128.MinValue, 7, null];

    public decimal[] Prices { get; init; } = [1m / 3, 9.95m, 0.0000001m, 1234567890.1234567m];

    public double[] Weights { get; init; } = [0.1 + 0.2, 1e300, double.NaN];

    public string? Memo { get; init; }

    public int? Count { get; init; } = 3;

    public Urgency? Urgency { get; init; } = GeneratedClients.Urgency.High;

    public DateTimeOffset Placed { get; init; } = new(2030, 1, 2, 3, 4, 5, TimeSpan.FromHours(2));

    public DateOnly Due { get; init; } = new(2030, 12, 31);

    public byte[] Seal { get; init; } = [1, 2, 255];

    public Commitment Offer { get; init; } = Commitment.Parse(new string('c', 64));

    public (int Floor, string? Room) Place { get; init; } = (1, null);

    public Dictionary<string, long> Totals { get; init; } = new() { ["all"] = long.MaxValue };

    public Payment Payment { get; init; } = new Card(long.MaxValue, 2m / 3);

    public Payment?[] Refunds { get; init; } = [new Cash(5), null];

    public Cash Tip { get; init; } = new(1);

    public Remark Remark { get; init; } = new Complaint("late", new("fragile"));

    public Tender[] Tenders { get; init; } = [new Cash(5), long.MaxValue, "voucher", default];

    public Approval<long> Approval { get; init; } = new Approved<long>(long.MaxValue);
}

public sealed class RenumberingException(long id) : Exception("An id cannot shrink.")
{
    public long Id { get; } = id;
}

[KeepHistory]
[AllowRead(GrainData.Events | GrainData.State | GrainData.History)]
public sealed class OrderDesk : ReplicatedGrain, IOrderDesk
{
    private Order? _order;
    private Sealed<Remark>? _note;

    [Indexed]
    public string? Memo => _order?.Memo;

    public Task<Order?> Load() => Task.FromResult(_order);

    public Task<Sealed<Remark>?> Confide(Sealed<Remark> note)
    {
        (var replaced, _note) = (_note, note);
        return Task.FromResult(replaced);
    }

    public Task Save(Order order)
    {
        _order = order;
        Publish(order);
        return Task.CompletedTask;
    }

    public Task<long> Renumber(long by)
    {
        _order = by < 0 ? throw new RenumberingException(_order!.Id) : _order! with { Id = _order.Id + by };
        return Task.FromResult(_order.Id);
    }

    public Task<string?> Describe(Dictionary<string, Urgency>? urgencies) =>
        Task.FromResult(urgencies?.Values.Single().ToString());
}

/// <summary>Has each kind of data that only the partners' document types.</summary>
public interface IOrderBook : IReplicatedGrain, IGrainWithStringKey
{
    Task File(Order order);

    Task<FileReference> Attach(FileReference scan);

    [Authorize(Roles = "clerk, boss")]
    Task Close();
}

public sealed class OrderBookState
{
    public decimal Turnover { get; set; }

    public Sealed<long>? Reserve { get; set; }
}

[AllowAnonymous, AllowRead(GrainData.Keys | GrainData.State | GrainData.Events)]
public sealed class OrderBook(
    [FromKeyedServices("orders")] IReplicatedDictionary<long, Order> orders,
    [FromKeyedServices("prices")] IReplicatedList<decimal> prices
) : ReplicatedGrain<OrderBookState>, IOrderBook
{
    private Order? _last;

    [Indexed]
    public long? LastId => _last?.Id;

    public Task File(Order order)
    {
        _last = orders.TryAdd(order.Id, new()) ? order : throw new RenumberingException(order.Id);
        prices.Add(State.Turnover += order.Prices[0]);
        Publish(new Cash(order.Id));
        return Task.CompletedTask;
    }

    public Task<FileReference> Attach(FileReference scan) => Task.FromResult(scan);

    public Task Close() => Task.CompletedTask;
}
