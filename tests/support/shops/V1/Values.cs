using OrleansPbft;

namespace Shops;

/// <summary>Serves as collection entry, stream item, argument of an observer, and answer of the outbox.</summary>
public sealed record Sale([property: Id(0)] int Number, [property: Id(1)] int Cents)
{
    public static Sale Of(int number, int cents) => new(number, cents);

    public override string ToString() => $"sale {Number} for {Cents} EUR";
}

public sealed record Payment([property: Id(0)] Sale Sale, [property: Id(1)] string Terms) : IOutboxRequest<Sale>;

public sealed class ShopState
{
    public const int TextVersion = 1;

    [Id(0)]
    public long Cents { get; private set; }

    public void Add(int cents) => Cents += cents;

    public override string ToString() => $"total {Cents}";
}

public sealed record Voucher(int Cents);

/// <summary>Serves as result, stream item, and argument of an observer.</summary>
public sealed record Takings(int Cents);
