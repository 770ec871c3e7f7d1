using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A new version of a grain is accepted only if it can read all that the old one stored.</summary>
public sealed class StoredStateTests
{
    private const string Stored = """{"state":{"cents":9007199254740993,"colour":"Green","lines":[{"text":"a"}]}}""";

    [Theory]
    [InlineData(typeof(Purse<long, Colour, Line>))]
    [InlineData(typeof(Purse<decimal, Colour, Line>))]
    [InlineData(typeof(Purse<long?, MoreColours, LineWithDefault>))]
    [InlineData(typeof(Purse<ulong, Colour, AliasedLine>))]
    [InlineData(typeof(Purse<long, Colour, ShoutedLine>))]
    [InlineData(typeof(Purse<long, Colour, NumberedLine>))]
    public void A_change_that_keeps_every_value_is_accepted(Type state) => Assert.Empty(FindLosses(state));

    [Theory]
    [InlineData(typeof(Purse<int, Colour, Line>), "$.cents")]
    [InlineData(typeof(Purse<string, Colour, Line>), "$.cents")]
    [InlineData(typeof(Purse<double, Colour, Line>), "$.cents would be changed by the type Double")]
    [InlineData(typeof(Purse<long, OtherColours, Line>), "$.colour")]
    [InlineData(typeof(Purse<long, Colour, RenamedLine>), "'text'")]
    [InlineData(typeof(Purse<long, Colour, ComputedLine>), "'text'")]
    [InlineData(typeof(Purse<long, Colour, IgnoredLine>), "'text'")]
    [InlineData(typeof(Purse<long, Colour, LineWithoutDefault>), "'memo'")]
    public void A_change_that_would_lose_a_value_is_refused_with_the_name_of_the_property(Type state, string name)
    {
        var loss = Assert.Single(FindLosses(state));

        Assert.StartsWith("Box/alice: ", loss, StringComparison.Ordinal);
        Assert.Contains(name, loss, StringComparison.Ordinal);
    }

    [Fact]
    public void A_grain_type_that_has_states_or_reminders_cannot_be_removed_or_renamed()
    {
        var none = new GrainClasses([], new ServiceCollection().BuildServiceProvider());
        var old = new ReplicatedGrainService(none) { Options = new() { Cluster = new(4) } };
        old.Values.PutBytes("Box/alice", Services.StoredForm.FromJson(Encoding.UTF8.GetBytes(Stored)));
        new WorkStore(old.Values).Add(new Reminder("Clock", "hall", "ring", Due: 1, First: 1, Period: 0));

        Assert.Equal(
            [
                "Box/alice: there is no grain Box any more. If its interface was renamed, give that [Alias(\"Box\")].",
                "Clock/hall has the reminder ring, but there is no grain Clock any more. If its interface was renamed, give that [Alias(\"Clock\")].",
            ],
            UpgradeCheck.FindLosses(none, old.State, new() { Cluster = new(4) })
        );
    }

    [Theory]
    [InlineData("""{"$fields":{"wins":1}}""", "its fields cannot be read: $ has no member 'wins'")]
    [InlineData("""{"other":{}}""", "its class no longer has the state 'other'")]
    public void Fields_and_named_states_cannot_be_removed(string stored, string problem) =>
        Assert.StartsWith(
            $"Box/alice: {problem}",
            Assert.Single(FindLosses(typeof(Purse<long, Colour, Line>), stored)),
            StringComparison.Ordinal
        );

    private static IReadOnlyList<string> FindLosses(Type state, string stored = Stored)
    {
        var classes = new GrainClasses(
            [typeof(ContractTests.Grain<>).MakeGenericType(state)],
            new ServiceCollection().BuildServiceProvider()
        );
        var old = new ReplicatedGrainService(classes) { Options = new() { Cluster = new(4) } };
        old.Values.PutBytes("Box/alice", Services.StoredForm.FromJson(Encoding.UTF8.GetBytes(stored)));
        return UpgradeCheck.FindLosses(classes, old.State, new() { Cluster = new(4) });
    }

    public sealed class Purse<TCents, TColour, TLine>
    {
        public List<TLine> Lines { get; set; } = [];

        public TCents Cents { get; set; } = default!;

        public TColour Colour { get; set; } = default!;

        public string Note { get; set; } = "";
    }

    public enum MoreColours
    {
        Blue,
        Red,
        Green,
    }

    public enum OtherColours
    {
        Red,
        Emerald,
    }

    public sealed record Line(string Text);

    public sealed record LineWithDefault(string Text, string? Memo = null);

    public sealed record LineWithoutDefault(string Text, string? Memo);

    public sealed record AliasedLine([property: JsonPropertyName("text")] string Words);

    public sealed record RenamedLine(string Words = "");

    public sealed class NumberedLine
    {
        [Id(0)]
        public string? Text { get; set; }
    }

    public sealed class ComputedLine
    {
        public string Text => GetType().Name;
    }

    public sealed class ShoutedLine
    {
        public string Text
        {
            get;
            set => field = value.ToUpperInvariant();
        } = "";
    }

    public sealed class IgnoredLine
    {
        [field: NonSerialized]
        public string? Text { get; set; }
    }
}
