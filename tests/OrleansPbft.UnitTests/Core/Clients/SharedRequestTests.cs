namespace OrleansPbft.Core.Tests;

/// <summary>What replicas do so that calls that share a request or a session do not hurt each other.</summary>
public sealed class SharedRequestTests
{
    /// <summary>
    /// The other results in the request leave no room for the reason of a rejection. The operation's result counts as
    /// too large, so that the client sends the operation again and learns the reason.
    /// </summary>
    [Fact]
    public void A_refusal_whose_reason_finds_no_room_beside_other_results_is_too_large()
    {
        var backup = new ReplicaUnderTest(configure: static o =>
            o with
            {
                MaxOperationsPerRequest = 2,
                MaxResultBytes = 1024,
            }
        ).WithFirstBatch();

        backup.Execute(Make.PrePrepare(2, Make.Request(1, operations: ["say 1000", "reject"])));

        Assert.True(OperationResults.TryRead(Assert.Single(backup.Replies).Results, out var results));
        Assert.Equal(
            [OperationStatus.Done, OperationStatus.ResultTooLarge],
            results.Select(static result => result.Status)
        );
    }

    /// <summary>
    /// A request that its callers gave up may be executed late. It must not push out the result of a newer one.
    /// </summary>
    [Fact]
    public void A_session_keeps_the_results_of_its_two_highest_numbers()
    {
        var session = new Session(new(), Make.Session(), Make.Client(), window: 64);

        foreach (var number in new[] { 2, 3, 1 })
            session.Record(new(number, new(7), Request: default, new byte[1000]), maxBytes: 2000);

        Assert.Equal(
            [false, true, true],
            Enumerable.Range(1, 3).Select(number => session.ReplyOf(number).Results is not null)
        );
    }
}
