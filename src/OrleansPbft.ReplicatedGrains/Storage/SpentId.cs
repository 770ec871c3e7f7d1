using MessagePack;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The row of one call id. It is stored as an array, because names would double its size.</summary>
/// <param name="Digest">The <see cref="CallDigest"/>; empty if the result was not kept.</param>
/// <param name="Result">The result, as JSON.</param>
/// <param name="Room">The key of the counter in which the row counts; null if its owner has no limit.</param>
internal readonly record struct SpentId(
    Instant ExpiresAt,
    ReadOnlyMemory<byte> Digest,
    ReadOnlyMemory<byte> Result,
    string? Room
)
{
    public static SpentId Read(ReadOnlyMemory<byte> stored)
    {
        var reader = new MessagePackReader(stored);
        reader.ReadArrayHeader();
        return new(
            new(reader.ReadInt64()),
            reader.ReadBytes()!.Value.First,
            reader.ReadStringSequence()!.Value.First,
            reader.ReadString()
        );
    }

    /// <summary>Reads <see cref="ExpiresAt"/>, for which the first part of a large value is enough.</summary>
    public static Instant ReadExpiry(ReadOnlyMemory<byte> stored)
    {
        var reader = new MessagePackReader(stored);
        reader.ReadArrayHeader();
        return new(reader.ReadInt64());
    }

    public void Save(ServiceState state, string key)
    {
        using var buffer = MessagePackBuffer.Rent();
        var writer = new MessagePackWriter(buffer.Bytes);
        writer.WriteArrayHeader(4);
        writer.Write(ExpiresAt.Microseconds);
        writer.Write(Digest.Span);
        writer.WriteString(Result.Span);
        writer.Write(Room);
        writer.Flush();
        state.PutBytes(key, buffer.Bytes.WrittenSpan);
    }
}
