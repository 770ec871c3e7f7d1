namespace OrleansPbft.Core.Tests;

/// <summary>C-6 at every replica: which client gets room, and which is told Busy (ADR 0015).</summary>
public sealed class FairAdmissionTests
{
    /// <summary>C-6: a client gets at most as many places as are still free. So one that floods gets half of the room, however many sessions it uses.</summary>
    [Fact]
    public void One_flooding_client_gets_half_of_the_room()
    {
        var backup = Backup(places: 60);

        Assert.Equal(30, Flood(backup, client: 1, sessions: 1000));
        Assert.Equal(15, Flood(backup, client: 2, sessions: 1000));
    }

    /// <summary>C-6: even while many clients flood, there is room for the first request of another one.</summary>
    [Fact]
    public void A_new_client_finds_room_while_many_others_flood()
    {
        var backup = Backup(places: 64);
        for (var client = 1; client <= 5; client++) Flood(backup, client, sessions: 100);

        for (var client = 6; client <= 7; client++)
        {
            backup.Step(Make.Request(1, session: 1, client));
            Assert.DoesNotContain(backup.Replies, static reply => reply.Status == ReplyStatus.Busy);
        }
    }

    /// <summary>C-6: shares become equal as clients that have more than theirs are served.</summary>
    [Fact]
    public void Clients_get_equal_shares_over_time()
    {
        var backup = Backup(places: 60);
        var waiting = Enumerable.Range(0, 5).Select(static _ => new Queue<Request>()).ToArray();
        for (var round = 0; round < 100; round++)
        {
            // One client comes first. Then each of five offers more than there is room for, and the primary orders one request of each.
            for (var i = 0; i < (round == 0 ? 1 : 5); i++) Offer((round + i) % 5, round);
            backup.Execute(Make.PrePrepare(round + 1, [.. waiting.Where(static queue => queue.Count > 0).Select(static queue => queue.Dequeue())]));
        }

        var shares = waiting.Select(static queue => queue.Count).Order().ToArray();
        Assert.True(shares[^1] - shares[0] <= 2 && shares[0] >= 8, string.Join(' ', shares));

        void Offer(int client, int round)
        {
            for (var i = 0; i < 100; i++)
            {
                var request = Make.Request(1 + (100 * round) + i, session: 1000 + (i % 50), 1 + client);
                backup.Step(request);
                if (!backup.Replies.Any()) waiting[client].Enqueue(request);
            }
        }
    }

    /// <summary>C-6: a session that floods leaves room for the other sessions of its client.</summary>
    [Fact]
    public void One_flooding_session_leaves_room_for_the_others_of_its_client()
    {
        var backup = Backup(places: 60);
        Assert.Equal(20, Flood(backup, client: 1, sessions: 1));

        backup.Step(Make.Request(1, session: 99, client: 1));

        Assert.Empty(backup.Replies);
    }

    /// <summary>C-6: bytes are shared in the same way as places.</summary>
    [Fact]
    public void A_client_with_large_requests_leaves_bytes_for_others()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { RequestBytesMax = 1024, PendingBytesMax = 20 * 1024 });
        for (var i = 1; i <= 100; i++) backup.Step(new Request(Make.Id(i, session: i), [new byte[1]], new byte[1024]));
        Assert.Equal(10, backup.Replica.Pending);

        backup.Step(new Request(Make.Id(1, session: 1, client: 2), [new byte[1]], new byte[1024]));

        Assert.Equal(11, backup.Replica.Pending);
    }

    /// <summary>C-6: an executed request makes room again, and nothing is kept of a client that has none left.</summary>
    [Fact]
    public void Executed_requests_make_room()
    {
        var backup = Backup(places: 3).WithSession();
        for (var number = 1; number <= 9; number++)
        {
            backup.Step(Make.Request(number));
            Assert.Equal(1, backup.Replica.Pending);
            backup.Execute(Make.PrePrepare(number + 1, Make.Request(number)));
            Assert.Equal(0, backup.Replica.Pending);
        }
    }

    /// <summary>C-2, C-6: a client that opens one session after another takes at most half of all sessions. After that it ends its own.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_that_keeps_opening_sessions_does_not_end_the_sessions_of_others(bool usesThem)
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 8, CheckpointInterval = 64, LogWindow = 256 });
        backup.Execute(Make.PrePrepare(1, Make.Open(client: 1), Make.Open(client: 2)));
        for (var nonce = 1; nonce <= 100; nonce++)
        {
            var open = Make.Open(client: 9, nonce);
            backup.Execute(Make.PrePrepare(1 + nonce, usesThem ? [open, Make.Request(1, session: 2 + nonce, client: 9)] : [open]));
        }

        backup.Execute(Make.PrePrepare(102, Make.Request(1, session: 1, client: 1), Make.Request(1, session: 2, client: 2)));
        Assert.All(backup.Replies, static reply => Assert.Equal(ReplyStatus.Executed, reply.Status));

        // A client that has less than half of them can open one as before.
        backup.Execute(Make.PrePrepare(103, Make.Open(client: 3), Make.Request(1, session: 102, client: 9)));
        Assert.Equal([ReplyStatus.SessionOpened, ReplyStatus.Executed], backup.Replies.Select(static reply => reply.Status));
        Assert.Equal(8, backup.State.Sessions);
    }

    /// <summary>C-2: a faulty primary orders old openings right behind each new one. If they are of a few clients, they end one another, and the
    /// new session lasts until it is used.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(7)] // with the new one, as many as there is room for
    public void Old_openings_of_a_few_clients_do_not_end_a_new_session(int clients)
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 32, CheckpointInterval = 64, LogWindow = 256 });
        Request[] old = [.. Enumerable.Range(1, 40).SelectMany(nonce => Enumerable.Range(2, clients).Select(client => Make.Open(client, nonce)))];
        for (var client = 101; client <= 124; client++) backup.Execute(Make.PrePrepare(client - 100, Make.Open(client), Make.Request(1, client - 100, client)));
        backup.Execute(Make.PrePrepare(25, old));

        backup.Execute(Make.PrePrepare(26, [Make.Open(client: 1), .. old]));
        backup.Execute(Make.PrePrepare(27, Make.Request(1, backup.Replies.First().Session.Value, client: 1)));

        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
    }

    private static ReplicaUnderTest Backup(int places) =>
        new(configure: o => o with { PendingMax = places, CheckpointInterval = 64, LogWindow = 256 });

    /// <summary>Sends very many requests, and returns how many find room.</summary>
    private static int Flood(ReplicaUnderTest backup, int client, int sessions)
    {
        var before = backup.Replica.Pending;
        for (var i = 0; i < 2000; i++) backup.Step(Make.Request(1 + (i / sessions), session: 1 + (i % sessions), client));
        return backup.Replica.Pending - before;
    }
}
