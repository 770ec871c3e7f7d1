namespace OrleansPbft.Core.Tests;

public sealed class StateHeaderTests
{
    [Fact]
    public void A_name_that_is_not_UTF_8_is_refused()
    {
        var bytes = new StateHeader(new(1), [new("?", default, [])]).Encode();
        Assert.True(StateHeader.TryRead(bytes, out _));

        bytes[Array.IndexOf(bytes, (byte)'?')] = 0xFF;

        Assert.False(StateHeader.TryRead(bytes, out _));
    }

    [Theory]
    [InlineData(long.MaxValue / StateHeader.MaxTrees, true)]
    [InlineData((long.MaxValue / StateHeader.MaxTrees) + 1, false)]
    public void Trees_whose_sizes_cannot_be_added_are_refused(long size, bool isValid)
    {
        var tree = new StateHeader.Tree("a", new(default, Count: 1, size), []);
        var header = new StateHeader(new(1), [.. Enumerable.Repeat(tree, StateHeader.MaxTrees)]);

        Assert.Equal(isValid, StateHeader.TryRead(header.Encode(), out _));
    }
}
