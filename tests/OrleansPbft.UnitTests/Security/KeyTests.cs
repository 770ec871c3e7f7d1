using System.Diagnostics;
using System.Runtime.Versioning;
using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Security.Tests;

/// <summary>Keys: compared by value, one encoding each, in private files.</summary>
public sealed class KeyTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("orleanspbft-keys-").FullName;

    [Fact]
    public void A_public_key_is_rebuilt_from_its_bytes_or_its_text()
    {
        using var pair = TestKeys.KeyOf(1);
        var bytes = new byte[PublicKey.Bytes];
        pair.PublicKey.CopyTo(bytes);

        Assert.Equal(pair.PublicKey, new PublicKey(bytes));
        Assert.True(PublicKey.TryParse(pair.PublicKey.ToString(), out var parsed));
        Assert.Equal(pair.PublicKey, parsed);
        Assert.Equal(ClientId.Of(bytes), pair.PublicKey.ClientId);
        Assert.Equal(Convert.ToHexStringLower(SHA256.HashData(bytes)[..16]), pair.PublicKey.ClientId.ToString());
        Assert.True(pair.PublicKey.IsValid());
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("04")]
    [InlineData(
        "no digits at all, whatever one may think of it, and yet exactly as long as a key has to be: one hundred and twenty-eight letters"
    )]
    public void Text_that_is_not_a_public_key_does_not_parse(string? text) =>
        Assert.False(PublicKey.TryParse(text, out _));

    [Fact]
    public void A_coordinate_beyond_the_field_makes_a_key_invalid()
    {
        const string Y = "459243b9aa581806fe913bce99817ade11ca503c64d9a3c533415c083248fbcc";

        // A decoder that reduces modulo p takes x = 5 and x = 5 + p for the same point. Then one client would have two
        // ids.
        Assert.True(
            PublicKey.TryParse(
                "0000000000000000000000000000000000000000000000000000000000000005" + Y,
                out var canonical
            )
        );
        Assert.True(
            PublicKey.TryParse("ffffffff00000001000000000000000000000001000000000000000000000004" + Y, out var other)
        );

        Assert.True(canonical.IsValid());
        Assert.False(other.IsValid());
        Assert.False(default(PublicKey).IsValid());
    }

    [Fact]
    public void A_key_pair_loaded_from_its_file_signs_as_before()
    {
        using var pair = KeyPair.Create();
        var path = Path.Combine(_directory, "replica.pem");
        KeyFile.Save(path, pair);

        using var loaded = KeyFile.Load(path);
        var signature = new byte[64];
        loaded.Sign(Digest.Of("a"u8), signature);

        Assert.Equal(pair.PublicKey, loaded.PublicKey);
        Assert.Equal(
            RejectReason.None,
            new SignatureVerifier(new()).Verify(Digest.Of("a"u8), pair.PublicKey, signature)
        );
        Assert.Throws<IOException>(() => KeyFile.Save(path, pair));
    }

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public void A_key_file_must_be_accessible_to_its_owner_only()
    {
        Requires.Unix("file modes");
        using var pair = KeyPair.Create();
        var path = Path.Combine(_directory, "client.pem");
        KeyFile.Save(path, pair);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));

        foreach (var mode in new[] { UnixFileMode.GroupWrite, UnixFileMode.OtherRead, UnixFileMode.OtherWrite })
        {
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.GroupRead | mode);
            var refusal = Assert.Throws<CryptographicException>(() => KeyFile.Load(path));
            Assert.Contains($"chmod 600 {path}", refusal.Message, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [UnsupportedOSPlatform("windows")]
    public void The_group_may_read_a_key_file_only_if_root_owns_it(bool isOwnedByRoot)
    {
        Requires.Linux("the owner of a file");
        Assert.SkipWhen(isOwnedByRoot && !Environment.IsPrivilegedProcess, "Only root can make a file that root owns.");
        using var pair = KeyPair.Create();
        var (path, link) = (Path.Combine(_directory, "data.pem"), Path.Combine(_directory, "client.pem"));
        KeyFile.Save(path, pair);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.GroupRead);
        File.CreateSymbolicLink(link, path); // as in a Kubernetes secret
        if (Environment.IsPrivilegedProcess)
        {
            using var chown = Process.Start("chown", [isOwnedByRoot ? "0:1654" : "1654:0", path]);
            chown.WaitForExit();
            Assert.Equal(0, chown.ExitCode);
        }

        if (isOwnedByRoot)
            Assert.Equal(pair.PublicKey, KeyFile.PublicKeyIn(link));
        else
            Assert.Throws<CryptographicException>(() => KeyFile.Load(link));
    }

    [Fact]
    public void A_file_that_is_no_private_key_is_refused_with_its_name()
    {
        using var otherCurve = ECDsa.Create(ECCurve.NamedCurves.nistP384);
        using var right = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        string[] contents =
        [
            "",
            "nonsense",
            otherCurve.ExportPkcs8PrivateKeyPem(),
            right.ExportSubjectPublicKeyInfoPem(),
            new string('x', 17 << 10),
        ];

        foreach (var content in contents)
        {
            var path = Path.Combine(_directory, "bad.pem");
            File.WriteAllText(path, content);
            if (!OperatingSystem.IsWindows())
                File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);

            var refusal = Assert.Throws<CryptographicException>(() => KeyFile.Load(path));
            Assert.Contains(path, refusal.Message, StringComparison.Ordinal);
        }

        Assert.Throws<FileNotFoundException>(() => KeyFile.Load(Path.Combine(_directory, "none.pem")));
    }

    [Fact]
    public void A_key_pair_shows_only_its_public_half()
    {
        using var pair = KeyPair.Create();

        Assert.Equal(pair.PublicKey.ToString(), pair.ToString());
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);
}
