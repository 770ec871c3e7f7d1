using OrleansPbft.Core;

namespace OrleansPbft.Admin.Tests;

/// <summary>A trace context from another party is only a hint, and is not trusted.</summary>
public sealed class TraceContextTests
{
    [Theory]
    [InlineData("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", true)]
    [InlineData("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-03", true)]
    [InlineData("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-02", false)]
    [InlineData("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00", false)]
    [InlineData("00-00000000000000000000000000000000-b7ad6b7169203331-01", false)]
    [InlineData("00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01", false)]
    [InlineData("xx-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", false)]
    [InlineData("                                                       ", false)]
    [InlineData("", false)]
    [InlineData(null, false)]
    public void Only_the_context_of_a_recorded_span_is_followed(string? text, bool isFollowed)
    {
        Assert.Equal(isFollowed, TraceContext.Parse(text).IsSampled());
    }
}
