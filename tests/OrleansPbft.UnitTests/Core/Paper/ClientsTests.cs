namespace OrleansPbft.Core.Tests;

/// <summary>Sessions and exactly-once: rules C-2 ... C-6, S-1, S-3.</summary>
public sealed class ClientsTests
{
    /// <summary>C-5: a backup forwards a new request to the primary and starts a timer for it. The primary gives the request to its leader.</summary>
    [Fact]
    public void A_new_request_goes_to_the_primary_with_a_timer_of_its_own()
    {
        var backup = new ReplicaUnderTest(self: 1, configure: o => o with { StatusInterval = TimeSpan.FromMinutes(1) }).WithSession();
        var primary = new ReplicaUnderTest(self: 0).WithSession();
        var request = Make.Request(1);

        var passedOn = Assert.Single(backup.Step(request), e => e.Kind == EffectKind.Relay);
        var ordered = Assert.Single(primary.Step(request), e => e.Kind == EffectKind.Order);

        Assert.Equal(new ReplicaId(0), passedOn.To);
        Assert.Same(request, passedOn.Request);
        Assert.Same(request, ordered.Request);
        Assert.Equal(backup.Now.Plus(backup.Options.OrderingDelayMax / 2), Assert.Single(backup.Effects, e => e.Kind == EffectKind.WakeAt).At);
        var due = backup.Now.Plus(backup.Options.RequestTimeout);
        Assert.Equal(due, Assert.Single(backup.Tick(backup.Options.OrderingDelayMax / 2), e => e.Kind == EffectKind.WakeAt).At);
    }

