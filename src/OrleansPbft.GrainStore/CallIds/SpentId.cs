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
        var reader = new ReadOnlySpanReadBuffer(stored.Span);
        var members = reader.ReadArrayHeader();
        var expiresAt = new Instant(reader.ReadInt64());
        var digest = Take(stored, ref reader, reader.ReadBinHeader());
        var (kind, length) =
            reader.TryReadNil() ? (SpentIdKind.ResultDropped, 0)
            : reader.NextMessagePackType == MessagePackType.Binary ? (SpentIdKind.Failed, reader.ReadBinHeader())
            : (SpentIdKind.Returned, reader.ReadStringHeader());
        var result = Take(stored, ref reader, length);
        var room = reader.ReadString();
        return new(expiresAt, digest, result, room, kind, members > MinMembers ? reader.ReadString() : null);
    }

    /// <summary>Reads <see cref="ExpiresAt"/>, for which the first part of a large value is enough.</summary>
    public static Instant ReadExpiry(ReadOnlyMemory<byte> stored)
    {
        var reader = new ReadOnlySpanReadBuffer(stored.Span);
        reader.ReadArrayHeader();
        return new(reader.ReadInt64());
    }

    public void Save(ServiceState state, string key)
    {
        using var buffer = MessagePackBuffer.Rent();
        buffer.Bytes.WriteArrayHeader(SecondRoom is null ? MinMembers : MinMembers + 1);
        buffer.Bytes.WriteInt64(ExpiresAt.Microseconds);
        buffer.Bytes.WriteBinary(Digest.Span);
        if (Kind == SpentIdKind.ResultDropped)
            buffer.Bytes.WriteNil();
        else if (Kind == SpentIdKind.Failed)
            buffer.Bytes.WriteBinary(Result.Span);
        else
            buffer.Bytes.WriteString(Result.Span);
        buffer.Bytes.WriteString(Room);
        if (SecondRoom is not null)
            buffer.Bytes.WriteString(SecondRoom);
        state.PutBytes(key, buffer.Bytes.WrittenSpan);
    }

    private static ReadOnlyMemory<byte> Take(ReadOnlyMemory<byte> stored, ref ReadOnlySpanReadBuffer reader, int length)
    {
        reader.Advance(length);
        return stored.Slice((int)reader.BytesConsumed - length, length);
    }
}
