using System.Buffers.Binary;
using System.Security.Cryptography;
using Blake3;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Only exactly the requested chunk is accepted from a donor, and nothing that a donor sends does harm.</summary>
public sealed class StateChunkTests
{
    private readonly StateSnapshot _donor;

    public StateChunkTests()
    {
        var donor = new StateUnderTest(rangeBytes: 512);
        donor.Execute(StateUnderTest.Fill(8));
        _donor = donor.State.TakeSnapshot();
    }

    [Fact]
    public void Every_flipped_bit_of_a_chunk_is_refused() =>
        AssertVariantsRefused(static chunk =>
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
        AssertVariantsRefused(static chunk =>
            [
                .. Enumerable.Range(0, chunk.Length).Select(length => chunk[..length]),
                [.. chunk, 0],
                [.. chunk, .. chunk[1..]],
            ]
        );

    [Fact]
    public void Other_chunks_of_the_same_state_are_refused() =>
        AssertVariantsRefused(chunk =>
            _donor.ReadAll().Select(static other => other.Bytes.ToArray()).Where(other => !other.SequenceEqual(chunk))
        );

    /// <summary>
    /// A range's hash covers neither the order of its rows nor its key bounds, so both need a separate check.
    /// </summary>
    [Fact]
    public void A_range_needs_ascending_keys_within_its_bounds()
    {
        var range = _donor.Ranges.First(static candidate => candidate is { Table: 1, Count: > 1 });
        var rows = range.TryRead(_donor.Rows)!;
        var twice = new LtHash();
        twice.Add(1, rows[0].Encoded);
        twice.Add(1, rows[0].Encoded);

        Assert.NotNull(range.Verify(rows));
        Assert.Null(range.Verify([.. rows.AsEnumerable().Reverse()]));
        Assert.Null((range with { Keys = range.Keys.AtLeast(rows[1].Key.ToArray()) }).Verify(rows));
        Assert.Null((range with { Table = 0 }).Verify(rows));
        Assert.Null(StateRange.Of(1, range.Keys, 2, 2 * rows[0].Size, twice).Verify([rows[0], rows[0]]));
    }

    /// <summary>
    /// The author of an unsigned backup also chooses its digests, so a matching digest does not prove that an index is
    /// well formed.
    /// </summary>
    [Fact]
    public void An_index_with_its_own_digest_is_refused_unless_it_covers_each_table_once()
    {
        var ranges = _donor.Ranges;
        StateRange[][] wrong =
        [
            [],
            [.. ranges[1..]],
            [.. ranges[..^1]],
            [.. ranges.Reverse()],
            [.. ranges, ranges[^1]],
            [.. ranges[..^2], ranges[^1], ranges[^2]],
            [.. ranges, StateRange.Empty(2)],
        ];

        Assert.True(IsRead([.. ranges]));
        Assert.DoesNotContain(wrong, IsRead);

        bool IsRead(StateRange[] index)
        {
            var bytes = StateRange.EncodeIndex(index);
            return StateRange.ReadIndex(
                Row.DecodeAll(bytes),
                _donor.Header with
                {
                    Index = ContentDescriptor.Of(bytes),
                }
            )
                is not null;
        }
    }

    [Fact]
    public void A_released_chunk_is_requested_again_and_accepted_once()
    {
        var (download, header) = (_donor.To(new()), _donor.Header.Encode());
        var id = ChunkId.Header(_donor.Sequence);
        Assert.Equal(id, download.NextWanted());
        Assert.Null(download.NextWanted());

        download.Release(id);
        download.Release(id); // the second call changes nothing
        Assert.Equal(id, download.NextWanted());
        Assert.Null(download.NextWanted());

        Assert.Equal(ChunkOutcome.Bad, download.Offer(id, new byte[] { 1 }));
        Assert.Equal(ChunkOutcome.Accepted, download.Offer(id, header)); // late, but still wanted
        Assert.Equal(ChunkOutcome.NotWanted, download.Offer(id, header));
        Assert.Equal(ChunkOutcome.NotWanted, download.Offer(ChunkId.Range(0), _donor.Read(ChunkId.Range(0)))); // before the index
        Assert.Equal((1, header.Length), (download.ChunksTaken, download.BytesTaken));

        download.Release(id);
        Assert.Equal(ChunkId.Index, download.NextWanted());
    }

    /// <summary>docs/reference/wire-format.md, word by word: rows, ranges, index, change set, header and the state's digest.</summary>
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
        byte[] index = [.. Range(0, session), .. Range(1, a, b)];
        byte[] changes = [0, .. session, 1, .. a, 1, .. b];
        byte[] header =
        [
            .. I64(Make.Noon.Microseconds),
            .. I64(0),
            .. Convert.FromHexString(donor.State.Initial.Digest.ToHex()),
            .. U32(changes.Length),
            .. Blake(changes),
            .. U32(index.Length),
            .. Blake(index),
            2,
            .. Table(""u8, 1, session.Length, new byte[64]),
            .. Table("KeyValueStore/1"u8, 2, a.Length + b.Length, I64(2)),
        ];
        var configuration = Convert.FromHexString(donor.State.Configuration.ToHex());

        Assert.Equal(
            [header, index, session, [.. a, .. b]],
            donor.State.TakeSnapshot().ReadAll().Select(static chunk => chunk.Bytes.ToArray())
        );
        Assert.Equal(changes, donor.State.Checkpoint.Read(ChunkId.Changes(new(1))));
        Assert.Equal(new(Sha([.. "OrleansPbft/3 state\0"u8, .. configuration, .. I64(1), .. header])), donor.Digest);

        static byte[] Entry(byte[] key, long version, byte[] value) =>
            [.. I64(key.Length)[..2], .. U32(value.Length), .. I64(version), .. key, .. value];

        static byte[] Table(ReadOnlySpan<byte> name, long count, long size, byte[] own) =>
            [(byte)name.Length, .. name, .. I64(count), .. I64(size), (byte)own.Length, 0, .. own];

        static byte[] Range(byte table, params byte[][] rows)
        {
            var hashes = rows.Select(row => Blake([table, .. row], 2048)).ToArray();
            byte[] sum =
            [
                .. Enumerable
                    .Range(0, 1024)
                    .SelectMany(i => I64(hashes.Sum(hash => hash[2 * i] + (256 * hash[(2 * i) + 1])))[..2]),
            ];
            return Entry([table], rows.Length, [.. I64(rows.Sum(static row => row.Length)), .. Blake(sum)]);
        }

        static byte[] Blake(byte[] bytes, int length = 32)
        {
            var output = new byte[length];
            Hasher.Hash(bytes, output);
            return output;
        }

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
    /// <remarks>An empty receiver wants ranges, and one that is a checkpoint behind wants a change set.</remarks>
    private void AssertVariantsRefused(Func<byte[], IEnumerable<byte[]>> attacks)
    {
        HashSet<ChunkKind> kinds = [];
        foreach (var executed in (int[])[0, 1])
        {
            var receiver = new StateUnderTest(rangeBytes: 512);
            receiver.Execute(StateUnderTest.Fill(8).Take(executed));
            var download = _donor.To(receiver);
            while (download.NextWanted() is { } id)
            {
                var written = receiver.Storage.Written.Count;
                Assert.All(attacks(_donor.Read(id)!), attack =>
                    Assert.Equal(ChunkOutcome.Bad, download.Offer(id, attack))
                );
                Assert.Equal(written, receiver.Storage.Written.Count);
                Assert.Equal(ChunkOutcome.Accepted, download.Offer(id, _donor.Read(id)));
                kinds.Add(id.Kind);
            }

            Assert.True(receiver.State.Restore(download.Result!));
            Assert.Equal(_donor.Digest, receiver.Digest);
        }

        Assert.Equal(Enum.GetValues<ChunkKind>(), kinds.Order());
    }
}