    /// <summary>C-5, LESSONS B49: a request's timer is not reset when other requests make progress.</summary>
    [Fact]
    public void A_request_is_overdue_after_its_own_time_out_whatever_else_is_executed()
    {
        var backup = new ReplicaUnderTest().WithSession();
        var starved = Make.Request(1);
        backup.Step(starved);
        var half = backup.Options.RequestTimeout / 2;

        backup.Tick(half);
        backup.Execute(Make.PrePrepare(2, Make.Batch(backup.Now, Make.Request(2))));
        backup.Tick(half);

        var overdue = Assert.Single(backup.Effects, e => e is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.RequestOverdue });
        Assert.Equal((long)backup.Options.RequestTimeout.TotalMicroseconds, overdue.Event.Amount);
        Assert.Same(starved, Assert.Single(backup.Effects, e => e.Kind == EffectKind.Relay).Request);
    }

    /// <summary>C-5, LESSONS B20, B21: an executed request is answered from the cache, and its timer is gone.</summary>
    [Fact]
    public void An_executed_request_is_answered_from_the_cache_without_a_timer()
    {
        var backup = new ReplicaUnderTest().WithSession();
        var request = Make.Request(1);
        var primary = new ReplicaUnderTest(self: 0).WithSession();
        primary.Execute(Make.PrePrepare(2, request));
        Assert.Equal(EffectKind.Reply, Assert.Single(primary.Step(request)).Kind);
        backup.Step(request);
        backup.Execute(Make.PrePrepare(2, request));
        var first = Assert.Single(backup.Replies);

        backup.Step(request);
        var again = Assert.Single(backup.Replies);
        Assert.DoesNotContain(backup.Effects, e => e.Kind is EffectKind.Relay or EffectKind.WakeAt);

        Assert.Equal((first.Sequence, first.Status, first.Session), (again.Sequence, again.Status, again.Session));
        Assert.True(first.Results.Span.SequenceEqual(again.Results.Span));
        Assert.DoesNotContain(
            backup.Tick(TimeSpan.FromHours(1)), e => e is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.RequestOverdue });
        Assert.Equal(0, backup.Replica.Snapshot().Pending);
    }

    /// <summary>C-3: a request that is ordered twice is executed once, and gets the same answer both times.</summary>
    [Fact]
    public void A_request_ordered_twice_executes_once()
    {
        var backup = new ReplicaUnderTest().WithSession();
        backup.Execute(Make.PrePrepare(2, Make.Request(1)));
        var first = Assert.Single(backup.Replies);

        backup.Execute(Make.PrePrepare(3, Make.Request(1), Make.Request(1)));

        Assert.Equal(["op 1/1/1"], backup.Service.Applied);
        Assert.All(backup.Replies, reply => Assert.Equal(first.Sequence, reply.Sequence));
    }

    /// <summary>C-2: two openings with the same nonce open one session. Another nonce opens another session.</summary>
    [Fact]
    public void A_session_is_opened_once_however_often_the_request_is_ordered()
    {
        var backup = new ReplicaUnderTest();
        backup.Execute(Make.PrePrepare(1, Make.Open(nonce: 7), Make.Open(nonce: 7), Make.Open(nonce: 8)));

        Assert.Equal([1L, 1L, 2L], backup.Replies.Select(r => r.Session.Value));
        Assert.All(backup.Replies, reply => Assert.Equal(ReplyStatus.SessionOpened, reply.Status));
    }

    /// <summary>C-2: a request gets a definite error and executes nothing if its session is unknown or belongs to another client.</summary>
    [Fact]
    public void A_request_in_an_unknown_or_foreign_session_is_not_executed()
    {
        var backup = new ReplicaUnderTest().WithSession();

        backup.Execute(Make.PrePrepare(2, Make.Request(1, session: 9), Make.Request(1, session: 1, client: 2)));

        Assert.Equal([ReplyStatus.SessionUnknown, ReplyStatus.SessionUnknown], backup.Replies.Select(r => r.Status));
        Assert.Empty(backup.Service.Applied);
    }

    /// <summary>C-2: a replica that is behind never calls a session unknown that it may still learn of. An ended session stays ended.</summary>
    [Fact]
    public void Only_a_session_that_has_ended_is_refused_without_ordering_the_request()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionsMax = 1 }).WithSession();

        backup.Step(Make.Request(1, session: 2));
        Assert.Empty(backup.Replies);

        backup.Execute(Make.PrePrepare(2, Make.Open(client: 2)));
        backup.Step(Make.Request(1, session: 1));
        Assert.Equal(ReplyStatus.SessionUnknown, Assert.Single(backup.Replies).Status);
    }

    /// <summary>C-2: the least recently used session ends to make room.</summary>
    [Fact]
    public void The_least_recently_used_session_is_evicted()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionsMax = 2 });
        backup.Execute(Make.PrePrepare(1, Make.Open(client: 1), Make.Open(client: 2)));
        backup.Execute(Make.PrePrepare(2, Make.Request(1, session: 1, client: 1))); // now session 2 is the least recently used

        backup.Execute(Make.PrePrepare(3, Make.Open(client: 3), Make.Request(2, session: 1, client: 1), Make.Request(1, session: 2, client: 2)));

        Assert.Equal([ReplyStatus.SessionOpened, ReplyStatus.Executed, ReplyStatus.SessionUnknown], backup.Replies.Select(r => r.Status));
    }

    /// <summary>C-2: a faulty primary keeps old opening requests, and can have them ordered again at any time. The sessions that they open are never used, so they end before used
    /// ones.</summary>
    [Fact]
    public void Old_openings_do_not_end_sessions_in_use()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 4 });
        Request[] old = [.. Enumerable.Range(2, 4).Select(static client => Make.Open(client))];
        backup.Execute(Make.PrePrepare(1, old));
        backup.Execute(Make.PrePrepare(2, Make.Open(client: 1)));
        backup.Execute(Make.PrePrepare(3, Make.Request(1, session: 5, client: 1)));

        backup.Execute(Make.PrePrepare(4, old));
        backup.Execute(Make.PrePrepare(5, Make.Request(2, session: 5, client: 1)));

        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
    }

    /// <summary>C-2: if all sessions are in use, new ones still find room, and last until their clients use them.</summary>
    [Fact]
    public void New_sessions_find_room_when_all_sessions_are_in_use()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 16, CheckpointInterval = 64, LogWindow = 256 });
        for (var client = 1; client <= 16; client++) backup.Execute(Make.PrePrepare(client, Make.Open(client), Make.Request(1, client, client)));

        backup.Execute(Make.PrePrepare(17, Make.Open(client: 17), Make.Open(client: 18)));
        backup.Execute(Make.PrePrepare(18, Make.Request(1, session: 17, client: 17), Make.Request(1, session: 18, client: 18), Make.Request(2, session: 1, client: 1)));

        Assert.Equal([ReplyStatus.Executed, ReplyStatus.Executed, ReplyStatus.SessionUnknown], backup.Replies.Select(static reply => reply.Status));
    }

    /// <summary>C-3, LESSONS B18: the requests of a window execute in any order, each once.</summary>
    [Fact]
    public void Requests_of_a_window_execute_in_any_order()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionWindow = 4 }).WithSession();

        backup.Execute(Make.PrePrepare(2, Make.Request(4), Make.Request(2), Make.Request(1), Make.Request(3), Make.Request(2)));

        Assert.Equal(["op 1/1/4", "op 1/1/2", "op 1/1/1", "op 1/1/3"], backup.Service.Applied);
    }

    /// <summary>C-3: a request below or above the window gets a definite error, and nothing executes.</summary>
    [Theory]
    [InlineData(17)]
    [InlineData(long.MaxValue)]
    public void Requests_outside_the_window_get_a_definite_error(long beyond)
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionWindow = 4 }).WithSession();
        backup.Execute(Make.PrePrepare(2, Make.Request(4), Make.Request(8)));

        backup.Execute(Make.PrePrepare(3, Make.Request(4), Make.Request(12), Make.Request(beyond)));

        Assert.Equal([ReplyStatus.BelowWindow, ReplyStatus.Executed, ReplyStatus.AboveWindow], backup.Replies.Select(r => r.Status));
    }

    /// <summary>C-3: if it were only refused, replicas would have each copy of such a request ordered again, and suspect honest primaries because of it.</summary>
    [Fact]
    public void A_request_beyond_the_window_ends_its_session()
    {
        var backup = new ReplicaUnderTest().WithSession();
        backup.Execute(Make.PrePrepare(2, Make.Request(200))); // from a faulty client
        Assert.Equal(ReplyStatus.AboveWindow, Assert.Single(backup.Replies).Status);

        var effects = backup.Step(Make.Request(200)); // forwarded by a peer that has not executed n = 2 yet, or that lies

        Assert.Equal(ReplyStatus.SessionUnknown, Assert.Single(backup.Replies).Status);
        Assert.DoesNotContain(effects, static effect => effect.Kind == EffectKind.Relay);
        Assert.Equal(0, backup.Replica.Pending);
        backup.Tick(backup.Options.RequestTimeout);
        Assert.Empty(backup.Broadcast<Suspect>());
    }

    /// <summary>C-3: a correct client never sends a request above its window, in whatever order its requests are executed and answered.</summary>
    [Fact]
    public void A_correct_client_stays_within_its_window()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            var cluster = new ClusterSize(4);
            var state = new ReplicatedState(new() { Cluster = cluster, SessionWindow = 4 }, new(42), new RecordingService());
            List<ClientEffect> effects = [];
            List<Request> sent = [Make.Open()];
            var session = new ClientSession(Make.Client(), new() { Cluster = cluster, Window = 4 }, sent[0].Id.Number);
            List<Reply> replies = [];
            session.Open(Make.Noon, effects);
            for (var step = 0; step < 200; step++)
            {
                if (session.CanBegin && random.Next(2) == 0) sent.Add(Make.Request(session.Begin(Make.Noon, effects)));
                if (random.Next(8) == 0) session.Abandon(random.Next(1, 200));
                if (random.Next(2) == 0 && sent.Count > 0)
                {
                    var outbox = new Outbox();
                    state.Execute(state.LastExecuted.Next, Make.Batch(Make.Noon, sent[random.Next(sent.Count)]), View.Initial, new(0), outbox);
                    replies.Add(outbox.Effects[0].ReplyMessage);
                }

                if (replies.Count == 0) continue;
                var reply = replies[random.Next(replies.Count)];
                for (var replica = 0; replica < 2; replica++)
                {
                    session.OnReply(Make.Noon, new(reply.View, reply.Request, reply.Session, reply.Sequence, reply.Status, reply.Results, new(replica)), effects);
                }
            }

            Assert.DoesNotContain(replies, static reply => reply.Status is ReplyStatus.AboveWindow or ReplyStatus.SessionUnknown);
            Assert.Contains(replies, static reply => reply.Request.Number > 4 && reply.Status == ReplyStatus.Executed);
        }
    }

    /// <summary>C-3: results that do not fit into a session's reply cache are dropped, oldest first. The reply says so, and the request is not executed again.</summary>
    [Fact]
    public void A_reply_says_that_its_result_was_dropped()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { OperationsMax = 16, ResultBytesMax = 1024, SessionReplyBytesMax = 1024 }).WithSession();
        var large = new string('x', 600);
        backup.Execute(Make.PrePrepare(2, Make.Request(1, operations: large)));
        backup.Execute(Make.PrePrepare(3, Make.Request(2, operations: large)));

        backup.Step(Make.Request(1, operations: large));
        Assert.Equal(ReplyStatus.ResultDropped, Assert.Single(backup.Replies).Status);
        backup.Step(Make.Request(2, operations: large));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
        Assert.Equal(2, backup.Service.Applied.Count);
    }

    /// <summary>N-8: a faulty primary holds back one batch, so many with large results are executed in one step. The replica does not keep all the results in memory.</summary>
    [Fact]
    public void Replies_of_one_step_are_limited_and_the_others_are_sent_on_request()
    {
        const string Large = "say 120000";
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionWindow = 1024, ClientWorkMax = int.MaxValue }).WithSession(); // as for many clients
        foreach (var n in new[] { 3, 4, 5, 6, 7, 8, 2 })
        {
            var proposal = Make.PrePrepare(n, n == 2 ? [] : [.. Enumerable.Range(100 * (n - 2), 100).Select(static number => Make.Request(number, operations: Large))]);
            backup.Step(proposal);
            foreach (var i in new[] { 0, 2, 3 }) backup.Step(Make.Commit(proposal, i));
        }

        Assert.Equal((8, 600), (backup.Replica.LastExecuted.Value, backup.Service.Applied.Count));
        Assert.InRange(backup.Replies.Sum(static reply => (long)reply.Results.Length), 60 << 20, 65 << 20);
        backup.Step(Make.Request(699, operations: Large));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
    }

    /// <summary>C-6: an overloaded replica refuses a request with a retry hint, and starts no timer for it.</summary>
    [Fact]
    public void Overload_is_refused_with_a_hint_and_without_a_timer()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { PendingMax = 2 });
        backup.Step(Make.Open(client: 1));
        backup.Step(Make.Open(client: 2));

        backup.Step(Make.Open(client: 3));

        var refusal = Assert.Single(backup.Replies);
        Assert.Equal(ReplyStatus.Busy, refusal.Status);
        Assert.Equal(backup.Options.BusyRetryAfter, RetryHint.Decode(refusal.Results.Span, otherwise: default));
        Assert.DoesNotContain(backup.Effects, e => e.Kind is EffectKind.Relay or EffectKind.WakeAt);
        Assert.Equal(2, backup.Replica.Snapshot().Pending);
    }

    /// <summary>C-6: admission is fair. Many requests of one client do not keep out the first request of another.</summary>
    [Fact]
    public void A_greedy_client_leaves_room_for_others()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { PendingMax = 16 });
        for (var nonce = 1; nonce <= 100; nonce++) backup.Step(Make.Open(client: 1, nonce));
        Assert.Equal(ReplyStatus.Busy, Assert.Single(backup.Replies).Status);

        for (var client = 2; client <= 5; client++)
        {
            backup.Step(Make.Open(client));
            Assert.Empty(backup.Replies);
        }
    }

    /// <summary>C-6: the bytes of waiting requests are limited too.</summary>
    [Fact]
    public void Pending_bytes_are_bounded()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { RequestBytesMax = 1024, PendingBytesMax = 2048 });
        for (var i = 1; i <= 10; i++) backup.Step(new Request(new(Make.Client(i), SessionId.None, 1), [], new byte[1000]));

        Assert.Equal(2, backup.Replica.Snapshot().Pending);
    }

    /// <summary>S-3: an exception gives the same error result at every replica, and the other operations of the bundle are executed.</summary>
    [Fact]
    public void A_throwing_operation_yields_a_deterministic_error()
    {
        var results = new[] { 1, 2 }.Select(self =>
        {
            var replica = new ReplicaUnderTest(self).WithSession();
            replica.Execute(Make.PrePrepare(2, Make.Request(1, operations: ["a", "throw", "reject", "huge", "b"])));
            Assert.Equal(["a", "b"], replica.Service.Applied);
            return (Reply: Assert.Single(replica.Replies), Digest: replica.State.ComputeDigest());
        }).ToArray();

        Assert.True(OperationResults.TryRead(results[0].Reply.Results, out var read));
        Assert.Equal(
            [OperationStatus.Done, OperationStatus.Failed, OperationStatus.Rejected, OperationStatus.ResultTooLarge, OperationStatus.Done],
            read.Select(r => r.Status));
        Assert.Equal("not like this", System.Text.Encoding.UTF8.GetString(read[2].Data.Span));
        Assert.True(results[0].Reply.Results.Span.SequenceEqual(results[1].Reply.Results.Span));
        Assert.Equal(results[0].Digest, results[1].Digest);
    }

    /// <summary>S-1: agreed time only increases, and each operation of a batch has its own position and seed.</summary>
    [Fact]
    public void Agreed_time_never_decreases_and_each_operation_has_its_own_seed()
    {
        var backup = new ReplicaUnderTest().WithSession();
        backup.Execute(Make.PrePrepare(2, Make.Batch(Make.Noon.Plus(TimeSpan.FromSeconds(9)), Make.Request(1, operations: ["a", "b"]))));
        var early = Make.PrePrepare(3, Make.Batch(Make.Noon, Make.Request(2, operations: "c"))); // this replica refused it, and the others committed it
        backup.Execute(early);

        var contexts = backup.Service.Contexts;
        Assert.Equal([0, 1, 0], contexts.Select(c => c.Position));
        Assert.Equal([2L, 2L, 3L], contexts.Select(c => c.Sequence.Value));
        Assert.Equal(contexts[1].Timestamp.Microseconds + 1, contexts[2].Timestamp.Microseconds);
        Assert.Equal(3, contexts.Select(c => c.Seed).Distinct().Count());
    }

    /// <summary>C-2, C-5, C-6: found by simulation, seed 48. If a request's session ends while it waits, the request will never be in a batch. It kept its place and its timer for
    /// ever, and took the room of others.</summary>
    [Fact]
    public void A_waiting_request_whose_session_is_evicted_is_answered_and_waits_no_longer()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionsMax = 1 }).WithSession();
        backup.Step(Make.Request(1));
        backup.Execute(Make.PrePrepare(2, Make.Open(client: 2)));
        Assert.Equal(1, backup.Replica.Pending);

        backup.Tick((backup.Options.OrderingDelayMax / 2) - TimeSpan.FromMilliseconds(1));
        Assert.Equal(1, backup.Replica.Pending);
        backup.Tick(TimeSpan.FromMilliseconds(1));

        Assert.Equal(ReplyStatus.SessionUnknown, Assert.Single(backup.Replies).Status);
        Assert.Equal(0, backup.Replica.Pending);
        Assert.DoesNotContain(backup.Effects, e => e.Kind is EffectKind.Relay or EffectKind.Broadcast);
        Assert.DoesNotContain(backup.Effects, e => e.Kind == EffectKind.WakeAt && e.At < backup.Now.Plus(backup.Options.HeartbeatInterval));
    }

    /// <summary>LESSONS B37: a request outside the limits is ignored.</summary>
    [Fact]
    public void A_request_outside_the_limits_is_ignored()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { OperationsMax = 2, ResultBytesMax = 1024 });

        backup.Step(Make.Request(0));
        Assert.Equal([IgnoreReason.OutOfLimits], backup.Ignored);
        backup.Step(Make.Request(1, operations: ["a", "b", "c"]));
        Assert.Equal([IgnoreReason.OutOfLimits], backup.Ignored);
        backup.Step(new Request(Make.Id(1), [], Make.Bytes("none")));
        Assert.Equal([IgnoreReason.OutOfLimits], backup.Ignored);
    }
}
