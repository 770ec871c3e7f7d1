using System.Buffers.Binary;

namespace OrleansPbft.Core.Tests;

/// <summary>A client follows the retry hint of a busy replica, within limits.</summary>
public sealed class RetryHintTests
{
    private static readonly TimeSpan Otherwise = TimeSpan.FromSeconds(7);

    [Theory]
    [InlineData(1L, true)]
    [InlineData(50_000L, true)]
    [InlineData(60_000_000L, true)]
    [InlineData(0L, false)]
    [InlineData(-1L, false)]
    [InlineData(60_000_001L, false)]
    [InlineData(long.MinValue, false)]
    [InlineData(long.MaxValue, false)]
    public void A_hint_must_be_positive_and_at_most_one_minute(long micros, bool isBelieved)
    {
        var bytes = new byte[8];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, micros);

        Assert.Equal(isBelieved ? TimeSpan.FromMicroseconds(micros) : Otherwise, RetryHint.Decode(bytes, Otherwise));
    }

    [Fact]
    public void A_hint_that_is_not_eight_bytes_long_is_ignored()
    {
        var hint = RetryHint.Encode(TimeSpan.FromMilliseconds(50));

        Assert.Equal(TimeSpan.FromMilliseconds(50), RetryHint.Decode(hint, Otherwise));
        Assert.Equal(Otherwise, RetryHint.Decode(hint.AsSpan(1), Otherwise));
        Assert.Equal(Otherwise, RetryHint.Decode([.. hint, 0], Otherwise));
        Assert.Equal(Otherwise, RetryHint.Decode([], Otherwise));
    }
}
