namespace OrleansPbft.Core.Tests;

/// <summary>Tests client sessions and the exactly-once execution of requests.</summary>
public sealed class ExactlyOnceTests
{
    /// <summary>A backup forwards a new request to the primary. The primary gives the request to its leader.</summary>
    [Fact]
    public void A_new_request_goes_to_the_primary()
    {
        var backup = new ReplicaUnderTest(self: 1).WithFirstBatch();
        var primary = new ReplicaUnderTest(self: 0).WithFirstBatch();
        var request = Make.Request(1);

        var forwarded = Assert.Single(backup.Step(request), e => e.Kind == EffectKind.Relay);
        var ordered = Assert.Single(primary.Step(request), e => e.Kind == EffectKind.Order);

        Assert.Equal(new ReplicaId(0), forwarded.To);
        Assert.Same(request, forwarded.Request);
        Assert.Same(request, ordered.Request);
    }

    /// <summary>An executed request is answered from the cache, and its timer is gone.</summary>
    [Fact]
    public void An_executed_request_is_answered_from_the_cache_without_a_timer()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        var request = Make.Request(1);
        var primary = new ReplicaUnderTest(self: 0).WithFirstBatch();
        primary.Execute(Make.PrePrepare(2, request));
        Assert.Equal(EffectKind.Reply, Assert.Single(primary.Step(request)).Kind);
        backup.Step(request);
        backup.Execute(Make.PrePrepare(2, request));
        var first = Assert.Single(backup.Replies);

        backup.Step(request);
        var again = Assert.Single(backup.Replies);
        Assert.DoesNotContain(backup.Effects, e => e.Kind is EffectKind.Relay or EffectKind.WakeAt);

