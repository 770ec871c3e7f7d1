using System.Text.Json.Nodes;
using OrleansPbft.Circles;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class CharterTests : IDisposable
{
    private readonly CircleKeys _alpha = CircleKeys.Create();
    private readonly CircleKeys _beta = CircleKeys.Create();
    private readonly CircleKeys _guest = CircleKeys.Create();

    private CircleParticipant[] All =>
        [
            new("alpha", _alpha.Card, ["billing"]),
            new("beta", _beta.Card, []),
            new("regulator", _guest.Card, ["audit"]) { IsGuest = true },
        ];

    public void Dispose() => Array.ForEach([_alpha, _beta, _guest], static keys => keys.Dispose());

    /// <summary>From appendix C.2 of RFC 8452.</summary>
    [Theory]
    [InlineData("", "", "07f5f4169bbf55a8400cd47ea6fd400f")]
    [InlineData("0100000000000000", "", "c2ef328e5c71c83b843122130f7364b761e0b97427e3df28")]
    [InlineData("0200000000000000", "01", "1de22967237a813291213f267e3b452f02d01ae33e4ec854")]
    [InlineData(
        "0200000000000000000000000000000003000000000000000000000000000000",
        "01",
        "07dad364bfc2b9da89116d7bef6daaaf6f255510aa654f920ac81b94e8bad365aea1bad12702e1965604374aab96dbbc"
    )]
    public void The_deterministic_cipher_has_the_published_vectors(string plaintext, string associated, string expected)
    {
        var (siv, nonce, extra) = (
            new Siv([1, .. new byte[31]]),
            (byte[])[3, .. new byte[11]],
            Convert.FromHexString(associated)
        );

        var message = siv.Seal(nonce, extra, Convert.FromHexString(plaintext));

        Assert.Equal(expected, Convert.ToHexStringLower(message));
        Assert.Null(siv.TryOpen(nonce, [9], message));
        Assert.Null(siv.TryOpen(nonce, extra, message.AsSpan(..15)));
        Assert.Equal(Convert.FromHexString(plaintext), siv.TryOpen(nonce, extra, message));
    }

    [Fact]
    public void A_row_opens_only_under_its_name_and_its_secret()
    {
        var cipher = new CircleCipher(new byte[32]);
        Row row = new("Tariff/a"u8, 7, "12"u8);
        var (cell, other) = (cipher.Seal(row), cipher.Seal(new Row("Tariff/b"u8, 7, "123456"u8)));

        Assert.True(row.IsSameAs(cipher.Open(cell)));
        Assert.Equal(other.Data.Length, cell.Data.Length);
        Assert.Throws<InvalidDataException>(() => cipher.Open(cell with { Name = other.Name }));
        Assert.Throws<InvalidDataException>(() => new CircleCipher([1, .. new byte[31]]).Open(cell));
    }

    [Fact]
    public void The_parties_open_one_secret_and_a_guest_gets_none()
    {
        var drafted = Charter.Draft(_alpha, All, "program");

        var read = Charter.Parse($"{drafted}");

        using var stranger = CircleKeys.Create();
        Assert.Equal((drafted.Fingerprint, drafted.Fingerprint[..32], 2), (read.Fingerprint, read.Circle, read.Needed));
        Assert.Equal(read.Open(_alpha)!.Cipher!.Secret, read.Open(_beta)!.Cipher!.Secret);
        Assert.Null(read.Open(_guest)!.Cipher);
        Assert.Null(read.Open(stranger));
    }

    [Theory]
    [InlineData("program", "\"other\"")]
    [InlineData("needed", "1")]
    [InlineData("drafter", "\"regulator\"")]
    [InlineData("participants", "[null]")]
    [InlineData("removals", "[null]")]
    [InlineData("signature", "\"xy\"")]
    [InlineData("formatVersion", "99")]
    [InlineData("unknown", "1")]
    public void A_changed_charter_is_refused(string member, string json)
    {
        var document = JsonNode.Parse($"{Charter.Draft(_alpha, All, "program")}")!;
        document[member] = JsonNode.Parse(json);

        Assert.Throws<InvalidDataException>(() => Charter.Parse(document.ToJsonString()));
    }

    [Fact]
    public void A_draft_is_refused_with_its_reason()
    {
        Assert.Contains("must be one of the charter's parties", Refusal(() => Charter.Draft(_guest, All, "p")));
        Assert.Contains("and at most all 2.", Refusal(() => Charter.Draft(_alpha, All, "p", needed: 1)));
        Assert.Contains(
            "of its own",
            Refusal(() => Charter.Draft(_alpha, [All[0], All[0] with { Name = "twin" }], "p"))
        );
        Assert.Contains(
            "card of beta",
            Refusal(() => Charter.Draft(_alpha, [All[0], All[1] with { Card = "x" }], "p"))
        );
        Assert.Contains("small letters", Refusal(() => Charter.Draft(_alpha, [All[0] with { Name = "A a" }], "p")));
        var first = Charter.Draft(_alpha, All, "p");
        Assert.Contains("must be one of the charter's parties", Refusal(() => first.Renew(_beta, [All[0]], "p")));
        Assert.Contains("Only a party", Refusal(() => first.Renew(_guest, All, "p")));

        static string Refusal(Func<Charter> draft) => Assert.Throws<ArgumentException>(draft).Message;
    }
}
