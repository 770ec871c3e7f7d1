using System.Text;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Properties of the codecs, for generated types and values.</summary>
public sealed class CodecPropertyTests
{
    private static readonly Codecs Codecs = Codecs.For(typeof(CodecPropertyTests).Assembly);
    private static readonly ValueReader Reader = new(References: null, IsExact: true);

    [Fact]
    public void Scalars_are_written_as_System_Text_Json_writes_them()
    {
        var types = new GeneratedTypes(new(1));
        for (var run = 0; run < 5000; run++)
            AssertKept(types.NextScalar());
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Values_of_generated_types_are_kept_and_damage_is_refused() => CheckSeeds(0, 10);

    [Fact]
    [Trait("Category", "Nightly")]
    public void Values_of_many_more_generated_types_are_kept_and_damage_is_refused() => CheckSeeds(10, 150);

    private static void CheckSeeds(int first, int count) => Assert.All(Enumerable.Range(first, count), static seed =>
        {
            var random = new Random(seed);
            var type = new GeneratedTypes(random).NextObject(depth: 3);
            for (var run = 0; run < 10; run++)
            {
                var stored = AssertKept(type);
                for (var damage = 0; damage < 20; damage++)
                    AssertDamageIsNoticed(Codecs.Of(type.Old), [.. stored], random);
            }
        });

    private static byte[] AssertKept(Versions type)
    {
        var (old, next) = (Codecs.Of(type.Old), Codecs.Of(type.New));
        var json = type.Next();
        var value = Reader.ReadAll(old, Encoding.UTF8.GetBytes(json.Old), "It");
        foreach (var use in (ValueUse[])[ValueUse.State, ValueUse.Message])
        {
            var bytes = ValueWriter.Encode(old, value, use, "It");
            Assert.Equal(bytes, StoredForm.FromExport(StoredForm.TryToExport(bytes))); // an import gives the same bytes
            AssertJson(json.Old, ValueWriter.ToJson(old, Reader.ReadStored(old, bytes, use, "It"), "It"));
            AssertJson(json.New, ValueWriter.ToJson(next, Reader.ReadStored(next, bytes, use, "It"), "It"));
            if (use == ValueUse.Message)
                AssertJson(json.Old, StoredForm.ToJson(bytes, dropsLabels: true));
        }

        // A mutable object that the copy shared with the original would be refused as one of two owners.
        var owners = new ObjectOwners();
        var stored = ValueWriter.Encode(old, value, ValueUse.State, "It", owners);
        Assert.True(ValueCopier.TryCopy(old, value, isSnapshot: false, out var copy));
        Assert.Equal(stored, ValueWriter.Encode(old, copy, ValueUse.State, "It", owners));
        Assert.True(old.MatchesObject(copy, value));

        // The cache of decoded states charges what the writer has predicted.
        ValueWriter.EncodeMeasured(old, value, ValueUse.State, "It", new(), out var predicted);
        Reader.ReadMeasured(old, stored, ValueUse.State, "It", target: null, out var charged);
        Assert.Equal(predicted, charged);
        return stored;
    }

    /// <summary>Changed bytes are refused, or give a value that a snapshot of the original can be told from.</summary>
    private static void AssertDamageIsNoticed(Codec codec, byte[] bytes, Random random)
    {
        var snapshot = ValueSnapshot.Take(codec, Read(bytes), "It");
        var original = bytes.ToArray();
        Assert.Throws<OperationRejectedException>(() => Read(bytes[..random.Next(bytes.Length)]));
        bytes[random.Next(bytes.Length)] ^= (byte)random.Next(1, 2 << random.Next(8));
        var json = StoredForm.TryToJson(bytes);
        object? value = null;
        if (Record.Exception(() => value = Read(bytes)) is { } refusal)
        {
            Assert.IsType<OperationRejectedException>(refusal);
            return;
        }

        Assert.NotNull(json);
        Assert.Equal(
            ValueWriter.Encode(codec, value, ValueUse.State, "It").SequenceEqual(original),
            snapshot.Matches(value, "It")
        );

        object? Read(byte[] stored) => Reader.ReadStored(codec, stored, ValueUse.State, "It");
    }

    private static void AssertJson(string expected, ReadOnlyMemory<byte> actual) =>
        Assert.Equal(expected.Replace(@"\u002B", "+"), Encoding.UTF8.GetString(actual.Span).Replace(@"\u002B", "+"));
}
