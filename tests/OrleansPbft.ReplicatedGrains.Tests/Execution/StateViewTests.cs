using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Readers get stored data as the grain would see it, and never a value that the grain may not get.</summary>
public sealed class StateViewTests
{
    private readonly GrainClasses _classes = new(
        [typeof(ImpureConstructorGrain), typeof(ProjectedGrain)],
        new ServiceCollection().BuildServiceProvider()
    );

    public interface IImpureConstructorGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Describe();
    }

    [Theory]
    [InlineData("plain", "{}", """{"fee":5,"ticket":null}""")]
    [InlineData("role", "{}", "{}")]
    [InlineData("clock", """{"ticket":null}""", """{"ticket":null}""")]
    [InlineData("event", "{}", "{}")]
    [InlineData("plain", """{"ticket":{"number":3}}""", """{"fee":5,"ticket":{"number":3}}""")]
    public void A_default_is_left_out_if_it_may_depend_on_the_call_however_rarely(
        string key,
        string stored,
        string shown
    )
    {
        using var read = new GrainTransaction(
            _classes,
            new(new()),
            new(FormatVersions.Newest),
            operation: null,
            caller: null,
            new()
        );

        var json = new StateView(read, "Read").ToJson(
            _classes.Get("ImpureConstructorGrain"),
            new("ImpureConstructorGrain", key),
            RecordOf(stored)
        );

        Assert.Equal($$"""{"$fields":{{shown}}}""", Encoding.UTF8.GetString(json));
        Assert.Equal(0, read.State.Revision);
    }

    [Theory]
    [InlineData(3, """{"$default.state":{"label":"old","changes":0}}""", """{"state":{"label":"old","changes":0}}""")]
    [InlineData(3, """{"$used.state":{"label":"old","changes":0}}""", """{"state":{"label":"old","changes":0}}""")]
    [InlineData(3, """{"$version":0}""", """{"state":{"label":"","changes":0}}""")] // an upgrade has added the state
    [InlineData(3, null, "{}")]
    [InlineData(2, """{"$default.state":{"label":"old","changes":0}}""", "{}")]
    public void A_state_that_was_never_written_has_its_default_while_its_grain_exists(
        int version,
        string? record,
        string shown
    )
    {
        using var read = new GrainTransaction(_classes, new(new()), new(version), operation: null, caller: null, new());
        ReadOnlyMemory<byte>? stored = null;
        if (record is not null)
            stored = StoredForm.FromJson(Encoding.UTF8.GetBytes(record));

        var json = new StateView(read, "Read").ToJson(
            _classes.Get("ProjectedGrain"),
            new("ProjectedGrain", "a"),
            stored
        );

        Assert.Equal(shown, Encoding.UTF8.GetString(json));
    }

    [Fact]
    public void A_value_that_cannot_be_converted_does_not_fail_its_page()
    {
        using var read = new GrainTransaction(
            _classes,
            new(new()),
            new(FormatVersions.Newest),
            operation: null,
            caller: null,
            new()
        );
        read.State.PutBytes("ImpureConstructorGrain/broken", RecordOf("{}"));
        read.State.PutBytes("ImpureConstructorGrain/mistyped", RecordOf("""{"fee":"x"}"""));
        read.State.PutBytes("ImpureConstructorGrain/plain", RecordOf("{}"));

        var page = new FeedQuery(read, [new(_classes.Get("ImpureConstructorGrain"), Facet: null)]).Scan("");

        Assert.Matches(
            "(?s)broken.*throws FormatException.*mistyped.*is not a valid.*plain.*fee\u0005",
            Encoding.Latin1.GetString(page.Values)
        );
    }

    [Fact]
    public void A_reader_of_one_class_gets_no_value_of_another()
    {
        using var read = new GrainTransaction(
            _classes,
            new(new()),
            new(FormatVersions.Newest),
            operation: null,
            caller: null,
            new()
        );
        read.State.PutBytes("Secret/a", RecordOf("""{"fee":1}"""));

        var part = new FeedQuery(read, [new(_classes.Get("ImpureConstructorGrain"), Facet: null)]).ReadPart(
            "Secret/a",
            offset: 0
        );

        Assert.Equal(new ValuePart(null, 0, null, null), part);
    }

    [Fact]
    public void A_projection_decodes_sets_with_a_comparer_whose_collisions_no_client_can_choose()
    {
        var codec = Codecs.For(typeof(ImpureConstructorGrain).Assembly).Of<HashSet<long>>();

        var set = new ValueReader(References: null).ReadFeed(codec, StoredForm.FromJson("[1,2]"u8));

        Assert.NotSame(EqualityComparer<long>.Default, Assert.IsType<HashSet<long>>(set).Comparer);
    }

    [Fact]
    public void The_first_read_after_an_upgrade_is_ordered_so_that_it_can_expire_the_feed()
    {
        var service = new ReplicatedGrainService(_classes) { Options = new() { Cluster = new(4) } };
        var call = GrainCall.ReadChanges([], seen: null, after: default(EventPosition)).Encode();

        Assert.Throws<OperationRejectedException>(() => service.Query(call));
        var result = service.Apply(call, new(new(1), new(1), new(1), 0, 1, FormatVersions.Newest)).Result;

        Assert.True(ServiceJson.Decode<FeedAnswer<ChangePage>>(result.Data.Span).Content!.IsExpired);
    }

    [Fact]
    public void The_conversions_of_several_large_values_are_kept_within_the_cache_and_charged_the_same()
    {
        const int Chars = 200_000;
        const int Expected = 2 * 2 * Chars; // two grains, each with its stored and its converted value
        const int MaxOverheadBytes = 10_000;
        var cache = new DecodedStateCache();
        var grainClass = _classes.Get("ProjectedGrain");
        var source = new ValueSource(grainClass, grainClass.Facets.Single(static facet => !facet.IsCollection));
        var first = Read("a", 'x');
        var second = Read("b", 'x');

        Assert.Same(first.Bytes, Read("a", 'x').Bytes);
        Assert.Same(second.Bytes, Read("b", 'x').Bytes);
        Assert.Equal(first.Steps, Read("a", 'x').Steps);
        Assert.NotEqual(first.Bytes, Read("a", 'y').Bytes);
        Assert.InRange(cache.Bytes, Expected, Expected + MaxOverheadBytes);

        (byte[] Bytes, int Steps) Read(string key, char letter)
        {
            var state = new ProjectedState { Label = new(letter, Chars) };
            var stored = ValueWriter.Encode(source.Codec, state, ValueUse.State, "The state");
            var budget = new CallBudget();
            cache.BeginTransaction();
            using var read = new GrainTransaction(
                _classes,
                new(new()),
                new(FormatVersions.Newest),
                operation: null,
                caller: null,
                budget
            )
            {
                DecodedStates = cache,
            };
            var value = new StateView(read, "Read").ToFeedCached(
                source,
                ValueLocation.Parse($"ProjectedGrain/{key}"),
                stored
            );
            return (value.Bytes!, budget.Steps);
        }
    }

    [Fact]
    public void A_large_value_is_loaded_once_for_all_its_parts_unless_they_are_ordered()
    {
        const string Key = "ProjectedGrain/a";
        var (cache, store) = (new DecodedStateCache(), new OrderedStore());
        var grainClass = _classes.Get("ProjectedGrain");
        var source = new ValueSource(grainClass, grainClass.Facets.Single(static facet => !facet.IsCollection));
        var state = new ProjectedState { Label = new('x', 1_000_000) };
        var stored = ValueWriter.Encode(source.Codec, state, ValueUse.State, "The state");
        new ServiceState(store).PutBytes(Key, GrainRecord.Join([(source.Member, stored)]));
        store.BytesVisited = 0;

        var first = Ask(source, static feed => feed.ReadPart(Key, offset: 0));
        var oneLoad = store.BytesVisited;
        List<byte> whole = [.. first.Bytes!];
        while (whole.Count < first.Length)
            whole.AddRange(Ask(source, feed => feed.ReadFurtherPart(Key, whole.Count, first.Digest!)).Bytes!);

        Assert.Equal(first.Digest, Digest.Of([.. whole]).ToHex());
        Assert.InRange(oneLoad, stored.Length, 2 * stored.Length);
        Assert.Equal(oneLoad, store.BytesVisited);

        Assert.NotNull(
            Ask(source, ReadSecond, new GrainOperation(new(new(1), new(1), new(1), 0, 1, FormatVersions.Newest))).Bytes
        );
        Assert.Equal(2 * oneLoad, store.BytesVisited);

        Assert.Null(Ask(source with { Grain = _classes.Get("ImpureConstructorGrain") }, ReadSecond).Bytes);
        Assert.Null(Ask(source, static feed => feed.ReadFurtherPart(Key, offset: 1, digest: "other")).Bytes);

        ValuePart ReadSecond(FeedQuery feed) => feed.ReadFurtherPart(Key, FeedQuery.PageBytes, first.Digest!);

        ValuePart Ask(ValueSource allowed, Func<FeedQuery, ValuePart> read, GrainOperation? operation = null)
        {
            cache.BeginTransaction();
            using var transaction = new GrainTransaction(
                _classes,
                new(store),
                new(FormatVersions.Newest),
                operation,
                caller: null,
                new()
            )
            {
                DecodedStates = cache,
            };
            return read(new(transaction, [allowed]));
        }
    }

    private static byte[] RecordOf(string fields) =>
        GrainRecord.Join([(GrainRecord.Fields, StoredForm.FromJson(Encoding.UTF8.GetBytes(fields)))]);

    public sealed record Ticket(int Number)
    {
        public bool HasWon { get; } = Random.Shared.Next(1000) == 0;
    }

    public sealed class ImpureConstructorGrain : ReplicatedGrain, IImpureConstructorGrain
    {
        public ImpureConstructorGrain()
        {
            Fee = Key switch
            {
                "role" when IsInRole("rare") => 0,
                "clock" when DateTime.UtcNow.DayOfYear == 1 => 0,
                "broken" => throw new FormatException(),
                _ => Exists ? 5 : 7,
            };
            if (Key == "event")
                Publish("constructed");
        }

        [Id(0)]
        public int Fee { get; set; }

        [Id(1)]
        public Ticket? Ticket { get; set; }

        public Task<string> Describe() => Task.FromResult($"{Fee} {Ticket?.HasWon}");
    }
}
