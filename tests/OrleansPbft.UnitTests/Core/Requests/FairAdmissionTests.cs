namespace OrleansPbft.Core.Tests;

/// <summary>Tests which clients' requests a replica admits to its pool, and which clients are told Busy.</summary>
public sealed class FairAdmissionTests
{
    /// <summary>
    /// A client may have at most as many pending requests as the pool has free places. So a flooding client gets half
    /// of the pool, however many sessions it uses.
    /// </summary>
    [Fact]
    public void One_flooding_client_gets_half_of_the_pool()
    {
        var backup = Backup(places: 60);

        Assert.Equal(30, Flood(backup, client: 1, sessions: 1000));
        Assert.Equal(15, Flood(backup, client: 2, sessions: 1000));
    }

    /// <summary>Even while many clients flood, there is room for the first request of another one.</summary>
    [Fact]
    public void A_new_client_is_admitted_while_many_others_flood()
    {
        var backup = Backup(places: 64);
        for (var client = 1; client <= 5; client++)
            Flood(backup, client, sessions: 100);

        for (var client = 6; client <= 7; client++)
        {
            backup.Step(Make.Request(1, session: 1, client));
            Assert.DoesNotContain(backup.Replies, static reply => reply.Status == ReplyStatus.Busy);
        }
    }

    /// <summary>Shares become equal as the requests of clients with more than their share are executed.</summary>
    [Fact]
    public void Clients_get_equal_shares_over_time()
    {
        var backup = Backup(places: 60);
        var waiting = Enumerable.Range(0, 5).Select(static _ => new Queue<Request>()).ToArray();
        for (var round = 0; round < 100; round++)
        {
            // One client comes first. Then each of five offers more than there is room for, and the primary orders one
            // request of each.
            for (var i = 0; i < (round == 0 ? 1 : 5); i++)
                Offer((round + i) % 5, round);
            backup.Execute(
                Make.PrePrepare(
                    round + 1,
                    [.. waiting.Where(static queue => queue.Count > 0).Select(static queue => queue.Dequeue())]
                )
            );
        }

        var shares = waiting.Select(static queue => queue.Count).Order().ToArray();
        Assert.True(shares[^1] - shares[0] <= 2 && shares[0] >= 8, string.Join(' ', shares));

        void Offer(int client, int round)
        {
            for (var i = 0; i < 100; i++)
            {
                var request = Make.Request(1 + (100 * round) + i, session: 1000 + (i % 50), 1 + client);
                backup.Step(request);
                if (!backup.Replies.Any())
                    waiting[client].Enqueue(request);
            }
        }
    }

    /// <summary>A session that floods leaves room for the other sessions of its client.</summary>
    [Fact]
    public void One_flooding_session_leaves_room_for_the_others_of_its_client()
    {
        var backup = Backup(places: 60);
        Assert.Equal(20, Flood(backup, client: 1, sessions: 1));

        backup.Step(Make.Request(1, session: 99, client: 1));

        Assert.Empty(backup.Replies);
    }

    /// <summary>The pool's byte limit is shared in the same way as its limit on the number of requests.</summary>
    [Fact]
    public void A_client_with_large_requests_leaves_bytes_for_others()
    {
        var backup = new ReplicaUnderTest(configure: o =>
            o with
            {
                MaxRequestBytes = 1024,
                MaxPendingBytes = 20 * 1024,
            }
        );
        for (var i = 1; i <= 100; i++)
            backup.Step(new Request(Make.Id(i, session: i), [new byte[1]], new byte[1024]));
        Assert.Equal(10, backup.Replica.Pending);

        backup.Step(new Request(Make.Id(1, session: 1, client: 2), [new byte[1]], new byte[1024]));

        Assert.Equal(11, backup.Replica.Pending);
    }

    /// <summary>An executed request makes room again, and nothing is kept of a client that has none left.</summary>
    [Fact]
    public void Executed_requests_make_room()
    {
        var backup = Backup(places: 3).WithFirstBatch();
        for (var number = 1; number <= 9; number++)
        {
            backup.Step(Make.Request(number));
            Assert.Equal(1, backup.Replica.Pending);
            backup.Execute(Make.PrePrepare(number + 1, Make.Request(number)));
            Assert.Equal(0, backup.Replica.Pending);
        }
    }

    /// <summary>
    /// A client that begins one session after another gets a quarter of the table. After that only its own new sessions
    /// wait.
    /// </summary>
    [Fact]
    public void A_client_that_keeps_opening_sessions_does_not_evict_the_sessions_of_others()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { MaxSessions = 8 });
        backup.Execute(Make.PrePrepare(1, Make.Request(1, client: 1), Make.Request(1, client: 2)));

        backup.Execute(
            Make.PrePrepare(
                2,
                [.. Enumerable.Range(1, 100).Select(static session => Make.Request(1, session, client: 9))]
            )
        );
        Assert.Equal(98, backup.Replies.Count(static reply => reply.Status == ReplyStatus.Busy));

        backup.Execute(
            Make.PrePrepare(
                3,
                Make.Request(2, client: 1),
                Make.Request(2, client: 2),
                Make.Request(1, client: 3),
                Make.Request(2, session: 2, client: 9)
            )
        );
        Assert.Equal(Enumerable.Repeat(ReplyStatus.Executed, 4), backup.Replies.Select(static reply => reply.Status));
        Assert.Equal(5, backup.State.Sessions);
    }

    private static ReplicaUnderTest Backup(int places) =>
        new(configure: o => o with { MaxPendingRequests = places, CheckpointInterval = 64, LogWindow = 256 });

    /// <summary>Sends very many requests, and returns how many find room.</summary>
    private static int Flood(ReplicaUnderTest backup, int client, int sessions)
    {
        var before = backup.Replica.Pending;
        for (var i = 0; i < 2000; i++)
            backup.Step(Make.Request(1 + (i / sessions), session: 1 + (i % sessions), client));
        return backup.Replica.Pending - before;
    }
}
