using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>Limits signatures to the keys that every machine supports, and charges for them. See <see cref="Costs"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Signatures
{
    private const int StepsPerKey = 20_000;
    private const int StepsPerVerification = 50_000;

    /// <summary>How a SubjectPublicKeyInfo begins, its length, and how it ends: P-256, P-384, P-521, and three of RSA.</summary>
    private static readonly (byte[] Start, int Bytes, byte[] End)[] Forms =
    [
        Form("3059301306072a8648ce3d020106082a8648ce3d03010703420004", 91, ""),
        Form("3076301006072a8648ce3d020106052b8104002203620004", 120, ""),
        Form("30819b301006072a8648ce3d020106052b810400230381860004", 158, ""),
        Form("30820122300d06092a864886f70d01010105000382010f003082010a0282010100", 294, "0203010001"),
        Form("308201a2300d06092a864886f70d01010105000382018f003082018a0282018100", 422, "0203010001"),
        Form("30820222300d06092a864886f70d01010105000382020f003082020a0282020100", 550, "0203010001"),
    ];

    /// <summary>Refuses a SubjectPublicKeyInfo that some machines would take, and others not.</summary>
    /// <exception cref="CryptographicException">It is not one of the usual forms.</exception>
    public static void PublicKey(ReadOnlySpan<byte> key)
    {
        GrainMeter.Charge(StepsPerKey);
        foreach (var (start, bytes, end) in Forms)
        {
            if (
                key.Length == bytes
                && key.StartsWith(start)
                && key.EndsWith(end)
                && (end is [] ? IsOnCurve(key) : key[^(end.Length + 1)] % 2 == 1)
            )
                return;
        }

        if (GrainMeter.IsReplicated)
            throw GrainMeter.Throw(
                new CryptographicException(
                    "The public key must be a valid one of P-256, P-384 or P-521, or of RSA with 2,048, 3,072 or 4,096 bits and the exponent 65,537."
                )
            )!;
    }

    /// <summary>The same for PEM, which must have exactly one PUBLIC KEY.</summary>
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
    public static void Verify() => GrainMeter.Charge(StepsPerVerification);

    /// <summary>Each system has an exception of its own for an invalid point.</summary>
    private static bool IsOnCurve(ReadOnlySpan<byte> key)
    {
        try
        {
            using var trial = ECDsa.Create();
            trial.ImportSubjectPublicKeyInfo(key, out _);
            return true;
        }
        catch (Exception invalid) when (invalid is CryptographicException or PlatformNotSupportedException)
        {
            return false;
        }
    }

    private static (byte[], int, byte[]) Form(string start, int bytes, string end) =>
        (Convert.FromHexString(start), bytes, Convert.FromHexString(end));
}
