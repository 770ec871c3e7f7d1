namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>A rehearsal warms up the code of a view change, so it must run as far as a real view change does.</summary>
public sealed class RehearsalTests
{
    [Fact]
    public void All_replicas_execute_a_request_in_the_next_view() =>
        Assert.All(ViewChangeRehearsal.Run(), static replica =>
            Assert.Equal((1, 2, 0), (replica.View.Number, replica.LastExecuted.Value, replica.Pending))
        );
}
