using System.Collections.Immutable;
using System.Text.Json;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Immutable collections are values, whose bytes do not depend on the hash codes of a process.</summary>
public sealed class ImmutableCollectionTests
{
    private static readonly Codecs Codecs = Codecs.For(typeof(ImmutableCollectionTests).Assembly);
    private static readonly ValueReader Reader = new ClientGrainFactory(new ReplicatedGrainTester()).Reader;

    [Theory]
    [InlineData(typeof(ImmutableHashSet<int>), "[]", "[]")]
    [InlineData(typeof(ImmutableHashSet<int>), "[-1,300,2]", "[2,300,-1]")]
    [InlineData(typeof(ImmutableHashSet<string>), """["aa",null,"c","b","a"]""", """["a","b","c","aa",null]""")]
    [InlineData(
        typeof(ImmutableDictionary<string, ImmutableHashSet<int>>),
        """{"c":[-1,1],"a":null,"d":[],"b":[2]}""",
        """{"a":null,"b":[2],"c":[1,-1],"d":[]}"""
    )]
    [InlineData(
        typeof(ImmutableDictionary<StockItem, int>),
        """[{"key":{"name":"b"},"value":1},{"key":{"name":"a"},"value":2}]""",
        """[{"key":{"name":"a"},"value":2},{"key":{"name":"b"},"value":1}]"""
    )]
    [InlineData(typeof(ImmutableSortedSet<string>), """["b","aa","C"]""", """["C","aa","b"]""")]
    [InlineData(typeof(ImmutableSortedDictionary<int, int>), """{"2":1,"-1":2}""", """{"-1":2,"2":1}""")]
    [InlineData(typeof(ImmutableStack<int>), "[3,1,2]", "[3,1,2]")]
    public void A_collection_and_its_copy_have_the_same_encoding(Type type, string sent, string written)
    {
        var codec = Codecs.Of(type);
        var value = Reader.ReadAll(codec, JsonElement.Parse(sent), "It");

        Assert.Equal(written, ValueWriter.ToElement(codec, value, "It").GetRawText());
        Assert.Equal(written, ValueWriter.ToElement(codec, Reader.Copy(codec, value, "It"), "It").GetRawText());
    }

    [Theory]
    [InlineData(typeof(ImmutableHashSet<int>), "[1,1]")]
    [InlineData(typeof(ImmutableSortedSet<int>), "[1,1]")]
    [InlineData(typeof(ImmutableDictionary<decimal, int>), """{"1":1,"1.0":1}""")]
    [InlineData(typeof(ImmutableSortedDictionary<decimal, int>), """{"1":1,"1.0":1}""")]
    public void Equal_keys_are_refused(Type type, string json) =>
        Refuses("two equal keys", () => Reader.ReadAll(Codecs.Of(type), JsonElement.Parse(json), "It"));

    [Fact]
    public void A_collection_behind_an_interface_is_sorted_too()
    {
        ImmutableHashSet<int> set = [-1, 300, 2];
        var dictionary = set.ToImmutableDictionary(static key => key, static _ => 0);

        Assert.Equal("[2,300,-1]", ValueWriter.ToElement(Codecs.Of<IReadOnlySet<int>>(), set, "It").GetRawText());
        Assert.Equal(
            """{"2":0,"-1":0,"300":0}""",
            ValueWriter.ToElement(Codecs.Of<IReadOnlyDictionary<int, int>>(), dictionary, "It").GetRawText()
        );
    }

