namespace OrleansPbft.Core.Tests;

/// <summary>A client used a few short sessions long ago. A faulty primary kept its requests to open them.</summary>
public sealed class ReplayedOpeningsOfOneTests
{
    private const int Max = 64;
    private const int Old = (Max / 8) + 1;

    /// <summary>C-2, ADR 0015: a faulty primary can open sessions by repeating old requests. These may only end one another, never a session in use.</summary>
    /// <param name="replays">How many of them the primary orders at a time. 0 is the control.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(Old)]
    public void Old_openings_of_a_client_do_not_end_its_session_in_use(int replays)
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = Max, CheckpointInterval = 64, LogWindow = 256 });
        var n = 0;
        var old = Enumerable.Range(1, Old).Select(static nonce => Make.Open(client: 1, nonce: nonce)).ToArray();
        foreach (var open in old)
        {
            backup.Execute(Make.PrePrepare(++n, open));
            backup.Execute(Make.PrePrepare(++n, Make.Request(1, backup.Replies.Single().Session.Value)));
        }

        for (var client = 1001; client <= 1000 + Max; client++) // they end all of these, one after another
        {
            backup.Execute(Make.PrePrepare(++n, Make.Open(client)));
            backup.Execute(Make.PrePrepare(++n, Make.Request(1, backup.Replies.Single().Session.Value, client)));
        }

        var lost = 0;
        for (var round = 1; round <= 10; round++)
        {
            backup.Execute(Make.PrePrepare(++n, Make.Open(client: 1, nonce: 100 + round)));
            var session = backup.Replies.Single().Session.Value;
            backup.Execute(Make.PrePrepare(++n, Make.Request(1, session)));
            Assert.Equal(ReplyStatus.Executed, backup.Replies.Single().Status); // in use

            if (replays > 0) backup.Execute(Make.PrePrepare(++n, [.. old.Take(replays), .. old.Take(replays)]));
            backup.Execute(Make.PrePrepare(++n, Make.Request(2, session)));
            if (backup.Replies.Single().Status != ReplyStatus.Executed) lost++;
        }

        Assert.Equal(0, lost);
    }

    /// <summary>C-2: eight clients that each keep an eighth of all sessions in use do not end the session of a client that asks now and then.</summary>
    [Fact]
    public void Eight_greedy_clients_do_not_end_the_sessions_of_others()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = Max, CheckpointInterval = 4096, LogWindow = 8192 });
        var (n, nonce, lost) = (0, 0, 0);
        var held = new List<(int Client, long Session, long Number)>();
        (long Session, long Number) honest = (0, 0);
        for (var round = 1; round <= 40; round++)
        {
            if (honest.Session == 0)
            {
                backup.Execute(Make.PrePrepare(++n, Make.Open(client: 1, nonce: 1000 + round)));
                honest = (backup.Replies.Single().Session.Value, 0);
            }

            backup.Execute(Make.PrePrepare(++n, Make.Request(++honest.Number, honest.Session)));
            if (backup.Replies.Single().Status != ReplyStatus.Executed)
            {
                lost++;
                honest = default;
            }

            // Each greedy client opens what it lacks of its eighth, and one more. Then it uses all that it has.
            for (var client = 11; client <= 18; client++)
            {
                while (held.Count(one => one.Client == client) <= Max / 8)
                {
                    backup.Execute(Make.PrePrepare(++n, Make.Open(client, nonce: ++nonce)));
                    held.Add((client, backup.Replies.Single().Session.Value, 0));
                }
            }

            for (var i = held.Count - 1; i >= 0; i--)
            {
                var (client, session, number) = held[i];
                backup.Execute(Make.PrePrepare(++n, Make.Request(number + 1, session, client)));
                if (backup.Replies.Single().Status == ReplyStatus.Executed) held[i] = (client, session, number + 1);
                else held.RemoveAt(i);
            }
        }

        Assert.True(lost <= 1, $"{lost} sessions lost");
    }
}
