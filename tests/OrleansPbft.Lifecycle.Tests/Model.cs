using System.Collections.Immutable;

namespace OrleansPbft.Lifecycle.Tests;

internal enum Feature
{
    State,
    SubscribingGrain,
    SubscribingClient,
    Observer,
    Reminder,
    OutboxHandler,
    OutboxCallback,
    Projection,
    History,
    Index,
}

/// <summary>Something that a feature has delivered or stored.</summary>
/// <param name="Holder">The grain, subscriber or system that has it.</param>
internal sealed record Fact(Feature Feature, string Holder, string Text);

/// <summary>A fact that only the model has (missing), or only the real system.</summary>
internal sealed record Difference(Fact Fact, bool IsMissing)
{
    public override string ToString() =>
        $"{Fact.Feature}: {Fact.Holder} {(IsMissing ? "lacks" : "must not have")} {Fact.Text}";
}

/// <summary>What every feature must have done once no work is under way. It uses no code of the product.</summary>
internal sealed record Model
{
    /// <summary>Stands among a subscriber's items where the cluster has refused its token.</summary>
    public const string Refusal = "a refusal";

    /// <summary>The shop "quiet" sells only once, so its stream and its entry get older with each event.</summary>
    public static readonly string[] ShopKeys = ["north", "south", "quiet"];

    public static readonly (string Key, string Shop)[] Auditors =
    [
        ("first auditor", "north"),
        ("second auditor", "north"),
        ("third auditor", "south"),
    ];

    public int Version { get; init; } = 1;

    public ImmutableList<(string Shop, int Number, int Cents, string Text)> Sales { get; init; } = [];

    public ImmutableList<(string Key, string Shop)> Following { get; init; } = [];

    private ImmutableList<Fact> Delivered { get; init; } = [];

    public string DescribeSale(int number, int cents) => $"sale {number} for {cents} {(Version == 1 ? "EUR" : "CHF")}";

    public Model Deliver(Feature feature, string holder, string text) =>
        this with
        {
            Delivered = Delivered.Add(new(feature, holder, text)),
        };

    public Model Sell(string shop, int number, int cents)
    {
        var sale = DescribeSale(number, cents);
        var next = Deliver(Feature.SubscribingGrain, shop, sale)
            .Deliver(Feature.SubscribingClient, shop, sale)
            .Deliver(Feature.Observer, "client", sale)
            .Deliver(Feature.History, shop, $"Sell: Set {number}");
        foreach (var auditor in Following.Where(auditor => auditor.Shop == shop))
            next = next.Deliver(Feature.SubscribingGrain, auditor.Key, sale);
        return next with { Sales = Sales.Add((shop, number, cents, sale)) };
    }

    /// <summary>A history names the sale that was removed, unless it was the shop's last.</summary>
    public Model Cancel(string shop, int number)
    {
        var left = Sales.RemoveAll(sale => sale.Number == number);
        var change = left.Exists(sale => sale.Shop == shop) ? $"Removed {number}" : "Cleared";
        return Deliver(Feature.History, shop, $"Cancel: {change}") with { Sales = left };
    }

    /// <summary>Sets the cluster back to a backup. The outside world keeps what it has received.</summary>
    public Model RollBackTo(Model backup)
    {
        return backup with { Delivered = backup.Delivered.RemoveAll(IsOutside).AddRange(Delivered.FindAll(IsOutside)) };

        static bool IsOutside(Fact fact) =>
            fact.Feature is Feature.SubscribingClient or Feature.Observer or Feature.OutboxHandler;
    }

    /// <summary>Stops expecting the deliveries of a feature that have not arrived. Those that have must be right.</summary>
    public Model GiveUp(Feature feature, IReadOnlyList<Fact> actual)
    {
        Assert.DoesNotContain(CompareWith(actual), found => found.Fact.Feature == feature && !found.IsMissing);
        return this with
        {
            Delivered = Delivered
                .RemoveAll(fact => fact.Feature == feature)
                .AddRange(actual.Where(fact => fact.Feature == feature)),
        };
    }

    /// <summary>Finds facts that are lost, wrong or repeated, or out of order where the feature promises an order.</summary>
    public List<Difference> CompareWith(IEnumerable<Fact> facts)
    {
        var expected = Numbered(
            Delivered.Concat(Contents(Feature.State)).Concat(Contents(Feature.Projection)).Concat(IndexRows())
        );
        var actual = Numbered(facts);
        return
        [
            .. expected.Except(actual).Select(static fact => new Difference(fact, IsMissing: true)),
            .. actual.Except(expected).Select(static fact => new Difference(fact, IsMissing: false)),
        ];
    }

    /// <summary>Numbers an ordered fact among those of its holder, and any other fact among its repetitions.</summary>
    private static Fact[] Numbered(IEnumerable<Fact> facts) =>
        [
            .. facts
                .GroupBy(static fact => IsOrdered(fact.Feature) ? fact with { Text = "" } : fact)
                .SelectMany(static group =>
                    group.Select(static (fact, index) => fact with { Text = $"{fact.Text} (#{index + 1})" })
                ),
        ];

    private static bool IsOrdered(Feature feature) =>
        feature is Feature.SubscribingGrain or Feature.SubscribingClient or Feature.Observer or Feature.History;

    /// <summary>Each shop is found by its summary, and is listed once among all shops.</summary>
    private IEnumerable<Fact> IndexRows() =>
        ShopKeys.SelectMany<string, Fact>(shop =>
            [new(Feature.Index, shop, SummaryOf(shop)), new(Feature.Index, shop, "listed")]
        );

    private string SummaryOf(string shop)
    {
        var total = Sales.Where(sale => sale.Shop == shop).Sum(static sale => sale.Cents);
        return Version == 1 ? $"total {total}" : $"total {total} of 500";
    }

    private IEnumerable<Fact> Contents(Feature feature)
    {
        foreach (var sale in Sales)
            yield return new(feature, sale.Shop, sale.Text);
        foreach (var shop in ShopKeys)
            yield return new(feature, shop, SummaryOf(shop));
    }
}
