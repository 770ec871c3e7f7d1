using System.Runtime.InteropServices;

namespace OrleansPbft.GrainStore;

/// <summary>A value of the application inside a record of this library, encoded as a message.</summary>
internal readonly record struct Payload(byte[] Bytes)
{
    /// <summary>Embeds a payload as it is, so that an export shows its structure.</summary>
    public static RecordFormat<Payload> Format { get; } =
        new(
            static (ref codec, value) =>
            {
                if (codec.IsWriting)
                    codec.Writer.WriteRaw(value.Bytes);
                return codec.IsWriting ? value : new(codec.Reader.ReadRaw());
            }
        );

    public static RecordFormat<Payload[]> ArrayFormat { get; } = Formats.ArrayOf(Format);

    public static Payload Null { get; } = new([MessagePackCode.Nil]);

    /// <summary>The value of an event that a replica has sent.</summary>
    public static Payload Of(GrainEventDocument published) =>
        new(published.Stored ?? StoredForm.FromJson(JsonMarshal.GetRawUtf8Value(published.Data)));

    public bool Equals(Payload other) => Bytes.AsSpan().SequenceEqual(other.Bytes);

    public override int GetHashCode() => Bytes.Length;
}
