using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Limits signature verification in grain code to the key types that every machine supports, so that replicas agree on
/// the result. Also charges the verification to the call's work budget. See <see cref="Costs"/>.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Signatures
{
    /// <summary>
    /// The leading bytes and the total length of the SubjectPublicKeyInfo of an RSA key with 2,048, 3,072 and 4,096
    /// bits.
    /// </summary>
    private static readonly (byte[] Start, int Bytes)[] RsaForms =
    [
        (Convert.FromHexString("30820122300d06092a864886f70d01010105000382010f003082010a0282010100"), 294),
        (Convert.FromHexString("308201a2300d06092a864886f70d01010105000382018f003082018a0282018100"), 422),
        (Convert.FromHexString("30820222300d06092a864886f70d01010105000382020f003082020a0282020100"), 550),
    ];

    /// <summary>The exponent 65,537 in DER, which follows the modulus.</summary>
    private static ReadOnlySpan<byte> RsaExponent => [2, 3, 1, 0, 1];

    /// <summary>Refuses a SubjectPublicKeyInfo that some machines would take, and others not.</summary>
    /// <exception cref="CryptographicException">
    /// The key is not a P-256, P-384 or P-521 key, or an RSA key of 2,048, 3,072 or 4,096 bits with the exponent
    /// 65,537.
    /// </exception>
    public static void PublicKey(ReadOnlySpan<byte> key)
    {
        GrainMeter.Charge(GrainPrices.StepsPerPublicKey);
        if (
            NistCurve.P256.ContainsKey(key)
            || NistCurve.P384.ContainsKey(key)
            || NistCurve.P521.ContainsKey(key)
            || IsRsaKey(key)
        )
            return;
        if (GrainMeter.IsReplicated)
            throw GrainMeter.Throw(
                new CryptographicException(
                    "The public key must be a valid one of P-256, P-384 or P-521, or of RSA with 2,048, 3,072 or 4,096 bits and the exponent 65,537."
                )
            )!;
    }

    /// <summary>Applies <see cref="PublicKey"/> to the first block of a PEM text, which must be a PUBLIC KEY.</summary>
    /// <inheritdoc cref="PublicKey"/>
    public static void PublicKeyPem(ReadOnlySpan<char> pem)
    {
        if (!GrainMeter.IsReplicated)
            return;
        Costs.Text(pem.Length);
        var isPublic = PemEncoding.TryFind(pem, out var fields) && pem[fields.Label] is "PUBLIC KEY";
        PublicKey(isPublic ? Convert.FromBase64String(pem[fields.Base64Data].ToString()) : []);
    }

    /// <summary>Charges for the verification of a signature.</summary>
    public static void Verify() => GrainMeter.Charge(GrainPrices.StepsPerSignature);

    private static bool IsRsaKey(ReadOnlySpan<byte> key)
    {
        foreach (var (start, bytes) in RsaForms)
        {
            if (key.Length == bytes && key.StartsWith(start) && key.EndsWith(RsaExponent))
                return key[^(RsaExponent.Length + 1)] % 2 == 1; // a modulus is odd
        }

        return false;
    }
}
