using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

public sealed class SignInCodesTests
{
    private readonly ManualTime _time = new();
    private readonly OperatorToken _ada = new("ada", "the-token-of-ada");
    private readonly SignInCodes _codes;

    public SignInCodesTests() => _codes = new(_time);

    [Fact]
    public void A_code_works_once()
    {
        var code = NewCode();

        Assert.Null(_codes.Redeem(null));
        Assert.Null(_codes.Redeem(_ada.Secret));
        Assert.Same(_ada, _codes.Redeem(code));
        Assert.Null(_codes.Redeem(code));
    }

    [Fact]
    public void A_code_expires()
    {
        var (early, late) = (NewCode(), NewCode());

        _time.Advance(SignInCodes.Lifetime);
        Assert.Same(_ada, _codes.Redeem(early));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null(_codes.Redeem(late));
    }

    [Fact]
    public async Task A_code_ends_with_its_token()
    {
        var code = NewCode();

        await _ada.Withdrawal.CancelAsync();

        Assert.Null(_codes.Redeem(code));
    }

    [Fact]
    public void Only_the_newest_codes_are_kept()
    {
        string[] codes = [.. Enumerable.Range(0, SignInCodes.MaxCodes + 1).Select(_ => NewCode())];

        Assert.Null(_codes.Redeem(codes[0]));
        Assert.Same(_ada, _codes.Redeem(codes[1]));
    }

    private string NewCode() => _codes.CreatePath(_ada).Split('=')[1];
}