    [Fact]
    public void A_comparer_of_keys_or_values_is_refused()
    {
        var comparer = StringComparer.OrdinalIgnoreCase;
        object[] collections =
        [
            ImmutableHashSet.Create<string>(comparer),
            ImmutableSortedSet.Create<string>(comparer),
            ImmutableDictionary.Create<string, int>(comparer),
            ImmutableDictionary.Create<int, string>(null, comparer),
            ImmutableDictionary.Create<string, string>(comparer, StringComparer.Ordinal),
            ImmutableSortedDictionary.Create<string, int>(comparer),
            ImmutableSortedDictionary.Create<int, string>(null, comparer),
        ];

        foreach (var collection in collections)
            Refuses("has a comparer", () => Reader.Copy(Codecs.Of(collection.GetType()), collection, "It"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Two_processes_agree_on_states_arguments_and_results()
    {
        var grains = new ReplicatedGrainTester(typeof(ImmutableCollectionGrain));
        using var second = grains.UseSecondProcess();

        await FillAsync(grains.GetGrainFactory());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_collections_also_pass_through_Orleans()
    {
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(
            static (_, silo) => HostTests.AddGrain(silo.AddPbftLocalCluster(), typeof(ImmutableCollectionGrain))
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(TestContext.Current.CancellationToken);

        await FillAsync(cluster.Client);
    }

    private static async Task FillAsync(IGrainFactory grains)
    {
        string[] names = [.. Enumerable.Range(10, 40).Select(static number => $"item {number}")];
        var grain = grains.GetGrain<IImmutableCollectionGrain>("first");

        await grain.Add([.. names[..30]]);
        await grain.Add([.. names[30..]]);
        await grains.GetGrain<IImmutableCollectionGrain>("second").Replace(await grain.Read());
        var stock = await grain.ReadFrom("second");

        Assert.Equal(names, stock.Names.Order(StringComparer.Ordinal));
        Assert.Equal(names, stock.Places.OrderBy(static entry => entry.Value).Select(static entry => entry.Key.Name));
        Assert.Equal(names, stock.Sorted.ToArray());
        Assert.Equal(names, stock.Lengths.Keys);
        Assert.Equal(names, stock.History.Reverse());
    }

    private static void Refuses(string problem, Func<object?> work) =>
        Assert.Contains(problem, Assert.Throws<OperationRejectedException>(work).Message, StringComparison.Ordinal);
}

[GenerateSerializer]
public sealed record StockItem(string Name);

[GenerateSerializer]
public sealed record ImmutableStock(
    ImmutableHashSet<string> Names,
    ImmutableDictionary<StockItem, int> Places,
    ImmutableSortedSet<string> Sorted,
    ImmutableSortedDictionary<string, int> Lengths,
    ImmutableStack<string> History
);

public interface IImmutableCollectionGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Add(ImmutableHashSet<string> names);

    Task Replace(ImmutableStock stock);

    [ReadOnly]
    Task<ImmutableStock> Read();

    Task<ImmutableStock> ReadFrom(string key);
}

/// <summary>Enumerates its sets and dictionaries as the build advises. A warning would fail this project's build.</summary>
public sealed class ImmutableCollectionGrain : ReplicatedGrain, IImmutableCollectionGrain
{
    private ImmutableStock _stock = new([], [], [], ImmutableSortedDictionary<string, int>.Empty, []);

    public Task Add(ImmutableHashSet<string> names)
    {
        var lengths = names.Order().ToImmutableDictionary(static name => name, static name => name.Length);
        _stock = _stock with { Names = _stock.Names.Union(names), Sorted = _stock.Sorted.Union(names.Order()) };
        foreach (var (name, length) in lengths.ToImmutableSortedDictionary())
        {
            _stock = _stock with
            {
                Places = _stock.Places.SetItem(new(name), _stock.Places.Count),
                Lengths = _stock.Lengths.SetItem(name, length),
                History = _stock.History.Push(name),
            };
        }

        return Task.CompletedTask;
    }

    public Task Replace(ImmutableStock stock) => Task.FromResult(_stock = stock);

    public Task<ImmutableStock> Read() => Task.FromResult(_stock);

    public Task<ImmutableStock> ReadFrom(string key) => GrainFactory.GetGrain<IImmutableCollectionGrain>(key).Read();
}
