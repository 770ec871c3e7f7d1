using System.Security.Cryptography;
using Org.BouncyCastle.Crypto.EC;
using Org.BouncyCastle.Crypto.Parameters;
using Org.BouncyCastle.Math;
using Org.BouncyCastle.Utilities;

namespace OrleansPbft.WineShim;

/// <summary>A P-256 key in Bouncy Castle's form, with or without its private part.</summary>
internal sealed class P256Key(ECPublicKeyParameters publicKey, ECPrivateKeyParameters? privateKey)
{
    public const int Bytes = 32;

    public static readonly ECDomainParameters Domain = new(CustomNamedCurves.GetByName("secp256r1"));

    public ECPublicKeyParameters Public => publicKey;

    public ECPrivateKeyParameters Private => privateKey ?? throw new CryptographicException("The key is only public.");

    public static P256Key Generate(ECCurve curve) =>
        curve.Oid.Value == ECCurve.NamedCurves.nistP256.Oid.Value
            ? FromSecret(RandomNumberGenerator.GetBytes(Bytes))
            : throw new NotSupportedException($"Expected the curve P-256, but got {curve.Oid.FriendlyName}.");

    public static P256Key Import(ECParameters key) =>
        key.D is null
            ? new(new(Domain.Curve.CreatePoint(new(1, key.Q.X), new(1, key.Q.Y)), Domain), privateKey: null)
            : FromSecret(key.D);

    public ECParameters Export(bool includePrivateParameters) =>
        new()
        {
            Curve = ECCurve.NamedCurves.nistP256,
            Q = new() { X = Public.Q.XCoord.GetEncoded(), Y = Public.Q.YCoord.GetEncoded() },
            D = includePrivateParameters ? BigIntegers.AsUnsignedByteArray(Bytes, Private.D) : null,
        };

    private static P256Key FromSecret(byte[] bytes)
    {
        var secret = new BigInteger(sign: 1, bytes);
        return new(new(Domain.G.Multiply(secret), Domain), new(secret, Domain));
    }
}
