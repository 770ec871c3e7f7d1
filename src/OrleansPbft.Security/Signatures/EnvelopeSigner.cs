namespace OrleansPbft.Security;

/// <summary>
/// Signs with one key. Each signature is added to the process's cache of valid signatures, so that a receiver in the
/// same process need not verify it.
/// </summary>
internal sealed class EnvelopeSigner(KeyPair keyPair, SignatureCache? signatures)
{
    public void Sign(in Digest hash, Span<byte> signature)
    {
        keyPair.Sign(hash, signature);
        signatures?.Add(hash, keyPair.PublicKey, signature);
    }

    /// <summary>
    /// Signs the bytes of an envelope that are written so far, and appends the <see cref="TagType"/> and the signature.
    /// Pass another <paramref name="type"/> if MACs will follow.
    /// </summary>
    /// <returns>The hash that was signed.</returns>
    public Digest Sign(ReadOnlySpan<byte> envelope, ref WireWriter writer, TagType type = TagType.Signature)
    {
        Span<byte> signature = stackalloc byte[EnvelopeEncoding.SignatureBytes];
        var hash = SigningHash.OfEnvelope(envelope[..writer.Position]);
        Sign(hash, signature);
        writer.WriteByte((byte)type);
        writer.WriteBytes(signature);
        return hash;
    }
}
