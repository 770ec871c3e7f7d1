namespace OrleansPbft.Security;

/// <summary>
/// The two MAC keys, one for each direction, that two parties derive from the session keys that they have announced to
/// each other.
/// </summary>
internal sealed class PairKeys
{
    private const int KeyBytes = 32;

    /// <summary>
    /// Derives the keys with HKDF-SHA256 from the Diffie-Hellman secret. The derivation includes the cluster's id, and
    /// each party's id, public key and key generation, so the keys are useless in any other context.
    /// </summary>
    public PairKeys(
        ClusterId cluster,
        in SessionParty self,
        OwnSessionKey own,
        in SessionParty peer,
        PeerSessionKey theirs
    )
    {
        var selfIsFirst = self.IsBefore(peer);
        Span<byte> info =
            stackalloc byte[Tag.Length + ClusterId.Bytes + (2 * (SessionParty.Bytes + sizeof(long) + PublicKey.Bytes))];
        var writer = new WireWriter(info);
        writer.WriteBytes(Tag);
        writer.WriteIdentifier(cluster.Value);
        if (selfIsFirst)
            Write(ref writer, self, own.Generation, own.PublicKey);
        Write(ref writer, peer, theirs.Generation, theirs.PublicKey);
        if (!selfIsFirst)
            Write(ref writer, self, own.Generation, own.PublicKey);
        var secret = own.Agree(theirs.PublicKey);
        // Pinned, so that the garbage collector leaves no copies behind.
        var keys = GC.AllocateUninitializedArray<byte>(2 * KeyBytes, pinned: true);
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, keys, salt: [], info);
        CryptographicOperations.ZeroMemory(secret);
        // Each direction has its own key, so a message cannot be reflected to its sender as if the peer had sent it.
        var ofFirst = new SessionMacKey(keys.AsMemory(0, KeyBytes));
        var ofSecond = new SessionMacKey(keys.AsMemory(KeyBytes));
        (Sending, Receiving) = selfIsFirst ? (ofFirst, ofSecond) : (ofSecond, ofFirst);
    }

    private static ReadOnlySpan<byte> Tag => "OrleansPbft/1 session keys\0"u8;

    public SessionMacKey Sending { get; }

    public SessionMacKey Receiving { get; }

    /// <summary>Zeroes both keys. They cannot be used any more.</summary>
    public void Zero()
    {
        Sending.Dispose();
        Receiving.Dispose();
    }

    private static void Write(ref WireWriter writer, in SessionParty party, long generation, in PublicKey key)
    {
        Span<byte> bytes = stackalloc byte[PublicKey.Bytes];
        key.CopyTo(bytes);
        party.Write(ref writer);
        writer.WriteInt64(generation);
        writer.WriteBytes(bytes);
    }
}
