using System.Security.Cryptography;
using Org.BouncyCastle.Crypto.Digests;
using Org.BouncyCastle.Crypto.Signers;

namespace OrleansPbft.WineShim;

/// <summary>ECDSA on P-256, computed by Bouncy Castle.</summary>
internal sealed class ManagedECDsa(P256Key key) : ECDsa
{
    public override int KeySize => 8 * P256Key.Bytes;

    public override void ImportParameters(ECParameters parameters) => key = P256Key.Import(parameters);

    public override ECParameters ExportParameters(bool includePrivateParameters) =>
        key.Export(includePrivateParameters);

    public override byte[] SignHash(byte[] hash) => SignerOf(hash, forSigning: true).GenerateSignature();

    public override bool VerifyHash(byte[] hash, byte[] signature) =>
        SignerOf(hash, forSigning: false).VerifySignature(signature);

    private DsaDigestSigner SignerOf(byte[] hash, bool forSigning)
    {
        var signer = new DsaDigestSigner(new ECDsaSigner(), new NullDigest(), PlainDsaEncoding.Instance);
        signer.Init(forSigning, forSigning ? key.Private : key.Public);
        signer.BlockUpdate(hash);
        return signer;
    }
}
