using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Declared nullability holds for every part of a new call's arguments, and for a state.</summary>
public sealed class NullCheckTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(Wiki));

    private IWiki Grain => _tester.GetGrain<IWiki>("a");

    [Theory]
    [InlineData("Edit", """{"page":null}""", "value.page")]
    [InlineData("Edit", """{"page":{"text":null}}""", "value.page.text")]
    [InlineData("Edit", """{"page":{"text":"","note":null},"before":null}""", null)]
    [InlineData("Edit", """{"page":{"text":""},"before":{"page":{"text":null}}}""", "value.before.page.text")]
    [InlineData("Lists", """[["a"],null]""", "value[]")]
    [InlineData("Lists", """[["a",null]]""", "value[][]")]
    [InlineData("LooseList", """["a",null]""", null)]
    [InlineData("Immutable", """[null]""", "value[]")]
    [InlineData("Grid", """[[1,1],[null]]""", "value[]")]
    [InlineData("Map", """{"a":null}""", "value[]")]
    [InlineData("Map", """{"a":[null]}""", null)]
    [InlineData("Keyed", """[{"key":{"item1":1,"item2":null},"value":1}]""", "value[key].item2")]
    [InlineData("Pair", """{"item1":null,"item2":""}""", null)]
    [InlineData("Pair", """{"item1":"","item2":null}""", "value.item2")]
    [InlineData("Pair", "null", null)]
    [InlineData("Box", """{"item":null,"spare":"","all":[]}""", "value.item")]
    [InlineData("Box", """{"item":"","spare":null,"all":[null]}""", "value.all[]")]
    [InlineData("Box", """{"item":"","spare":null,"all":[]}""", null)]
    [InlineData("LooseBox", """{"item":null,"spare":null,"all":[null]}""", null)]
    [InlineData("LooseBox", """{"item":null,"spare":null,"all":null}""", "value.all")]
    [InlineData("Inherited", """{"item":null,"spare":null,"all":[]}""", "value.item")]
    [InlineData("Derived", """{"$type":"Link","target":null}""", "value.target")]
    [InlineData("Lenient", """{"lazy":null,"allowed":null,"given":""}""", null)]
    [InlineData("Lenient", """{"lazy":null,"allowed":null}""", "value.given")]
    [InlineData("Lenient", """{"given":"","plain":null}""", "value.plain")]
    [InlineData("Lenient", """{"given":"","trimmed":null}""", "value.trimmed")]
    [InlineData("Unannotated", """{"text":null,"all":[null]}""", null)]
    [InlineData("Optional", null, null)]
    public void A_client_sends_null_only_where_it_is_declared(string method, string? json, string? refused)
    {
        var call = new GrainCall("Wiki", "a", method, json is null ? [] : [JsonElement.Parse(json)]);

        var failure = Record.Exception(() => _tester.Run(call, isReadOnly: false));

        Assert.Equal(refused, failure?.Message.Split(", and ")[^1].Split(" is null.")[0]);
    }

    [Theory]
    [InlineData("awaited")]
    [InlineData("one-way")]
    [InlineData("one-way query")]
    public async Task A_grain_that_passes_such_a_null_gets_the_error_itself(string how)
    {
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => Grain.PassNull(how));

        Assert.Contains("value[].text is null", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stream_item_with_such_a_null_fails_its_publisher()
    {
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => Grain.PassNull("stream"));

        Assert.Contains("Change.page.text is null", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stored_call_and_a_repeated_id_keep_their_nulls()
    {
        var loose = new ReplicatedGrainTester(typeof(Loose.Wiki));
        await loose.GetGrain<Loose.IWiki>("a").WithCallId("id").Send([new(null)]);
        _tester.ImportUnchecked(loose.Export());

        await Grain.WithCallId("id").Send([new(null!)]);
        _tester.RunScheduledWork();

        Assert.Equal(1, await _tester.GetGrain<IWiki>("b").Received());
    }

    [Fact]
    public async Task Only_a_nullable_state_becomes_null()
    {
        await Grain.Forget(isDraft: true);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => Grain.Forget(isDraft: false));

        Assert.Contains("'state' of Wiki/a cannot be null", refusal.Message, StringComparison.Ordinal);
    }

    public sealed record Page(string Text, string? Note = null);

    public sealed record Change(Page Page, Change? Before = null);

    public record Boxed<T>(T Item, T? Spare, List<T> All);

    public sealed record BoxedPage(Page Item, Page? Spare, List<Page> All) : Boxed<Page>(Item, Spare, All);

    public abstract record Part;

    public sealed record Link(string Target) : Part;

    public readonly record struct Label(string Text);

    public sealed class Form
    {
        public List<string> Lazy => field ??= [];

        [AllowNull]
        public string Allowed { get; set; } = "";

        public string Given { get; set; } = null!;

        public string Plain
        {
            get => field;
            set;
        } = "";

        public string Trimmed
        {
            get => field.Trim();
            set;
        } = "";
    }

#nullable disable
    public sealed record Old(string Text, List<string> All);

#nullable restore

    public sealed class Counts
    {
        public int Received { get; set; }
    }

    public interface IWiki : IReplicatedGrain, IGrainWithStringKey
    {
        Task Edit(Change value);

        Task Lists(List<string[]> value);

        Task LooseList(IEnumerable<string?> value);

        Task Immutable(ImmutableArray<string> value);

        Task Grid(string[,] value);

        Task Map(IReadOnlyDictionary<string, List<string?>> value);

        Task Keyed(Dictionary<(int, string), int> value);

        Task Pair((string?, string)? value);

        Task Box(Boxed<string> value);

        Task LooseBox(Boxed<string?> value);

        Task Inherited(BoxedPage value);

        Task Derived(Part value);

        Task Lenient(Form value);

        Task Unannotated(Old value);

        Task Optional(Label value = default);

        Task PassNull(string how);

        Task Send(List<Page> value);

        [OneWay]
        Task Receive(IEnumerable<Page> value);

        Task<int> Received();

        Task Forget(bool isDraft);
    }

    public sealed class Wiki([PersistentState("draft")] IPersistentState<Counts?> draft)
        : ReplicatedGrain<Counts>,
            IWiki
    {
        private IWiki Other => GrainFactory.GetGrain<IWiki>("b");

        public Task Edit(Change value) => Task.CompletedTask;

        public Task Lists(List<string[]> value) => Task.CompletedTask;

        public Task LooseList(IEnumerable<string?> value) => Task.CompletedTask;

        public Task Immutable(ImmutableArray<string> value) => Task.CompletedTask;

        public Task Grid(string[,] value) => Task.CompletedTask;

        public Task Map(IReadOnlyDictionary<string, List<string?>> value) => Task.CompletedTask;

        public Task Keyed(Dictionary<(int, string), int> value) => Task.CompletedTask;

        public Task Pair((string?, string)? value) => Task.CompletedTask;

        public Task Box(Boxed<string> value) => Task.CompletedTask;

        public Task LooseBox(Boxed<string?> value) => Task.CompletedTask;

        public Task Inherited(BoxedPage value) => Task.CompletedTask;

        public Task Derived(Part value) => Task.CompletedTask;

        public Task Lenient(Form value) => Task.CompletedTask;

        public Task Unannotated(Old value) => Task.CompletedTask;

        public Task Optional(Label value = default) => Task.CompletedTask;

        public Task PassNull(string how) =>
            how switch
            {
                "awaited" => Other.Send([new(null!)]),
                "stream" => this.GetStreamProvider("any").GetStream<Change>("edits", Key).OnNextAsync(new(new(null!))),
                "one-way" => Other.Receive([new(null!)]),
                _ => Other.Receive(how.Select(static _ => new Page(null!))),
            };

        public Task Send(List<Page> value) => Task.CompletedTask;

        public Task Receive(IEnumerable<Page> value) => Task.FromResult(State.Received += value.Count());

        public Task<int> Received() => Task.FromResult(State.Received);

        public Task Forget(bool isDraft) => Task.FromResult(isDraft ? draft.State = null : State = null!);
    }

    /// <summary>An earlier version, which has allowed the null.</summary>
    public static class Loose
    {
        public sealed record Page(string? Text, string? Note = null);

        public interface IWiki : IReplicatedGrain, IGrainWithStringKey
        {
            Task Send(List<Page> value);

            [OneWay]
            Task Receive(IEnumerable<Page> value);
        }

        public sealed class Wiki : ReplicatedGrain, IWiki
        {
            public Task Send(List<Page> value) => GrainFactory.GetGrain<IWiki>("b").Receive(value);

            public Task Receive(IEnumerable<Page> value) => Task.CompletedTask;
        }
    }
}
