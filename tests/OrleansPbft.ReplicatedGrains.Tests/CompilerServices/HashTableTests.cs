using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A caller cannot predict the hash codes in the tables that a replica decodes.</summary>
public sealed class HashTableTests
{
    public interface ITagList : IReplicatedGrain, IGrainWithStringKey
    {
        Task<bool> Replace(HashSet<long> tags);

        Task<(bool HasDefaultComparer, Dictionary<long, int> Counts)> Read();
    }

    [Fact]
    public async Task Arguments_and_states_have_another_comparer_but_keep_their_order()
    {
        var grain = new ReplicatedGrainTester(typeof(TagList)).GetGrain<ITagList>("a");

        Assert.False(await grain.Replace([3, 1, 2]));
        var (hasDefaultComparer, counts) = await grain.Read();

        Assert.False(hasDefaultComparer);
        Assert.Equal([3, 1, 2], counts.Keys);
        Assert.Same(EqualityComparer<long>.Default, counts.Comparer); // Orleans can serialize the caller's copy
    }

    public sealed class TagList : ReplicatedGrain, ITagList
    {
        private Dictionary<long, int> _counts = [];

        [Trusted]
        public Task<bool> Replace(HashSet<long> tags)
        {
            _counts = tags.ToDictionary(static tag => tag, static _ => 1);
            return Task.FromResult(IsDefault(tags.Comparer));
        }

        [Trusted]
        public Task<(bool HasDefaultComparer, Dictionary<long, int> Counts)> Read() =>
            Task.FromResult((IsDefault(_counts.Comparer), _counts));

        private static bool IsDefault(IEqualityComparer<long> comparer) => comparer == EqualityComparer<long>.Default;
    }
}
