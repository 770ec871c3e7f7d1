namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>The tree over tiles is the tree that RFC 6962 defines.</summary>
public sealed class MerkleLogTests
{
    private const int Tile = MerkleLog.TileWidth;

    [Fact]
    public void The_root_matches_the_test_vector_of_Certificate_Transparency()
    {
        string[] hex =
        [
            "",
            "00",
            "10",
            "2021",
            "3031",
            "40414243",
            "5051525354555657",
            "606162636465666768696a6b6c6d6e6f",
        ];
        var leaves = Array.ConvertAll(hex, Convert.FromHexString);

        Assert.All([new ListLog(leaves).GetRoot(8), new Rfc6962(leaves).Root(8)], static root =>
            Assert.Equal("5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328", root.ToHex())
        );
    }

    [Fact]
    public void Every_root_and_proof_of_a_small_log_is_as_defined()
    {
        var leaves = Leaves(40);
        var (log, definition) = (new ListLog(leaves), new Rfc6962(leaves));

        for (var size = 1; size <= leaves.Length; size++)
        {
            for (var index = 0; index < size; index++)
                AssertAsDefined(log, definition, leaves[index], index, size);
        }
    }

    [Fact]
    public void Roots_and_proofs_are_as_defined_on_both_sides_of_the_ends_of_tiles_and_levels()
    {
        int[] ends = [1, Tile, 2 * Tile, 3 * Tile, (Tile - 1) * Tile, Tile * Tile, (Tile + 1) * Tile];
        int[] places = [.. ends.SelectMany(static end => new[] { end - 1, end, end + 1 })];
        var leaves = Leaves(places[^1]);
        var (log, definition) = (new ListLog(leaves), new Rfc6962(leaves));

        foreach (var size in places)
        {
            foreach (var index in places.Where(index => index < size))
                AssertAsDefined(log, definition, leaves[index], index, size);
        }

        Assert.Equal([leaves.Length, Tile + 1, 1, 0], log.Hashes[..4].Select(static level => level.Count));
    }

    [Fact]
    public void Proofs_stay_right_when_the_cache_of_nodes_overflows()
    {
        var leaves = Leaves(40 * Tile);
        var (log, definition) = (new ListLog(leaves), new Rfc6962(leaves));

        for (var index = 0; index < leaves.Length; index += Tile / 2)
            AssertAsDefined(log, definition, leaves[index], index, leaves.Length);

        var computed = log.NodesComputed;
        AssertAsDefined(log, definition, leaves[0], index: 0, leaves.Length);
        Assert.True(log.NodesComputed > computed, "The first nodes are still in the cache.");
    }

    [Fact]
    public void A_proof_fits_no_other_index_and_has_only_one_length()
    {
        var leaves = Leaves(13);
        var log = new ListLog(leaves);

        for (var index = 0; index < leaves.Length; index++)
        {
            var (hash, path) = (MerkleLog.HashLeaf(leaves[index]), log.GetInclusionProof(index, 13));
            Assert.Equal(
                [index],
                Enumerable.Range(-20, 60).Where(at => MerkleLog.ComputeRoot(hash, at, 13, path) == log.GetRoot(13))
            );
            Assert.Null(MerkleLog.ComputeRoot(hash, index, 13, path.AsSpan(1)));
            Assert.Null(MerkleLog.ComputeRoot(hash, index, 13, [.. path, hash]));
        }
    }

    [Fact]
    public void The_largest_log_has_proofs_of_63_hashes() =>
        Assert.NotNull(MerkleLog.ComputeRoot(default, index: 0, long.MaxValue, new Digest[63]));

    private static byte[][] Leaves(int count) => [.. Enumerable.Range(0, count).Select(BitConverter.GetBytes)];

    private static void AssertAsDefined(ListLog log, Rfc6962 definition, byte[] leaf, int index, int size)
    {
        var path = log.GetInclusionProof(index, size);
        Assert.Equal(definition.Path(index, size), path);
        Assert.Equal(definition.Root(size), log.GetRoot(size));
        Assert.Equal(definition.Root(size), MerkleLog.ComputeRoot(MerkleLog.HashLeaf(leaf), index, size, path));
    }

    private sealed class ListLog : MerkleLog
    {
        public ListLog(byte[][] leaves)
        {
            for (var i = 0; i < leaves.Length; i++)
                AppendLeaf(i, leaves[i]);
        }

        public List<Digest>[] Hashes { get; } = [.. Enumerable.Range(0, Levels).Select(static _ => new List<Digest>())];

        protected override Digest ReadHash(int level, long index) => Hashes[level][(int)index];

        protected override void AppendHash(int level, in Digest hash) => Hashes[level].Add(hash);
    }
}
