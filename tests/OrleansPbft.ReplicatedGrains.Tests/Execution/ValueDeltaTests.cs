using System.Buffers;
using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A delta gives back exactly the new value, and its size follows the size of the change.</summary>
public sealed class ValueDeltaTests
{
    /// <summary>Few symbols cause many accidental matches.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(256)]
    public void Any_edits_are_reproduced_and_never_take_much_more_than_the_value(int symbols)
    {
        var random = new Random(symbols);
        for (var run = 0; run < 2000; run++)
        {
            var source = BytesOf(random, random.Next(1 << random.Next(13)), symbols);
            var value = Edit(random, source, random.Next(6), symbols, out _);
            var start = random.Next(source.Length + 1);

            Assert.InRange(RoundTrip(source, value, start..random.Next(start, source.Length + 1)), 1, value.Length + 3);
        }
    }

    /// <param name="recordBytes">The size of similar JSON records; 0 for random bytes.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(45)]
    [InlineData(64)]
    [InlineData(200)]
    public void A_delta_takes_the_new_bytes_and_a_little_for_each_edit(int recordBytes)
    {
        var random = new Random(recordBytes);
        var records = Enumerable
            .Range(0, 2000)
            .Select(id => $$"""{"number":{{id}},"status":"open"}""".PadRight(recordBytes));
        var source = recordBytes == 0 ? BytesOf(random, 100_000, 256) : Encoding.UTF8.GetBytes(string.Concat(records));
        for (var edits = 0; edits < 60; edits++)
        {
            var value = Edit(random, source, edits, 256, out var newBytes);

            Assert.InRange(RoundTrip(source, value, ..), 1, newBytes + 8 + (64 * edits));
        }
    }

    /// <summary>Replicas compare digests of deltas, so other choices of the encoder would be a new format.</summary>
    [Fact]
    public void The_encoding_is_fixed()
    {
        var source = BytesOf(new(1), 400, 256);
        var delta = new ArrayBufferWriter<byte>();

        new ValueDelta(source).Write(delta, [.. source[100..], 0xAB, .. source[..100]], ..);

        Assert.Equal("00" + "AC0264" + "01AB" + "6400" + "00", Convert.ToHexString(delta.WrittenSpan));
    }

    [Fact]
    public void Any_bytes_of_a_faulty_replica_can_be_compared_with_an_outcome()
    {
        var random = new Random(1);
        var old = BytesOf(random, 40, 256);
        var ours = new CallOutcome.Encoder().Encode(
            new(ExecutionStatus.Done, "1"u8.ToArray()),
            header: [],
            notes: [],
            [new(new("ab"u8, 1, old), new("ab"u8, 3, [1, .. old])), new(new("ac"u8, 2, old), Row.Removal("ac"u8))]
        );
        for (var run = 0; run < 2000; run++)
        {
            var theirs = ours.Outcome.ToArray();
            theirs[random.Next(theirs.Length)] = (byte)random.Next(1 << random.Next(9));

            Assert.NotEmpty(new OutcomeComparer(ours, static value => value.ToArray()).Describe(theirs));
        }
    }

    /// <summary>Asserts that the delta gives back the value, and returns the delta's size.</summary>
    private static int RoundTrip(byte[] source, byte[] value, Range replaced)
    {
        var (delta, decoded) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        new ValueDelta(source).Write(delta, value, replaced);
        ValueDelta.Apply(delta.WrittenMemory, source, decoded);
        Assert.True(decoded.WrittenSpan.SequenceEqual(value));
        return delta.WrittenCount;
    }

    /// <summary>Replaces some ranges, which may be empty, with new bytes or with other parts of the source.</summary>
    private static byte[] Edit(Random random, byte[] source, int edits, int symbols, out int newBytes)
    {
        List<byte> value = [.. source];
        newBytes = 0;
        for (var i = 0; i < edits; i++)
        {
            var (at, length) = (random.Next(value.Count + 1), random.Next(1 << random.Next(10)));
            value.RemoveRange(at, Math.Min(value.Count - at, random.Next(1 << random.Next(10))));
            var isNew = random.Next(2) == 0;
            value.InsertRange(
                at,
                isNew ? BytesOf(random, length, symbols) : source.Skip(random.Next(source.Length)).Take(length)
            );
            newBytes += isNew ? length : 0;
        }

        return [.. value];
    }

    private static byte[] BytesOf(Random random, int length, int symbols) =>
        [.. Enumerable.Range(0, length).Select(_ => (byte)random.Next(symbols))];
}
