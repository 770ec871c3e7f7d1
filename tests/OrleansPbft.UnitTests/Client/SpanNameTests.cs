using System.Text;

namespace OrleansPbft.Client.Tests;

/// <summary>The primary names the operations of any client, so an exception here would halt the primary.</summary>
public sealed class SpanNameTests
{
    [Theory]
    [InlineData("", "unknown")]
    [InlineData("\u0082", "unknown")]
    [InlineData("\u0081", "KeyValueStore")]
    [InlineData("\u0080", "Grains")]
    [InlineData("\u0080[1", "Grains")]
    [InlineData("\u0080{\"grain\":7}", "Grains")]
    [InlineData("\u0080{\"grain\":\"\u00ff\",\"key\":\"a\",\"call\":\"Pay\"}", "Grains")]
    [InlineData("\u0080{\"grain\":\"Account\",\"key\":\"a\",\"call\":\"Pay\"}", "Account.Pay")]
    public void Any_operation_bytes_yield_a_span_name(string bytes, string name) =>
        Assert.Equal(name, CallSpans.NameOf(Encoding.Latin1.GetBytes(bytes), ["Grains", "KeyValueStore"]));
}
