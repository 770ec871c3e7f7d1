using OrleansPbft.Core;

namespace OrleansPbft.Security;

/// <summary>Signs with one key, and adds the signatures to the process's cache.</summary>
internal sealed class EnvelopeSigner(KeyPair keyPair, SignatureCache? signatures)
{
    public void Sign(in Digest hash, Span<byte> signature)
    {
        keyPair.Sign(hash, signature);
        signatures?.Add(hash, keyPair.PublicKey, signature);
    }

    /// <summary>
    /// Signs what was written of an envelope, and adds the signature. The type differs if MACs follow.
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
