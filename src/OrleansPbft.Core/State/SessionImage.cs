using System.Buffers;
using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>
/// A session as it was when its digest was taken, with the results it keeps. It is the session's leaf in the state's
/// tree.
/// </summary>
/// <remarks>
/// The key is the client's id and the session's id. The value's digest covers the digests of the results, not the
/// results themselves. So when a session executes one more request, the other results need not be hashed again.
/// </remarks>
internal sealed class SessionImage : StateLeaf
{
    private const int HeaderBytes = (2 * ClientId.Bytes) + (2 * sizeof(long)) + sizeof(uint);
    private const int MinKeptBytes = (2 * sizeof(long)) + Digest.Bytes + sizeof(byte);
    private const int DigestedBytes = MinKeptBytes + Digest.Bytes;

    private readonly CachedReply[] _kept;

    /// <summary>
    /// Makes the image of a session. <paramref name="kept"/> is in the order of the numbers, and must not change any
    /// more.
    /// </summary>
    public SessionImage(SessionId id, ClientId client, ClientId allowedBy, long highest, CachedReply[] kept)
        : base(KeyOf(client, id), DigestOf(id, client, allowedBy, highest, kept))
    {
        Id = id;
        Client = client;
        AllowedBy = allowedBy;
        Highest = highest;
        _kept = kept;
        var bytes = HeaderBytes;
        foreach (var reply in kept)
            bytes += MinKeptBytes + (reply.Results is { } results ? sizeof(uint) + results.Length : 0);
        EncodedBytes = bytes;
    }

    public SessionId Id { get; }

    public ClientId Client { get; }

    /// <inheritdoc cref="Session.AllowedBy"/>
    public ClientId AllowedBy { get; }

    public long Highest { get; }

    /// <summary>The kept replies of the window, in the order of their numbers.</summary>
    public ReadOnlySpan<CachedReply> Kept => _kept;

    internal override int EncodedBytes { get; }

    /// <summary>The most bytes that the image of a session takes in a chunk.</summary>
    public static int MaxEncodedBytes(ProtocolOptions options) =>
        HeaderBytes
        + (options.SessionWindow * (MinKeptBytes + sizeof(uint)))
        + Math.Max(options.MaxSessionReplyBytes, options.MaxResultBytes);

    /// <summary>The digest of a session's key.</summary>
    public static Digest KeyOf(ClientId client, SessionId id)
    {
        Span<byte> key = stackalloc byte[ClientId.Bytes + sizeof(long)];
        var writer = new WireWriter(key);
        writer.WriteIdentifier(client.Value);
        writer.WriteInt64(id.Value);
        return Digest.Of(key);
    }

    /// <summary>
    /// Reads what <see cref="Write"/> writes, and copies the bytes. Null if they are no session with this window.
    /// </summary>
    public static SessionImage? Read(ref WireReader reader, int window)
    {
        if (!reader.TryReadInt64(out var id) || id < 1 || !reader.TryReadIdentifier(out var client))
            return null;
        if (
            !reader.TryReadIdentifier(out var allowedBy)
            || !reader.TryReadInt64(out var highest)
            || highest < 1
            || !reader.TryReadLength(out var count)
            || count > window
        )
            return null;
        if (count > reader.Remaining / MinKeptBytes)
            return null;

        var kept = new CachedReply[count];
        var before = Math.Max(0, highest - window);
        for (var i = 0; i < kept.Length; i++)
        {
            if (ReadKept(ref reader) is not { } reply || reply.Number <= before || reply.Number > highest)
                return null;
            kept[i] = reply;
            before = reply.Number;
        }

        return new(new(id), new(client), new(allowedBy), highest, kept);
    }

    internal override void Write(ref WireWriter writer)
    {
        writer.WriteInt64(Id.Value);
        writer.WriteIdentifier(Client.Value);
        writer.WriteIdentifier(AllowedBy.Value);
        writer.WriteInt64(Highest);
        writer.WriteLength(_kept.Length);
        foreach (var reply in _kept)
        {
            writer.WriteInt64(reply.Number);
            writer.WriteInt64(reply.Sequence.Value);
            writer.WriteDigest(reply.Request);
            writer.WriteByte(reply.Results is null ? (byte)0 : (byte)1);
            if (reply.Results is not { } results)
                continue;
            writer.WriteLength(results.Length);
            writer.WriteBytes(results);
        }
    }

    internal override StateLeaf Rehashed() =>
        new SessionImage(
            Id,
            Client,
            AllowedBy,
            Highest,
            Array.ConvertAll(_kept, static reply => reply.WithoutDigest())
        );

    private static CachedReply? ReadKept(ref WireReader reader)
    {
        if (!reader.TryReadInt64(out var number) || !reader.TryReadInt64(out var sequence) || sequence < 1)
            return null;
        if (!reader.TryReadDigest(out var request) || !reader.TryReadByte(out var hasResults) || hasResults > 1)
            return null;
        if (hasResults == 0)
            return new(number, new(sequence), request, results: null);
        if (!reader.TryReadLength(out var length) || !reader.TryReadBytes(length, out var results))
            return null;
        return new(number, new(sequence), request, results.ToArray());
    }

    private static Digest DigestOf(
        SessionId id,
        ClientId client,
        ClientId allowedBy,
        long highest,
        ReadOnlySpan<CachedReply> kept
    )
    {
        var rented = ArrayPool<byte>.Shared.Rent(Domain.Length + HeaderBytes + (kept.Length * DigestedBytes));
        Domain.CopyTo(rented);
        var head = rented.AsSpan(Domain.Length);
        BinaryPrimitives.WriteInt64LittleEndian(head, id.Value);
        BinaryPrimitives.WriteUInt128LittleEndian(head[8..], client.Value);
        BinaryPrimitives.WriteUInt128LittleEndian(head[24..], allowedBy.Value);
        BinaryPrimitives.WriteInt64LittleEndian(head[40..], highest);
        var length = Domain.Length + (2 * ClientId.Bytes) + (2 * sizeof(long));
        foreach (var reply in kept)
        {
            var entry = rented.AsSpan(length, DigestedBytes);
            BinaryPrimitives.WriteInt64LittleEndian(entry, reply.Number);
            BinaryPrimitives.WriteInt64LittleEndian(entry[8..], reply.Sequence.Value);
            reply.Request.CopyTo(entry[16..]);
            entry[48] = reply.Results is null ? (byte)0 : (byte)1;
            reply.Digest.CopyTo(entry[49..]);
            length += DigestedBytes;
        }

        var digest = Digest.Of(rented.AsSpan(0, length));
        ArrayPool<byte>.Shared.Return(rented);
        return digest;
    }

    private static ReadOnlySpan<byte> Domain => "OrleansPbft/1 session\0"u8;
}
