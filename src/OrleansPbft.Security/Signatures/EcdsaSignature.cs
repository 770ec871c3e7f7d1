using System.Security.Cryptography;

namespace OrleansPbft.Security;

/// <summary>Verifies P-256 signatures of 64 bytes, r ‖ s, with the same answer on every system.</summary>
internal static class EcdsaSignature
{
    private const int NumberBytes = 32;

    private static readonly byte[] CurveOrder = Convert.FromHexString(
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

    private static bool IsInRange(ReadOnlySpan<byte> number) =>
        number.ContainsAnyExcept((byte)0) && number.SequenceCompareTo(CurveOrder) < 0;
}
