using OrleansPbft;

namespace Shops;

/// <summary>Renames Cents and adds Currency. Only the sales of version 1 have the default currency.</summary>
public sealed record Sale(
    [property: Id(0)] int Number,
    [property: Id(1)] int Price,
    [property: Id(2)] string Currency = "EUR"
)
{
    public static Sale Of(int number, int cents) => new(number, cents, "CHF");

    public override string ToString() => $"sale {Number} for {Price} {Currency}";
}

/// <summary>Renames Sale.</summary>
public sealed record Payment([property: Id(0)] Sale Order, [property: Id(1)] string Terms) : IOutboxRequest<Sale>;

/// <summary>Renames Cents and adds Limit.</summary>
public sealed class ShopState
{
    public const int TextVersion = 2;

    [Id(0)]
    public long Revenue { get; private set; }

    [Id(1)]
    public int Limit { get; set; } = 500;

    public void Add(int cents) => Revenue += cents;

    public override string ToString() => $"total {Revenue} of {Limit}";
}

/// <summary>Adds Currency and Note.</summary>
public sealed record Voucher(int Cents, string Currency = "EUR", string? Note = null);

/// <summary>Adds Currency, which a caller of version 1 skips.</summary>
public sealed record Takings(int Cents, string Currency = "EUR");
