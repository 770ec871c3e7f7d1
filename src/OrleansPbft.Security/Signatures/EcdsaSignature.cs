using System.Formats.Asn1;
using System.Numerics;

namespace OrleansPbft.Security;

/// <summary>Verifies P-256 signatures of 64 bytes, r ‖ s, with the same result on every operating system.</summary>
internal static class EcdsaSignature
{
    private const int NumberBytes = 32;

    public static readonly byte[] CurveOrder = Convert.FromHexString(
        "FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551"
    );

    public static bool Verify(ECDsa key, ReadOnlySpan<byte> hash, ReadOnlySpan<byte> signature) =>
        IsWellFormed(signature) && key.VerifyHash(hash, signature, DSASignatureFormat.IeeeP1363FixedFieldConcatenation);

    /// <summary>
    /// True if r and s are positive and below the curve's order. Other input never reaches the system's library, whose
    /// error for it .NET might turn into an exception.
    /// </summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> signature) =>
        signature.Length == 2 * NumberBytes
        && IsInRange(signature[..NumberBytes])
        && IsInRange(signature[NumberBytes..]);

    /// <summary>Reads what another program has signed, as r ‖ s or in DER. Returns r ‖ s, or null unless it is valid.</summary>
    public static byte[]? ReadVerified(ECDsa key, byte[] hash, byte[] signature) =>
        // The length does not tell the form, because DER can have 64 bytes too.
        Array.Find([signature, FromDer(signature)], candidate => Verify(key, hash, candidate));

    /// <summary>Converts a signature in DER to r ‖ s. The result is not well-formed if the input is not.</summary>
    public static byte[] FromDer(ReadOnlyMemory<byte> der)
    {
        try
        {
            var outer = new AsnReader(der, AsnEncodingRules.DER);
            var sequence = outer.ReadSequence();
            byte[] signature = [.. ToBytes(sequence.ReadInteger()), .. ToBytes(sequence.ReadInteger())];
            return sequence.HasData || outer.HasData ? [] : signature;
        }
        catch (AsnContentException)
        {
            return []; // AsnReader reports malformed DER only by throwing
        }

        static byte[] ToBytes(BigInteger number) =>
            number > 0 && number.ToByteArray(isUnsigned: true, isBigEndian: true) is { Length: <= NumberBytes } bytes
                ? [.. new byte[NumberBytes - bytes.Length], .. bytes]
                : [];
    }

    private static bool IsInRange(ReadOnlySpan<byte> number) =>
        number.ContainsAnyExcept((byte)0) && number.SequenceCompareTo(CurveOrder) < 0;
}
