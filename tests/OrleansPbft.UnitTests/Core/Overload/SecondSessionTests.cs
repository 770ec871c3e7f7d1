namespace OrleansPbft.Core.Tests;

/// <summary>There is no room left for sessions, as always after a while. All but one are of clients that went away long ago. One client has two programs.</summary>
public sealed class SecondSessionTests
{
    /// <summary>C-2: if there is no room, the least recently used session ends, not one that is in use while others are idle.</summary>
    [Fact]
    public void Two_programs_of_one_client_can_work_at_the_same_time()
    {
        const int Max = 64;
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = Max, CheckpointInterval = 64, LogWindow = 256 });
        var n = 0;
        for (var client = 1001; client <= 1000 + Max; client++) backup.Execute(Make.PrePrepare(++n, Make.Open(client), Make.Request(1, n, client)));
        Assert.Equal(Max, backup.State.Sessions);

        var (lost, opened) = (0, (long)Max);
        long[] sessions = [0, 0];
        long[] numbers = [0, 0];
        for (var i = 0; i < 40; i++)
        {
            var program = i % 2;
            if (sessions[program] == 0)
            {
                backup.Execute(Make.PrePrepare(++n, Make.Open(client: 1, nonce: ++opened)));
                (sessions[program], numbers[program]) = (backup.Replies.Single().Session.Value, 0);
            }

            backup.Execute(Make.PrePrepare(++n, Make.Request(++numbers[program], sessions[program])));
            if (backup.Replies.Single().Status == ReplyStatus.Executed) continue;
            lost++;
            sessions[program] = 0;
        }

        Assert.Equal(0, lost);
    }

    /// <summary>The same with honest newcomers that open one session each.</summary>
    [Fact]
    public void Newcomers_end_no_session_in_use_while_others_are_idle()
    {
        const int Max = 64;
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = Max, CheckpointInterval = 64, LogWindow = 256 });
        backup.Execute(Make.PrePrepare(1, Make.Open(client: 1, nonce: 1), Make.Open(client: 1, nonce: 2)));
        var n = 1;
        for (var client = 1001; client <= 1000 + Max - 2; client++) backup.Execute(Make.PrePrepare(++n, Make.Open(client), Make.Request(1, n + 1, client)));
        for (var i = 1; i <= 10; i++)
        {
            backup.Execute(Make.PrePrepare(++n, Make.Request(i, session: 1), Make.Request(i, session: 2)));
            Assert.All(backup.Replies, static reply => Assert.Equal(ReplyStatus.Executed, reply.Status));
            backup.Execute(Make.PrePrepare(++n, Make.Open(client: 2000 + i)));
        }
    }
}
