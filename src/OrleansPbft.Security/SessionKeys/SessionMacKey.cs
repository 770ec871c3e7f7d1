namespace OrleansPbft.Security;

/// <summary>The MAC key for the messages in one direction between two parties. Thread-safe.</summary>
/// <remarks>
/// The prepared hash is kept for the next MAC, because preparing one costs more than computing the MAC of an envelope.
/// </remarks>
/// <param name="key">32 bytes of pinned memory. They are zeroed when this is disposed.</param>
internal sealed class SessionMacKey(Memory<byte> key) : IDisposable
{
    private readonly Memory<byte> _key = key;

    // Pool only one HMAC object for each key, because a replica has keys for thousands of clients.
    private readonly KeyPool<IncrementalHash> _prepared = new(
        () => IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, key.Span),
        kept: 1
    );
    private volatile bool _isZeroed;

    /// <summary>The key itself. All zero after it was disposed.</summary>
    public ReadOnlySpan<byte> Bytes => _key.Span;

    private static ReadOnlySpan<byte> Tag => "OrleansPbft/1 mac\0"u8;

    /// <summary>
    /// Computes the MAC of the signed part of an envelope, which is its header and body. The header names cluster, kind
    /// and sender. The MAC also covers a domain-separation prefix, the receiver and the generations of the two session
    /// keys behind this key, so it is valid in no other context (docs/reference/wire-format.md).
    /// </summary>
    /// <param name="signed">
    /// The envelope's header and body. For a client's message, the hash of those bytes that the client also signs.
    /// </param>
    /// <returns>False if the key was disposed meanwhile. Then nothing is written.</returns>
    public bool TryCompute(
        in SessionParty receiver,
        long senderGeneration,
        long receiverGeneration,
        ReadOnlySpan<byte> signed,
        Span<byte> mac
    )
    {
        var began = CryptographyMetrics.BeginMac();
        var hmac = _prepared.Take();
        Interlocked.MemoryBarrier();
        if (_isZeroed)
        {
            hmac.Dispose(); // it may have been made from the zeroed key, under which anybody could forge a MAC
            return false;
        }

        Span<byte> context = stackalloc byte[Tag.Length + SessionParty.Bytes + (2 * sizeof(long))];
        var writer = new WireWriter(context);
        writer.WriteBytes(Tag);
        receiver.Write(ref writer);
        writer.WriteInt64(senderGeneration);
        writer.WriteInt64(receiverGeneration);
        hmac.AppendData(context);
        hmac.AppendData(signed);
        Span<byte> full = stackalloc byte[HMACSHA256.HashSizeInBytes];
        hmac.GetHashAndReset(full);
        full[..EnvelopeEncoding.MacBytes].CopyTo(mac);
        _prepared.Return(hmac);
        CryptographyMetrics.OnMac(began);
        return true;
    }

    /// <summary>Zeroes the key. It cannot be used any more.</summary>
    public void Dispose()
    {
        _isZeroed = true;
        Interlocked.MemoryBarrier();
        CryptographicOperations.ZeroMemory(_key.Span);
        _prepared.Dispose();
    }
}
