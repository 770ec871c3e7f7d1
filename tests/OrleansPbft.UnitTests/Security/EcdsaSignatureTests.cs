using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;

namespace OrleansPbft.Security.Tests;

/// <summary>Only signatures whose numbers are in range reach the system's library.</summary>
public sealed class EcdsaSignatureTests
{
    [Theory]
    [InlineData("0", false)]
    [InlineData("1", true)]
    [InlineData("FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632550", true)]
    [InlineData("FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551", false)]
    public void Both_numbers_must_be_positive_and_below_the_order_of_the_curve(string hex, bool isWellFormed)
    {
        var number = Convert.FromHexString(hex.PadLeft(64, '0'));
        byte[] valid = [.. new byte[31], 7];

        Assert.Equal(isWellFormed, EcdsaSignature.IsWellFormed([.. number, .. valid]));
        Assert.Equal(isWellFormed, EcdsaSignature.IsWellFormed([.. valid, .. number]));
        Assert.False(EcdsaSignature.IsWellFormed([.. number, .. valid, 0]));
    }

    /// <summary>Hardware gives either s. One number in 256 begins with a zero byte, which DER leaves out.</summary>
    [Fact]
    public void A_signature_is_read_in_both_forms_with_a_short_number_and_with_either_s()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var hash = SHA256.HashData("statement"u8);
        var order = NumberOf(Convert.FromHexString("FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551"));
        var raw = Enumerable
            .Range(0, 100_000)
            .Select(_ => key.SignHash(hash))
            .First(static signature => signature[0] == 0);
        var (r, s) = (NumberOf(raw[..32]), NumberOf(raw[32..]));

        Assert.Equal(raw, EcdsaSignature.ReadVerified(key, hash, raw));
        Assert.Equal(raw, EcdsaSignature.ReadVerified(key, hash, DerOf(r, s)));
        Assert.Equal(order - s, NumberOf(EcdsaSignature.ReadVerified(key, hash, DerOf(r, order - s))![32..]));
    }

    [Fact]
    public void Only_the_keys_signature_of_the_hash_is_read()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var hash = SHA256.HashData("statement"u8);
        var raw = key.SignHash(hash);
        var (r, s) = (NumberOf(raw[..32]), NumberOf(raw[32..]));
        byte[][] wrong =
        [
            [],
            other.SignHash(hash),
            other.SignHash(hash, DSASignatureFormat.Rfc3279DerSequence),
            key.SignData(hash, HashAlgorithmName.SHA256),
            [.. DerOf(r, s), 0],
            DerOf(r),
            DerOf(r, s, 1),
            DerOf(r, -s),
            DerOf(r + (BigInteger.One << 256), s),
        ];

        Assert.All(wrong, signature => Assert.Null(EcdsaSignature.ReadVerified(key, hash, signature)));
    }

    private static BigInteger NumberOf(byte[] bytes) => new(bytes, isUnsigned: true, isBigEndian: true);

    private static byte[] DerOf(params BigInteger[] numbers)
    {
        var der = new AsnWriter(AsnEncodingRules.DER);
        using (der.PushSequence())
            Array.ForEach(numbers, number => der.WriteInteger(number));
        return der.Encode();
    }
}
