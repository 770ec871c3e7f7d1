using System.Buffers;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>An application's own service changes its table only through operations that succeed.</summary>
public sealed class EndorsedStateMachineTests
{
    [Fact]
    public void The_writes_of_an_operation_that_throws_are_discarded()
    {
        var service = Wrap(new(static () => throw new InvalidOperationException()));

        Assert.Throws<InvalidOperationException>(() => service.Apply([1], default, new ArrayBufferWriter<byte>()));

        Assert.Empty(service.State.Entries);
    }

    [Fact]
    public void A_full_state_does_not_grow()
    {
        var service = Wrap(new(static () => [1]));
        var context = default(OperationContext) with { IsStateFull = true };

        Assert.Throws<OperationRejectedException>(() => service.Apply([1], context, new ArrayBufferWriter<byte>()));

        Assert.Empty(service.State.Entries);
    }

    [Fact]
    public void A_header_cannot_be_cleared_because_the_initial_header_would_come_back()
    {
        Lottery? lottery = null;
        lottery = new(() =>
        {
            lottery!.State.SetHeader([]);
            return [1];
        });
        lottery.State.SetHeader([7]);
        var service = Wrap(lottery);

        Assert.Throws<OperationRejectedException>(() => service.Apply([1], default, new ArrayBufferWriter<byte>()));
    }

    [Fact]
    public void A_service_that_starts_with_entries_is_refused()
    {
        var lottery = new Lottery(static () => [1]);
        lottery.State.Set([1], [1]);

        Assert.Throws<NotSupportedException>(() => Wrap(lottery));
    }

    [Fact]
    public void An_operation_fails_if_it_writes_to_a_table_of_its_own()
    {
        Lottery? lottery = null;
        var other = new StateTable();
        other.Set([1], [1]);
        var service = Wrap(lottery = new(() => lottery!.Restore(other) ? [1] : []));

        Assert.Throws<NotSupportedException>(() => service.Apply([1], default, new ArrayBufferWriter<byte>()));
    }

    private static EndorsedStateMachine Wrap(Lottery lottery) => new(lottery, () => lottery);
}