        Assert.Equal(
            (first.Sequence, first.Status, first.RequestDigest),
            (again.Sequence, again.Status, again.RequestDigest)
        );
        Assert.True(first.Results.Span.SequenceEqual(again.Results.Span));
        Assert.DoesNotContain(backup.Tick(TimeSpan.FromHours(1)), e =>
            e is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.Suspected }
        );
        Assert.Equal(0, backup.Replica.Snapshot().Pending);
    }

    /// <summary>A request that is ordered twice is executed once, and gets the same answer both times.</summary>
    [Fact]
    public void A_request_ordered_twice_executes_once()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Execute(Make.PrePrepare(2, Make.Request(1)));
        var first = Assert.Single(backup.Replies);

        backup.Execute(Make.PrePrepare(3, Make.Request(1), Make.Request(1)));

        Assert.Equal(["op 1/1/1"], backup.Service.Applied);
        Assert.All(backup.Replies, reply => Assert.Equal(first.Sequence, reply.Sequence));
    }

    /// <summary>
    /// The first request of a session creates it. Two clients that choose the same id have separate sessions.
    /// </summary>
    [Fact]
    public void A_session_is_created_once_and_belongs_to_one_client()
    {
        var backup = new ReplicaUnderTest();

        backup.Execute(
            Make.PrePrepare(
                1,
                Make.Request(1),
                Make.Request(1),
                Make.Request(1, session: 2),
                Make.Request(1, client: 2)
            )
        );

        Assert.Equal(["op 1/1/1", "op 1/2/1", "op 2/1/1"], backup.Service.Applied);
        Assert.Equal(3, backup.State.Sessions);
    }

    /// <summary>
    /// A replica that is behind never refuses a session that it may still learn of. An expired session stays expired.
    /// </summary>
    [Fact]
    public void Only_a_session_that_has_expired_is_refused_without_ordering_the_request()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Now = Make.Session().Expiry; // only the agreed time expires a session, not the replica's clock

        backup.Step(Make.Request(1, session: 2));
        Assert.Empty(backup.Replies);

        backup.Execute(Make.PrePrepare(2, Make.Batch(backup.Now, Make.Ping(client: 2))));
        backup.Step(Make.Request(1, session: 1));
        Assert.Equal(ReplyStatus.SessionExpired, Assert.Single(backup.Replies).Status);
    }

    /// <summary>A faulty primary keeps old requests, and can have them ordered again at any time.</summary>
    [Fact]
    public void Replayed_requests_do_not_end_sessions_in_use()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { MaxSessions = 4 });
        Request[] old = [.. Enumerable.Range(2, 8).Select(static client => Make.Ping(client))];
        backup.Execute(Make.PrePrepare(1, Make.Request(1)));
        backup.Execute(Make.PrePrepare(2, old));
        backup.Execute(Make.PrePrepare(3, old));

        backup.Execute(Make.PrePrepare(4, Make.Request(1), Make.Request(2)));

        Assert.Equal(["op 1/1/1", "op 1/1/2"], backup.Service.Applied);
    }

    /// <summary>The requests of a window execute in any order, each once.</summary>
    [Fact]
    public void Requests_of_a_window_execute_in_any_order()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionWindow = 4 }).WithFirstBatch();

        backup.Execute(
            Make.PrePrepare(2, Make.Request(4), Make.Request(2), Make.Request(1), Make.Request(3), Make.Request(2))
        );

        Assert.Equal(["op 1/1/4", "op 1/1/2", "op 1/1/1", "op 1/1/3"], backup.Service.Applied);
    }

    /// <summary>A request below or above the window gets a definite error, and nothing executes.</summary>
    [Theory]
    [InlineData(17)]
    [InlineData(long.MaxValue)]
    public void Requests_outside_the_window_get_a_definite_error(long beyond)
    {
        var backup = new ReplicaUnderTest(configure: o => o with { SessionWindow = 4 }).WithFirstBatch();
        backup.Execute(Make.PrePrepare(2, Make.Request(4), Make.Request(8)));

        backup.Execute(Make.PrePrepare(3, Make.Request(4), Make.Request(12), Make.Request(beyond)));

        Assert.Equal(
            [ReplyStatus.BelowWindow, ReplyStatus.Executed, ReplyStatus.AboveWindow],
            backup.Replies.Select(r => r.Status)
        );
    }

    /// <summary>
    /// Each copy of a request beyond the session window is ordered and refused. No copy stays pending, which would make
    /// backups suspect a correct primary.
    /// </summary>
    [Fact]
    public void A_request_beyond_the_window_does_not_keep_waiting()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Request(200)); // from a faulty client
        Assert.Equal(ReplyStatus.AboveWindow, cluster.AnswerTo(Make.Id(200))?.Status);

        for (var to = 1; to <= 2; to++)
            cluster.Forward(Make.Request(200), from: 3, to);
        cluster.Pass(2 * cluster[0].Options.RequestTimeout);

        Assert.All(cluster.Members, static member => Assert.Equal(0, member.Replica.Pending));
        Assert.Empty(cluster.BroadcastBy<Suspect>(1));
    }

    /// <summary>
    /// A correct client never sends a request above its window, in whatever order its requests are executed and
    /// answered.
    /// </summary>
    [Fact]
    public void A_correct_client_stays_within_its_window()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            var cluster = new ClusterSize(4);
            var state = new ReplicatedState(
                new() { Cluster = cluster, SessionWindow = 4 },
                new(42),
                new RecordingService()
            );
            List<ClientEffect> effects = [];
            List<Request> sent = [];
            var session = new ClientSession(Make.Client(), new() { Cluster = cluster, Window = 4 }, Make.Session());
            List<Reply> replies = [];
            for (var step = 0; step < 200; step++)
            {
                if (session.CanBegin && random.Next(2) == 0)
                    sent.Add(Make.Request(session.Begin(Make.Noon, effects)));
                if (random.Next(8) == 0)
                    session.Abandon(random.Next(1, 200));
                if (random.Next(2) == 0 && sent.Count > 0)
                {
                    var output = new EffectBuffer();
                    state.Execute(
                        state.LastExecuted.Next,
                        Make.Batch(Make.Noon, sent[random.Next(sent.Count)]),
                        View.Initial,
                        new(0),
                        output
                    );
                    replies.Add(output.Effects[0].ReplyMessage);
                }

                if (replies.Count == 0)
                    continue;
                var reply = replies[random.Next(replies.Count)];
                for (var replica = 0; replica < 2; replica++)
                {
                    session.OnReply(
                        Make.Noon,
                        new(reply.View, reply.Request, reply.Sequence, reply.Status, reply.Results, new(replica)),
                        effects
                    );
                }
            }

            Assert.DoesNotContain(replies, static reply =>
                reply.Status is ReplyStatus.AboveWindow or ReplyStatus.SessionUnknown
            );
            Assert.Contains(replies, static reply => reply.Request.Number > 4 && reply.Status == ReplyStatus.Executed);
        }
    }

    /// <summary>
    /// Results that do not fit into a session's reply cache are dropped, oldest first. The reply says so, and the
    /// request is not executed again.
    /// </summary>
    [Fact]
    public void A_reply_says_that_its_result_was_dropped()
    {
        var backup = new ReplicaUnderTest(configure: o =>
            o with
            {
                MaxOperationsPerRequest = 16,
                MaxResultBytes = 1024,
                MaxSessionReplyBytes = 2048,
            }
        ).WithFirstBatch();
        string[] large = [new('x', 600), new('x', 600)];
        backup.Execute(Make.PrePrepare(2, Make.Request(1, operations: large)));
        backup.Execute(Make.PrePrepare(3, Make.Request(2, operations: large)));

        backup.Step(Make.Request(1, operations: large));
        Assert.Equal(ReplyStatus.ResultDropped, Assert.Single(backup.Replies).Status);
        backup.Step(Make.Request(2, operations: large));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
        Assert.Equal(4, backup.Service.Applied.Count);
    }

    /// <summary>
    /// A faulty primary holds back one batch, so many with large results are executed in one step. The replica does not
    /// keep all the results in memory.
    /// </summary>
    [Fact]
    public void Replies_of_one_step_are_limited_and_the_others_are_sent_on_request()
    {
        const string Large = "say 120000";
        // Lift the per-client limits, so that one client can stand for many.
        var backup = new ReplicaUnderTest(configure: static o =>
            o with
            {
                SessionWindow = 1024,
                MaxClientWork = int.MaxValue,
            }
        ).WithFirstBatch();
        foreach (var n in new[] { 3, 4, 5, 6, 7, 8, 2 })
        {
            var proposal = Make.PrePrepare(
                n,
                n == 2
                    ? []
                    :
                    [
                        .. Enumerable
                            .Range(100 * (n - 2), 100)
                            .Select(static number => Make.Request(number, operations: Large)),
                    ]
            );
            backup.Step(proposal);
            foreach (var i in new[] { 0, 2, 3 })
                backup.Step(Make.Commit(proposal, i));
        }

        Assert.Equal((8, 600), (backup.Replica.LastExecuted.Value, backup.Service.Applied.Count));
        Assert.InRange(backup.Replies.Sum(static reply => (long)reply.Results.Length), 60 << 20, 65 << 20);
        backup.Step(Make.Request(699, operations: Large));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
    }

    /// <summary>An overloaded replica refuses a request with a retry hint, and starts no timer for it.</summary>
    [Fact]
    public void Overload_is_refused_with_a_hint_and_without_a_timer()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { MaxPendingRequests = 2 });
        backup.Step(Make.Ping(client: 1));
        backup.Step(Make.Ping(client: 2));

        backup.Step(Make.Ping(client: 3));

        var refusal = Assert.Single(backup.Replies);
        Assert.Equal(ReplyStatus.Busy, refusal.Status);
        Assert.Equal(backup.Options.BusyRetryAfter, RetryHint.Decode(refusal.Results.Span, otherwise: default));
        Assert.DoesNotContain(backup.Effects, e => e.Kind is EffectKind.Relay or EffectKind.WakeAt);
        Assert.Equal(2, backup.Replica.Snapshot().Pending);
    }

    /// <summary>Admission is fair. Many requests of one client do not keep out the first request of another.</summary>
    [Fact]
    public void A_greedy_client_leaves_room_for_others()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { MaxPendingRequests = 16 });
        for (var session = 1; session <= 100; session++)
            backup.Step(Make.Ping(client: 1, session));
        Assert.Equal(ReplyStatus.Busy, Assert.Single(backup.Replies).Status);

        for (var client = 2; client <= 5; client++)
        {
            backup.Step(Make.Ping(client));
            Assert.Empty(backup.Replies);
        }
    }

    /// <summary>The bytes of waiting requests are limited too.</summary>
    [Fact]
    public void Pending_bytes_are_bounded()
    {
        var backup = new ReplicaUnderTest(configure: o => o with { MaxRequestBytes = 1024, MaxPendingBytes = 2048 });
        for (var i = 1; i <= 10; i++)
            backup.Step(new Request(Make.Id(1, client: i), [new byte[1]], new byte[1000]));

        Assert.Equal(2, backup.Replica.Snapshot().Pending);
    }

    /// <summary>
    /// An exception gives the same error result at every replica, and the other operations of the bundle are executed.
    /// </summary>
    [Fact]
    public void A_throwing_operation_yields_a_deterministic_error()
    {
        var results = new[] { 1, 2 }
            .Select(self =>
            {
                var replica = new ReplicaUnderTest(self).WithFirstBatch();
                replica.Execute(Make.PrePrepare(2, Make.Request(1, operations: ["a", "throw", "reject", "b", "huge"])));
                Assert.Equal(["a", "b"], replica.Service.Applied);
                return (Reply: Assert.Single(replica.Replies), Digest: replica.State.ComputeDigest());
            })
            .ToArray();

        Assert.True(OperationResults.TryRead(results[0].Reply.Results, out var read));
        Assert.Equal(
            [
                ExecutionStatus.Done,
                ExecutionStatus.Failed,
                ExecutionStatus.Rejected,
                ExecutionStatus.Done,
                ExecutionStatus.ResultTooLarge,
            ],
            read.Select(r => r.Status)
        );
        Assert.Equal("not like this", System.Text.Encoding.UTF8.GetString(read[2].Data.Span));
        Assert.True(results[0].Reply.Results.Span.SequenceEqual(results[1].Reply.Results.Span));
        Assert.Equal(results[0].Digest, results[1].Digest);
    }

    /// <summary>Agreed time only increases, and each operation of a batch has its own position and seed.</summary>
    [Fact]
    public void Agreed_time_never_decreases_and_each_operation_has_its_own_seed()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Execute(
            Make.PrePrepare(
                2,
                Make.Batch(Make.Noon.Plus(TimeSpan.FromSeconds(9)), Make.Request(1, operations: ["a", "b"]))
            )
        );
        // This replica refuses the proposal's timestamp, but the other replicas commit the batch.
        var early = Make.PrePrepare(3, Make.Batch(Make.Noon, Make.Request(2, operations: "c")));
        backup.Execute(early);

        var contexts = backup.Service.Contexts;
        Assert.Equal([0, 1, 0], contexts.Select(c => c.Position));
        Assert.Equal([2L, 2L, 3L], contexts.Select(c => c.Sequence.Value));
        Assert.Equal(contexts[1].Timestamp.Microseconds + 1, contexts[2].Timestamp.Microseconds);
        Assert.Equal(3, contexts.Select(c => c.Seed).Distinct().Count());
    }

    /// <summary>
    /// If a request's session expires while it waits, no batch will execute it. It must not keep its place for ever.
    /// </summary>
    [Fact]
    public void A_waiting_request_whose_session_expires_is_answered_and_waits_no_longer()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(
            new Request(
                new(Make.Client(), SessionId.Create(Make.Noon.Plus(TimeSpan.FromSeconds(1)), 1), 1),
                [new byte[1]],
                default
            )
        );
        backup.Execute(Make.PrePrepare(2, Make.Batch(Make.Noon.Plus(TimeSpan.FromSeconds(1)), Make.Ping(client: 2))));
        Assert.Equal(1, backup.Replica.Pending);

        backup.Tick(backup.Options.RequestTimeout / 2);

        Assert.Equal(ReplyStatus.SessionExpired, Assert.Single(backup.Replies).Status);
        Assert.Equal(0, backup.Replica.Pending);
        Assert.DoesNotContain(backup.Effects, e => e.Kind == EffectKind.Relay);
        Assert.DoesNotContain(backup.Tick(2 * backup.Options.RequestTimeout), e =>
            e is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.Suspected }
        );
    }

    /// <summary>A request outside the limits is ignored.</summary>
    [Fact]
    public void A_request_outside_the_limits_is_ignored()
    {
        var backup = new ReplicaUnderTest(configure: o =>
            o with
            {
                MaxOperationsPerRequest = 2,
                MaxResultBytes = 1024,
            }
        );

        backup.Step(Make.Request(0));
        Assert.Equal([IgnoreReason.OutOfLimits], backup.Ignored);
        backup.Step(Make.Request(1, operations: ["a", "b", "c"]));
        Assert.Equal([IgnoreReason.OutOfLimits], backup.Ignored);
        backup.Step(new Request(Make.Id(1), [], Make.Bytes("none")));
        Assert.Equal([IgnoreReason.OutOfLimits], backup.Ignored);
    }
}
