using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class DeclaredNameTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_names_in_an_interface_reach_a_private_index_and_a_collection()
    {
        var tester = new ReplicatedGrainTester(typeof(Hamper));

        Assert.Equal(["a"], await tester.GetGrain<IHamper>("a").PackAndFind("tea", 3));

        var found = await tester.FindKeysAsync(IHamper.BySize, ValueRange.Of(1), cancellationToken: Cancelled);
        var read = await tester.ReadEntriesAsync("a", IHamper.Goods, cancellationToken: Cancelled);
        Assert.Equal(["a"], found.Keys);
        Assert.Equal([new("tea", 3)], read.Entries);
        Assert.Equal(new("goods"), IHamper.Goods);
    }

    [Fact]
    public void The_check_of_a_class_reports_each_name_that_does_not_fit()
    {
        var (_, problems) = GrainClassCheck.Run([typeof(MislabelledHamper)], container: null);

        Assert.Equal(
            [
                "IMislabelledHamper.ByColour names the index 'Colour', but the [Indexed] properties of MislabelledHamper are: none.",
                "IMislabelledHamper.Empty cannot be read. The value cannot be an empty string. (Parameter 'name')",
                "IMislabelledHamper.Missing is null.",
                "IMislabelledHamper.Numbers has entries of the type Int32, but those of the collection 'goods' are String.",
                "IMislabelledHamper.OfAnotherGrain is a name for IHamper, which MislabelledHamper does not implement.",
                "IMislabelledHamper.Wares names the collection 'wares', but the durable collections of MislabelledHamper are: goods.",
            ],
            problems
                .Select(static found =>
                    found.Problem.Replace(" Correct that declaration in IMislabelledHamper, or remove it.", "")
                )
                .Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public void A_class_need_not_have_the_indexes_of_the_grain_type_whose_interface_it_extends() =>
        Assert.Empty(GrainClassCheck.Run([typeof(Hamper), typeof(GiftHamper)], container: null).Problems);
}

public interface IHamper : IReplicatedGrain, IGrainWithStringKey
{
    static readonly IndexName<IHamper> BySize = new("Size");

    static CollectionName<IHamper, KeyValuePair<string, int>> Goods => new("goods");

    Task<string[]> PackAndFind(string item, int count);
}

[AllowRead(GrainData.Keys | GrainData.State)]
public sealed class Hamper([FromKeyedServices("goods")] IReplicatedDictionary<string, int> goods)
    : ReplicatedGrain,
        IHamper
{
    [Indexed]
    private int Size => goods.Count;

    public Task<string[]> PackAndFind(string item, int count)
    {
        goods[item] = count;
        return Task.FromResult(FindKeys(IHamper.BySize, ValueRange.Of(Size)).Keys.ToArray());
    }
}

public interface IGiftHamper : IHamper;

public sealed class GiftHamper : ReplicatedGrain, IGiftHamper
{
    public Task<string[]> PackAndFind(string item, int count) => Task.FromResult<string[]>([]);
}

public interface IMislabelledHamper : IReplicatedGrain, IGrainWithStringKey
{
    static readonly IndexName<IMislabelledHamper> ByColour = new("Colour");

    static IndexName<IMislabelledHamper> Empty => new("");
    static IndexName<IMislabelledHamper>? Missing => null;
    static IndexName<IHamper> OfAnotherGrain => IHamper.BySize;
    static CollectionName<IMislabelledHamper, string> Goods => new("goods");
    static CollectionName<IMislabelledHamper, int> Numbers => new("goods");
    static CollectionName<IMislabelledHamper, string> Wares => new("wares");

    Task Pack(string item);
}

public sealed class MislabelledHamper([FromKeyedServices("goods")] IReplicatedList<string> goods)
    : ReplicatedGrain,
        IMislabelledHamper
{
    public async Task Pack(string item) => goods.Add(item);
}
