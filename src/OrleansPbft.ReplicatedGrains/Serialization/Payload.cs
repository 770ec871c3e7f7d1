using System.Buffers;
using System.Runtime.InteropServices;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A value of the application inside a record of this library, encoded as a <see cref="ValueUse.Message"/>.
/// </summary>
internal readonly record struct Payload(byte[] Bytes)
{
    public static Payload Null { get; } = new([MessagePack.MessagePackCode.Nil]);

    /// <summary>The value of an event that a replica has sent.</summary>
    public static Payload Of(GrainEventDocument published) =>
        new(published.Stored ?? StoredForm.FromJson(JsonMarshal.GetRawUtf8Value(published.Data)));

    public bool Equals(Payload other) => Bytes.AsSpan().SequenceEqual(other.Bytes);

    public override int GetHashCode() => Bytes.Length;
}

/// <summary>Embeds a payload as it is, so that an export shows its structure.</summary>
internal sealed class PayloadCodec : Codec<Payload>
{
    public override void WriteValue(ref ValueEncoder encoder, Payload value) => encoder.Pack.WriteRaw(value.Bytes);

    public override Payload ReadValue(ref ValueDecoder decoder)
    {
        var start = decoder.Pack.Position;
        StoredForm.Skip(ref decoder.Pack);
        return new(decoder.Pack.Sequence.Slice(start, decoder.Pack.Position).ToArray());
    }

    public override Payload Copy(ref ValueCopier copier, Payload value) => value;

    public override bool Matches(Payload snapshot, Payload value) => snapshot == value;

    protected override Payload ReadNull(ref ValueDecoder decoder) => ReadValue(ref decoder);
}
