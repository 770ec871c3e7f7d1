using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Tests;

namespace OrleansPbft.Security.Tests;

/// <summary>Only a certificate's public key is checked, not its name or its validity dates.</summary>
public sealed class TlsCertificateTests
{
    private static readonly DateTimeOffset Now = new(2030, 1, 1, 12, 0, 0, TimeSpan.Zero);

    private readonly KeyPair _keys = TestMembers.Key("a/identity");

    [Fact]
    public void A_certificate_proves_its_key_and_never_expires()
    {
        using var certificate = TlsCertificate.Create(_keys);

        Assert.Null(FindProblem(certificate));
        Assert.True(certificate.HasPrivateKey);
        Assert.True(certificate.NotBefore.Year <= 1970 && certificate.NotAfter.Year == 9999);
        Assert.Equal("replica 0 showed no certificate.", FindProblem(null));
    }

    /// <summary>On Windows and macOS, each certificate has a file until it is disposed of.</summary>
    [Fact]
    public void A_key_pair_has_one_certificate_and_disposes_of_it()
    {
        X509Certificate2 certificate;
        using (var keys = KeyPair.Create())
        {
            certificate = keys.Certificate;
            Assert.Same(certificate, keys.Certificate);
            Assert.NotEqual(nint.Zero, certificate.Handle);
        }

        Assert.Equal(nint.Zero, certificate.Handle);
    }

    [Theory]
    [InlineData(-10)]
    [InlineData(10)]
    public void A_certificate_is_accepted_when_the_clocks_are_ten_years_apart(int years)
    {
        var made = DateTimeOffset.UtcNow.AddYears(years);
        using var certificate = TlsCertificate.Create(_keys, made, made.AddDays(1));

        Assert.Null(FindProblem(certificate));
    }

    [Fact]
    public void A_certificate_of_another_key_is_refused()
    {
        using var own = TlsCertificate.Create(_keys);
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var otherCurve = ECDsa.Create(ECCurve.NamedCurves.nistP384);
        using var rsa = RSA.Create(2048);
        CertificateRequest[] requests =
        [
            new(own.Subject, other, HashAlgorithmName.SHA256),
            new(own.Subject, otherCurve, HashAlgorithmName.SHA384),
            new(own.Subject, rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1),
        ];

        foreach (var request in requests)
        {
            using var certificate = request.CreateSelfSigned(Now, Now.AddDays(1));
            Assert.Contains(
                $"the cluster file has {_keys.PublicKey.Fingerprint}",
                FindProblem(certificate),
                StringComparison.Ordinal
            );
        }
    }

    private string? FindProblem(X509Certificate2? certificate) =>
        TlsCertificate.FindProblem(certificate, _keys.PublicKey, "replica 0");
}
