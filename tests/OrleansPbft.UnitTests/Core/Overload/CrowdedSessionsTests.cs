namespace OrleansPbft.Core.Tests;

/// <summary>Two faulty clients open sessions, and use each once. Neither ever has more than half of all sessions, so neither loses its own.</summary>
public sealed class CrowdedSessionsTests
{
    /// <summary>C-2, C-6, ADR 0015: a rule that ends a client's own sessions only once it has half of all protects the others from one such client only.</summary>
    [Theory]
    [InlineData(1)] // control
    [InlineData(2)]
    [InlineData(3)]
    public void A_few_clients_that_keep_opening_sessions_do_not_end_the_sessions_of_others(int greedy)
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 64, CheckpointInterval = 64, LogWindow = 256 });
        backup.Execute(Make.PrePrepare(1, Make.Open(client: 1), Make.Open(client: 2)));
        backup.Execute(Make.PrePrepare(2, Make.Request(1, session: 1, client: 1), Make.Request(1, session: 2, client: 2)));
        for (var i = 1; i <= 200; i++)
        {
            var client = 10 + (i % greedy);
            backup.Execute(Make.PrePrepare(2 + i, Make.Open(client, nonce: i), Make.Request(1, session: 2 + i, client)));
        }

        backup.Execute(Make.PrePrepare(203, Make.Request(2, session: 1, client: 1), Make.Request(2, session: 2, client: 2)));
        Assert.All(backup.Replies, static reply => Assert.Equal(ReplyStatus.Executed, reply.Status));
    }
}
