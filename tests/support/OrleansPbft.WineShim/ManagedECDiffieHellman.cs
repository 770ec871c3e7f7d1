using System.Security.Cryptography;

namespace OrleansPbft.WineShim;

/// <summary>Diffie-Hellman on P-256, computed by Bouncy Castle.</summary>
internal sealed class ManagedECDiffieHellman(P256Key key) : ECDiffieHellman
{
    public override ECDiffieHellmanPublicKey PublicKey => new PublicPart(key);

    public override ECParameters ExportParameters(bool includePrivateParameters) =>
        key.Export(includePrivateParameters);

    public override byte[] DeriveRawSecretAgreement(ECDiffieHellmanPublicKey otherPartyPublicKey)
    {
        var otherKey = P256Key.Import(otherPartyPublicKey.ExportParameters());
        return otherKey.Public.Q.Multiply(key.Private.D).Normalize().XCoord.GetEncoded();
    }

    private sealed class PublicPart(P256Key key) : ECDiffieHellmanPublicKey
    {
        public override ECParameters ExportParameters() => key.Export(includePrivateParameters: false);
    }
}
