using System.Buffers.Binary;
using System.Text;

namespace OrleansPbft.Core.Tests;

public sealed class LtHashTests
{
    /// <summary>The vectors of Solana's implementation (anza-xyz/agave, lattice-hash/src/lt_hash.rs).</summary>
    [Theory]
    [InlineData(
        "hello",
        "8fea 3d16 86b3 9282 445e c591 8de5 b34b",
        "9924",
        "4f9c1ab89ccd5ed0b6eb21936f99e598cf854b6db6c6773d0b51294618576455"
    )]
    [InlineData(
        "world!",
        "56dc 1d98 5420 810d 936f 1011 a2ff 6681",
        "171f",
        "ab35b90ab3313097572b8d0d2b987901900778bc73f8d6dce5d2af86d7e712f5"
    )]
    [InlineData(
        null,
        "0000 0000 0000 0000 0000 0000 0000 0000",
        "0000",
        "be2a8de3dcf46c94ce85cdc8e07ac308f4d8a95490d956c38d780fd610db0813"
    )]
    public void The_hash_matches_the_published_test_vectors(
        string? element,
        string firstLanes,
        string lastLane,
        string checksum
    )
    {
        var hash = element is null ? new() : Of(element);

        Assert.Equal(firstLanes, string.Join(' ', Enumerable.Range(0, 8).Select(Lane)));
        Assert.Equal((lastLane, checksum), (Lane(1023), hash.Checksum.ToHex()));

        string Lane(int i) => $"{BinaryPrimitives.ReadUInt16LittleEndian(hash.Encoded[(2 * i)..]):x4}";
    }

    [Fact]
    public void The_hash_of_a_set_does_not_depend_on_its_history()
    {
        var hash = Of("a", "b", "c");
        hash.Remove((byte)'b', []);
        hash.Add(Of("d", "e"));
        hash.Remove(Of("a", "e"));

        Assert.Equal(Of("d", "c").Checksum, hash.Checksum);
        Assert.NotEqual(Of("c").Checksum, hash.Checksum);
    }

    [Fact]
    public void An_element_of_any_length_has_the_output_of_the_Blake3_package()
    {
        var (random, expected) = (new Random(1), new byte[LtHash.Bytes]);
        for (var length = 1; length <= Blake3Xof.MaxInputBytes + 2; length++)
        {
            var element = new byte[length];
            random.NextBytes(element);
            Blake3.Hasher.Hash(element, expected);

            var hash = new LtHash();
            hash.Add(element[0], element.AsSpan(1));

            Assert.Equal(expected, hash.Encoded);
        }
    }

    [Fact]
    public void A_machine_without_AVX_512_computes_the_same_output()
    {
        var (interleaved, actual, expected) = (new byte[LtHash.Bytes], new byte[LtHash.Bytes], new byte[LtHash.Bytes]);
        var input = new byte[Blake3Xof.MaxInputBytes];
        new Random(1).NextBytes(input);
        for (var length = 1; length <= input.Length; length++)
        {
            Blake3.Hasher.Hash(input.AsSpan(0, length), expected);

            Blake3Xof.HashInterleaved(input.AsSpan(0, length), interleaved, isPortable: true);
            Blake3Xof.Deinterleave(interleaved, actual, isPortable: true);

            Assert.Equal(expected, actual);
        }
    }

    private static LtHash Of(params string[] elements)
    {
        var hash = new LtHash();
        foreach (var element in elements)
            hash.Add((byte)element[0], Encoding.ASCII.GetBytes(element[1..]));
        return hash;
    }
}
