namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>The rehearsal is of use only if it gets as far as a real view change does.</summary>
public sealed class RehearsalTests
{
    [Fact]
    public void All_replicas_execute_a_request_in_the_next_view() =>
        Assert.All(ViewChangeRehearsal.Run(), static replica =>
            Assert.Equal((1, 2, 0), (replica.View.Number, replica.LastExecuted.Value, replica.Pending))
        );
}
