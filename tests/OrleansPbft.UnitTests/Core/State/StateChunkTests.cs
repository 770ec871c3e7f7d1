using System.Buffers.Binary;
using System.Security.Cryptography;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Only exactly the requested chunk is accepted from a donor, and nothing that a donor sends does harm.</summary>
public sealed class StateChunkTests
{
    private readonly StateSnapshot _donor;

    public StateChunkTests()
    {
        var donor = new StateUnderTest(leafBytes: 128);
        donor.Execute(StateUnderTest.Fill(30));
        _donor = donor.State.TakeSnapshot();
    }

    [Fact]
    public void The_tests_cover_pages_of_several_levels() =>
        Assert.Equal([0, 1, 2, 3], _donor.Pages().Select(static page => page.Level).Distinct().Order());

    [Fact]
    public void Every_flipped_bit_of_a_chunk_is_refused() =>
        Assault(static chunk =>
            PropertyCheck
                .Cases(Enumerable.Range(0, 8 * chunk.Length))
                .Select(bit =>
                {
                    var flipped = chunk.ToArray();
                    flipped[bit / 8] ^= (byte)(1 << (bit % 8));
                    return flipped;
                })
        );

    [Fact]
    public void Truncated_and_extended_chunks_are_refused() =>
        Assault(static chunk =>
            [
                .. Enumerable.Range(0, chunk.Length).Select(length => chunk[..length]),
                [.. chunk, 0],
                [.. chunk, .. chunk[1..]],
            ]
        );

    [Fact]
    public void Other_chunks_of_the_same_state_are_refused() =>
        Assault(chunk =>
            _donor.ReadAll().Select(static other => other.Bytes.ToArray()).Where(other => !other.SequenceEqual(chunk))
        );

    /// <summary>Whoever makes an unsigned backup chooses the digests too.</summary>
    [Fact]
    public void Arbitrary_bytes_with_their_own_digest_are_refused_or_are_a_page_that_can_be_read()
    {
        var (random, pages, accepted) = (new Random(3), _donor.Pages(), 0);
        for (var i = 0; i < 5000; i++)
        {
            var bytes = pages[i % pages.Length].Bytes.ToArray();
            bytes = random.Next(4) == 0 ? bytes[..random.Next(bytes.Length)] : bytes;
            for (var changes = random.Next(6); changes > 0 && bytes.Length > 0; changes--)
                bytes[random.Next(Math.Min(bytes.Length, 60))] = (byte)(random.Next(2) == 0 ? 0xFF : random.Next(256));

            if (Page.Read(new(new(1), Digest.Of(bytes)), bytes) is not { } page)
                continue;

            accepted++;
            Assert.Equal(bytes.Length, 1 + Enumerable.Range(0, page.Length).Sum(at => page[at].EncodedBytes));
            Assert.Equal(page.IsLeaf ? 0 : page.Length, page.References.ToArray().Length);
        }

        Assert.InRange(accepted, 1000, 4000);
    }

    [Fact]
    public void A_chunk_that_is_given_back_is_requested_again_and_accepted_once()
    {
        var (download, header) = (_donor.To(new()), _donor.Header.Encode());
        Assert.Equal(PageId.Header, download.NextWanted());
        Assert.Null(download.NextWanted());

        download.Release(PageId.Header);
        download.Release(PageId.Header); // the second call changes nothing
        Assert.Equal(PageId.Header, download.NextWanted());
        Assert.Null(download.NextWanted());

        Assert.Equal(ChunkOutcome.Bad, download.Offer(PageId.Header, new byte[] { 1 }));
        Assert.Equal(ChunkOutcome.Accepted, download.Offer(PageId.Header, header)); // late, but still wanted
        Assert.Equal(ChunkOutcome.NotWanted, download.Offer(PageId.Header, header));
        var leaf = _donor.Pages()[^1]; // whose parent has not come
        Assert.Equal(ChunkOutcome.NotWanted, download.Offer(leaf.Id, leaf.Bytes));
        Assert.Equal((1, header.Length), (download.ChunksTaken, download.BytesTaken));

        download.Release(PageId.Header);
        Assert.Contains(download.NextWanted()!.Value, _donor.Roots.Select(static root => root.Id));
    }

