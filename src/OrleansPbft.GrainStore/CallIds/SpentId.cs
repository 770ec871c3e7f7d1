using MessagePack;

namespace OrleansPbft.GrainStore;

internal enum SpentIdKind
{
    /// <summary>The result is JSON, and is stored as a string. Each outcome of a signed call has this kind.</summary>
    Returned,

    /// <summary>The call has returned, but its result exceeded the quota, and is stored as nil.</summary>
    ResultDropped,

    /// <summary>The result is the reason for a rejection, and is stored as bytes.</summary>
    Failed,
}

/// <summary>The row of one call id. It is stored as an array, because names would double its size.</summary>
/// <param name="Digest">Identifies the call, so that a retry with other arguments is refused.</param>
/// <param name="Room">The key of the counter to which the row is charged; null if its owner has no limit.</param>
/// <param name="SecondRoom">The key of a second counter, for the failure of a user's call, or for a deletion in a full state.</param>
internal readonly record struct SpentId(
    Instant ExpiresAt,
    ReadOnlyMemory<byte> Digest,
    ReadOnlyMemory<byte> Result,
    string? Room,
    SpentIdKind Kind = SpentIdKind.Returned,
    string? SecondRoom = null
)
{
    private const int MinMembers = 4;

    public static SpentId Read(ReadOnlyMemory<byte> stored)
    {
        var reader = new MessagePackReader(stored);
        var members = reader.ReadArrayHeader();
        var expiresAt = new Instant(reader.ReadInt64());
        var digest = reader.ReadBytes()!.Value.First;
        var (kind, result) = reader.NextMessagePackType switch
        {
            MessagePackType.Binary => (SpentIdKind.Failed, reader.ReadBytes()),
            MessagePackType.Nil => (SpentIdKind.ResultDropped, reader.ReadBytes()),
            _ => (SpentIdKind.Returned, reader.ReadStringSequence()),
        };
        var room = reader.ReadString();
        return new(
            expiresAt,
            digest,
            result?.First ?? default,
            room,
            kind,
            members > MinMembers ? reader.ReadString() : null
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
        writer.WriteArrayHeader(SecondRoom is null ? MinMembers : MinMembers + 1);
        writer.Write(ExpiresAt.Microseconds);
        writer.Write(Digest.Span);
        if (Kind == SpentIdKind.ResultDropped)
            writer.WriteNil();
        else if (Kind == SpentIdKind.Failed)
            writer.Write(Result.Span);
        else
            writer.WriteString(Result.Span);
        writer.Write(Room);
        if (SecondRoom is not null)
            writer.Write(SecondRoom);
        writer.Flush();
        state.PutBytes(key, buffer.Bytes.WrittenSpan);
    }
}
