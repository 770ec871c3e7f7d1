namespace OrleansPbft.Security;

/// <summary>
/// The body of a SESSION-KEY, the message with which a replica or client announces its session key. Encoded: generation
/// (i64) ‖ key (64 bytes) ‖ to (16 bytes) ‖ asks (u8). The signed envelope names the sender.
/// </summary>
/// <param name="Generation">1 or more. Of one sender's keys, the one with the higher generation is newer.</param>
/// <param name="Key">The public half of the Diffie-Hellman key.</param>
/// <param name="To">The client to which a replica sends the announcement; zero in an announcement to replicas.</param>
/// <param name="Asks">True if the receiver should announce its own key.</param>
internal readonly record struct KeyAnnouncement(long Generation, PublicKey Key, ClientId To, bool Asks)
{
    /// <summary>Reads the body. False if it is not valid.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> body, out KeyAnnouncement announcement)
    {
        announcement = default;
        var reader = new WireReader(body);
        if (
            !reader.TryReadNumber(min: 1, out var generation)
            || !reader.TryReadBytes(PublicKey.Bytes, out var key)
            || !reader.TryReadIdentifier(out var to)
            || !reader.TryReadByte(out var asks)
            || asks > 1
            || reader.Remaining > 0
        )
            return false;
        announcement = new(generation, new(key.Span), new(to), asks == 1);
        return true;
    }

    public void Write(ref WireWriter writer)
    {
        Span<byte> key = stackalloc byte[PublicKey.Bytes];
        Key.CopyTo(key);
        writer.WriteInt64(Generation);
        writer.WriteBytes(key);
        writer.WriteIdentifier(To.Value);
        writer.WriteByte(Asks ? (byte)1 : (byte)0);
    }
}
