using MessagePack;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The row of one call id. It is stored as an array, because names would double its size.</summary>
/// <param name="Digest">The <see cref="CallDigest"/>.</param>
/// <param name="Result">The result, as JSON.</param>
/// <param name="Room">The key of the counter in which the row counts; null if its owner has no limit.</param>
/// <param name="IsResultDropped">True if the result had no room. It is then stored as nil.</param>
internal readonly record struct SpentId(
    Instant ExpiresAt,
    ReadOnlyMemory<byte> Digest,
    ReadOnlyMemory<byte> Result,
    string? Room,
    bool IsResultDropped = false
)
{
    public static SpentId Read(ReadOnlyMemory<byte> stored)
    {
        var reader = new MessagePackReader(stored);
        reader.ReadArrayHeader();
        var expiresAt = new Instant(reader.ReadInt64());
        var digest = reader.ReadBytes()!.Value.First;
        var result = reader.ReadStringSequence();
        return new(expiresAt, digest, result?.First ?? default, reader.ReadString(), IsResultDropped: result is null);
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
        if (IsResultDropped)
            writer.WriteNil();
        else
            writer.WriteString(Result.Span);
        writer.Write(Room);
        writer.Flush();
        state.PutBytes(key, buffer.Bytes.WrittenSpan);
    }
}
