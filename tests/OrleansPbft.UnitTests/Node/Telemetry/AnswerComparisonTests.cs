using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>Differences between the replies of replicas in one process are detected, even in a full batch.</summary>
public sealed class AnswerComparisonTests
{
    [Fact]
    public void Every_different_answer_of_a_full_batch_is_found()
    {
        var answers = new AnswerComparison();

        var found =
            from replica in Enumerable.Range(0, 4)
            from client in Enumerable.Range(1, 512)
            select answers.Compare(Answer(replica, client));

        Assert.Equal(3 * 512, found.Count(static difference => difference == (1, new ReplicaId(0))));
    }

    private static Reply Answer(int replica, int client)
    {
        byte[] results = [1, 0, 0, 0, 0, 1, 0, 0, 0, (byte)replica]; // one successful result of one byte
        return new(
            View.Initial,
            new(new((UInt128)client), new(client), 1),
            new(9),
            ReplyStatus.Executed,
            results,
            new(replica)
        );
    }
}
