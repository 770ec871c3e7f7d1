using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>The console takes a token as a file or a secret store gives it.</summary>
public sealed class ConsoleTokenTests
{
    private const string Token = "0123456789abcdef";

    [Theory]
    [InlineData("\n")]
    [InlineData("\r")]
    [InlineData("\r\n")]
    public void A_final_line_break_is_not_sent(string end)
    {
        SiloHttp.Token = Token + end;

        using var request = SiloHttp.CreateRequest(HttpMethod.Get, new("http://127.0.0.1:5080"), "/v1/status");

        Assert.Equal($"Bearer {Token}", $"{request.Headers.Authorization}");
    }

    [Theory]
    [InlineData($"{Token}\n{Token}")]
    [InlineData($"ada {Token}")]
    [InlineData($"{Token}ü")]
    public void Anything_but_one_token_is_refused_and_not_shown(string value)
    {
        var refusal = Assert.Throws<InvalidDataException>(() => SiloHttp.Token = value);

        Assert.DoesNotContain(Token, refusal.Message, StringComparison.Ordinal);
    }
}
