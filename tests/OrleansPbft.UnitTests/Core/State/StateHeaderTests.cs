namespace OrleansPbft.Core.Tests;

public sealed class StateHeaderTests
{
    [Fact]
    public void A_name_that_is_not_UTF_8_is_refused()
    {
        var bytes = new StateHeader(new(1), [new("?", 0, 0, [])]).Encode();
        Assert.True(StateHeader.TryRead(bytes, out _));

        bytes[Array.IndexOf(bytes, (byte)'?')] = 0xFF;

        Assert.False(StateHeader.TryRead(bytes, out _));
    }

    [Theory]
    [InlineData(long.MaxValue / StateHeader.MaxTables, true)]
    [InlineData((long.MaxValue / StateHeader.MaxTables) + 1, false)]
    public void Tables_whose_sizes_cannot_be_added_are_refused(long size, bool isValid)
    {
        var table = new StateHeader.Table("a", Count: 1, size, []);
        var header = new StateHeader(new(1), [.. Enumerable.Repeat(table, StateHeader.MaxTables)]);

        Assert.Equal(isValid, StateHeader.TryRead(header.Encode(), out _));
    }
}
