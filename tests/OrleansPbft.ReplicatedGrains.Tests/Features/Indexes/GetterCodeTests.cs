using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

/// <summary>An index is filled again if its getter may give other values, and not after a rename.</summary>
public sealed class GetterCodeTests
{
    public interface IMachine : IReplicatedGrain, IGrainWithStringKey
    {
        Task Run();
    }

    private enum Grade
    {
        Low,
        High,
    }

    private enum Level
    {
        Low,
        High,
    }

    [Theory]
    [InlineData(nameof(Original.Serial))]
    [InlineData(nameof(Original.Count))]
    [InlineData(nameof(Original.Sorted))]
    [InlineData(nameof(Original.IsPump))]
    [InlineData(nameof(Original.Short))]
    public void A_rename_begins_no_fill_and_a_change_does(string index)
    {
        Assert.Equal(DefinitionOf<Original>(index), DefinitionOf<Renamed>(index));
        Assert.NotEqual(DefinitionOf<Original>(index), DefinitionOf<Changed>(index));
    }

    private static string DefinitionOf<TGrain>(string index) =>
        new GrainClasses([typeof(TGrain)], new ServiceCollection().BuildServiceProvider())
            .All[0]
            .GetIndex(index)
            .Definition;

    private sealed record Facts([property: Id(0)] string Serial, [property: Id(1)] string Maker, Grade Grade);

    private sealed record Plate(
        [property: Id(0)] string Number,
        [property: Id(1)] string Brand,
        [property: JsonPropertyName("grade")] Level Level
    );

    private readonly record struct Order(Grade Grade, string Serial);

    private readonly record struct Rank(Level Level, string Number);

    private readonly record struct Reversed(string Serial, Grade Grade);

    private abstract record Part;

    private sealed record Pump : Part;

    private sealed record Valve : Part;

    internal abstract record Piece;

    [Alias("Pump")]
    internal sealed record Blower : Piece;

    [Alias("Valve")]
    internal sealed record Tap : Piece;

    private sealed class Original(
        [FromKeyedServices("parts")] IReplicatedList<Part> parts,
        [FromKeyedServices("spares")] IReplicatedList<Part> spares
    ) : ReplicatedGrain, IMachine
    {
        [Id(0)]
        private readonly Facts[] _facts = [];

        [Indexed]
        public string? Serial => _facts.FirstOrDefault(static facts => facts.Grade == Grade.High)?.Serial;

        [Indexed]
        public int Count => parts.Count;

        [Indexed]
        public Order Sorted => new(_facts[0].Grade, _facts[0].Serial);

        [Indexed]
        public bool IsPump => parts[0] is Pump;

        [Indexed]
        public string Short => Shorten(_facts[0].Maker);

        public Task Run() => Task.FromResult(spares.Count);

        private static string Shorten(string text) => text[..3];
    }

    private sealed class Renamed(
        [FromKeyedServices("parts")] IReplicatedList<Piece> pieces,
        [FromKeyedServices("spares")] IReplicatedList<Piece> reserve
    ) : ReplicatedGrain, IMachine
    {
        [Id(0)]
        private readonly Plate[] _plates = [];

        [Indexed]
        public string? Serial => _plates.FirstOrDefault(static plate => plate.Level == Level.High)?.Number;

        [Indexed]
        public int Count => pieces.Count;

        [Indexed]
        public Rank Sorted => new(_plates[0].Level, _plates[0].Number);

        [Indexed]
        public bool IsPump => pieces[0] is Blower;

        [Indexed]
        public string Short => Cut(_plates[0].Brand);

        public Task Run() => Task.FromResult(reserve.Count);

        private static string Cut(string name) => name[..3];
    }

    private sealed class Changed(
        [FromKeyedServices("parts")] IReplicatedList<Part> parts,
        [FromKeyedServices("spares")] IReplicatedList<Part> spares
    ) : ReplicatedGrain, IMachine
    {
        [Id(0)]
        private readonly Facts[] _facts = [];

        [Indexed]
        public string? Serial => _facts.FirstOrDefault(static facts => facts.Grade == Grade.High)?.Maker;

        [Indexed]
        public int Count => spares.Count;

        [Indexed]
        public Reversed Sorted => new(_facts[0].Serial, _facts[0].Grade);

        [Indexed]
        public bool IsPump => parts[0] is Valve;

        [Indexed]
        public string Short => Shorten(_facts[0].Maker);

        public Task Run() => Task.CompletedTask;

        private static string Shorten(string text) => text[..4];
    }
}
