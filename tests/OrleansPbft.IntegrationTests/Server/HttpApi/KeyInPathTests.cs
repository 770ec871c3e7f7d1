using Microsoft.AspNetCore.Http;

namespace OrleansPbft.Server.Tests;

public sealed class KeyInPathTests
{
    [Theory]
    [InlineData("a%2Fb%2f/increment?x=%", "a/b/")]
    [InlineData("a+b%20c%2B", "a+b c+")]
    [InlineData("%252F", "%2F")]
    [InlineData("%C3%A4%F0%9F%98%80#%", "\u00E4\U0001F600")]
    [InlineData("", "")]
    public void Each_escape_is_decoded_once(string encoded, string key) =>
        Assert.Equal(key, KeyInPath.Decode($"/v1/kv/{encoded}"));

    [Theory]
    [InlineData("%", "two hexadecimal digits")]
    [InlineData("a%4/1", "two hexadecimal digits")]
    [InlineData("%%41", "two hexadecimal digits")]
    [InlineData("%u0041", "two hexadecimal digits")]
    [InlineData("users/", "as %2F")]
    [InlineData("users/?ifVersion=1", "as %2F")]
    [InlineData("%FF", "not UTF-8")]
    [InlineData("%ED%A0%80", "not UTF-8")]
    public void A_malformed_key_is_refused(string encoded, string reason)
    {
        var refusal = Assert.Throws<BadHttpRequestException>(() => KeyInPath.Decode($"/v1/kv/{encoded}"));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }
}
