namespace OrleansPbft.Core.Tests;

/// <summary>What replicas do so that calls that share a request or a session do not hurt each other.</summary>
public sealed class SharedRequestTests
{
    [Fact]
    public void A_refusal_keeps_its_reason_when_other_results_nearly_fill_the_reply()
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
        Assert.Equal("Rejected: not like this", $"{results[1]}");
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
