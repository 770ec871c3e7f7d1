using System.Numerics;
using System.Security.Cryptography;

namespace OrleansPbft.Security.Tests;

public sealed class NistCurveTests
{
    private static readonly Dictionary<string, NistCurve> Curves = new()
    {
        ["nistP256"] = NistCurve.P256,
        ["nistP384"] = NistCurve.P384,
        ["nistP521"] = NistCurve.P521,
    };

    public static TheoryData<string> Names => [.. Curves.Keys];

    [Theory, MemberData(nameof(Names))]
    public void A_key_that_the_system_made_is_valid_only_on_its_curve_and_with_no_bit_changed(string name)
    {
        using var key = ECDsa.Create(ECCurve.CreateFromFriendlyName(name));
        var (curve, keyInfo) = (Curves[name], key.ExportSubjectPublicKeyInfo());

        Assert.Same(curve, Assert.Single(Curves.Values, candidate => candidate.ContainsKey(keyInfo)));
        Assert.False(curve.ContainsKey([.. keyInfo, 0]));
        for (var bit = 0; bit < 8 * keyInfo.Length; bit++)
        {
            byte[] changed = [.. keyInfo];
            changed[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(curve.ContainsKey(changed));
            Assert.False(curve.ContainsKey(keyInfo.AsSpan(0, bit / 8)));
        }
    }

    /// <summary>The coordinates of P-521 have spare bits, so each has a second encoding that satisfies the equation.</summary>
    [Fact]
    public void A_coordinate_must_be_below_the_prime()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP521);
        var point = key.ExportParameters(includePrivateParameters: false).Q;
        var (x, y) = (point.X!, point.Y!);

        Assert.True(NistCurve.P521.Contains([.. x, .. y]));
        Assert.False(NistCurve.P521.Contains([.. PlusPrime(x), .. y]));
        Assert.False(NistCurve.P521.Contains([.. x, .. PlusPrime(y)]));

        static byte[] PlusPrime(byte[] coordinate) =>
            (new BigInteger(coordinate, isUnsigned: true, isBigEndian: true) + (BigInteger.One << 521) - 1).ToByteArray(
                isUnsigned: true,
                isBigEndian: true
            );
    }

    /// <summary>
    /// The import catches no exception of the system's cryptography library, so this test fails if an invalid key
    /// reaches that library.
    /// </summary>
    [Theory]
    [InlineData("0", false)]
    [InlineData("1", false)]
    [InlineData("66485c780e2f83d72433bd5d84a06bb6541c2af31dae871728bf856a174f93f4", true)] // x is 0
    public void Exactly_the_points_of_the_curve_are_imported(string y, bool isValid)
    {
        var key = new PublicKey(Convert.FromHexString(y.PadLeft(2 * PublicKey.Bytes, '0')));

        using var forSignatures = key.TryImport();
        using var forAgreement = key.TryImportForAgreement();

        Assert.Equal(isValid, key.IsValid());
        Assert.Equal(isValid, forSignatures is not null);
        Assert.Equal(isValid, forAgreement is not null);
    }
}