    /// <summary>docs/reference/wire-format.md, word by word: leaves, an inner page, the header and the state's digest.</summary>
    [Fact]
    public void Chunks_and_digests_follow_the_documented_wire_format()
    {
        var (donor, large) = (new StateUnderTest(), new byte[2048]);
        var (first, second) = (KeyValueOperation.Put("a", large), KeyValueOperation.Put("b", "v"u8));
        var reply = donor.Execute(Make.Batch(Make.Noon, StateUnderTest.Write(1, first, second))).Single();

        var (a, b) = (Entry([.. "a"u8], 1, large), Entry([.. "b"u8], 2, [.. "v"u8]));
        byte[] request = Sha([.. U32(2), .. U32(first.Length), .. first, .. U32(second.Length), .. second]);
        var session = Entry(
            [.. Big(Make.Session().Value), .. new byte[15], 1, 0, 1],
            version: 1,
            [.. new byte[16], .. I64(1), .. request, 1, .. Convert.FromHexString(reply.Split(' ')[^1])]
        );
        byte[] root =
        [
            1,
            .. Entry([.. "a"u8], 1, [.. Sha([0, .. a]), .. I64(1), .. I64(a.Length)]),
            .. Entry([.. "b"u8], 1, [.. Sha([0, .. b]), .. I64(1), .. I64(b.Length)]),
        ];
        byte[] header =
        [
            .. I64(Make.Noon.Microseconds),
            2,
            .. Tree(""u8, [0, .. session], 1, session.Length, I64(0)),
            .. Tree("KeyValueStore/1"u8, root, 2, a.Length + b.Length, I64(2)),
        ];
        var configuration = Convert.FromHexString(donor.State.Configuration.ToHex());

        Assert.Equal(
            [header, [0, .. session], root, [0, .. a], [0, .. b]],
            donor.State.TakeSnapshot().ReadAll().Select(static chunk => chunk.Bytes.ToArray())
        );
        Assert.Equal(new(Sha([.. "OrleansPbft/2 state\0"u8, .. configuration, .. I64(1), .. header])), donor.Digest);

        static byte[] Entry(byte[] key, long version, byte[] value) =>
            [.. I64(key.Length)[..2], .. U32(value.Length), .. I64(version), .. key, .. value];

        static byte[] Tree(ReadOnlySpan<byte> name, byte[] root, long count, long size, byte[] own) =>
            [(byte)name.Length, .. name, .. Big(1), .. Sha(root), .. I64(count), .. I64(size), 8, 0, .. own];

        static byte[] Sha(byte[] bytes) => SHA256.HashData(bytes);

        static byte[] I64(long value)
        {
            var bytes = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(bytes, value);
            return bytes;
        }

        static byte[] Big(long value) => I64(BinaryPrimitives.ReverseEndianness(value));

        static byte[] U32(int value) => I64(value)[..4];
    }

    /// <summary>For each chunk that a download wants, offers every variant of it, and then the chunk itself.</summary>
    private void Assault(Func<byte[], IEnumerable<byte[]>> attacks)
    {
        var receiver = new StateUnderTest();
        var download = _donor.To(receiver);
        while (download.NextWanted() is { } id)
        {
            Assert.All(attacks(_donor.Read(id)!), attack => Assert.Equal(ChunkOutcome.Bad, download.Offer(id, attack)));
            Assert.Null(receiver.Storage.Read(id));
            Assert.Equal(ChunkOutcome.Accepted, download.Offer(id, _donor.Read(id)));
        }

        Assert.Equal(_donor.ReadAll().Count(), download.ChunksTaken);
        Assert.True(receiver.State.Restore(download.Target!));
        Assert.Equal(_donor.Digest, receiver.Digest);
    }
}
