using OrleansPbft.Simulator;

namespace OrleansPbft.Services.Tests;

/// <summary>The counter, and the catalog of services by name.</summary>
public sealed class CounterTests
{
    private readonly ServiceUnderTest _service = new(new Counter());

    [Fact]
    public void Amounts_add_up()
    {
        Assert.Equal(5, Add(5));
        Assert.Equal(-1, Add(-6));
        Assert.Equal(-1, Add(0));
        Assert.True(Counter.TryRead(_service.Query(Counter.Add(0)), out var read));
        Assert.Equal(-1, read);
    }

    [Fact]
    public void An_overflow_or_a_malformed_operation_changes_nothing()
    {
        Add(long.MaxValue);
        var root = _service.Service.State.Root;

        Assert.Throws<OperationRejectedException>(() => _service.Apply(Counter.Add(1)));
        Assert.Throws<OperationRejectedException>(() => _service.Apply([1, 2, 3]));
        Assert.Throws<OperationRejectedException>(() => _service.Apply([]));
        Assert.Throws<OperationRejectedException>(() => _service.Query(Counter.Add(1)));

        Assert.Equal(root, _service.Service.State.Root);
        Assert.False(Counter.TryRead([1], out _));
    }

    [Fact]
    public void The_root_depends_only_on_the_number()
    {
        var zero = _service.Service.State.Root;
        Add(7);
        Assert.NotEqual(zero, _service.Service.State.Root);
        Add(-7);
        Assert.Equal(zero, _service.Service.State.Root);
    }

    private long Add(long amount)
    {
        Assert.True(Counter.TryRead(_service.Apply(Counter.Add(amount)), out var value));
        return value;
    }
}
