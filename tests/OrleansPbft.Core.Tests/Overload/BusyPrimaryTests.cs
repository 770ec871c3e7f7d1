namespace OrleansPbft.Core.Tests;

/// <summary>How a backup judges a primary that has more to do than it can (ADR 0015). A busy primary is not a faulty one, and a faulty one does not pass for busy.</summary>
public sealed class BusyPrimaryTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    private readonly ReplicaUnderTest _backup;
    private PrePrepare _open = Make.PrePrepare(2);
    private int _served;
    private TimeSpan _ahead; // how far the primary's clock is ahead of the backup's

    public BusyPrimaryTests()
    {
        _backup = new ReplicaUnderTest(configure: static o => o with { OrderingDelayMax = o.RequestTimeout, CheckpointInterval = 256, LogWindow = 512, BatchDelayMax = default });
        _backup.Execute(Make.PrePrepare(1, [.. Enumerable.Range(7, 999).Select(static nonce => Make.Open(client: 1, nonce))]));
        _backup.Step(_open);
    }

    private static Request Withheld => Make.Request(1, session: 50);

    /// <summary>C-5, C-6, LESSONS B21: a client that already has its share of requests waiting gets no room for another one. That is not the primary's fault.</summary>
    /// <remarks>The same holds if this replica's own clock is wrong, so that it votes for none of the proposals.</remarks>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_busy_primary_that_serves_the_client_is_not_suspected(int hoursAhead)
    {
        _ahead = TimeSpan.FromHours(hoursAhead);
        _backup.Step(Withheld);

        for (var i = 1; i <= 55; i++)
        {
            Serve(client: 1);
            Assert.Empty(_backup.Broadcast<Suspect>());
        }
    }

    /// <summary>C-5: meanwhile the backup forwards the request each time its timer expires, so that it gets its place once there is room.</summary>
    [Fact]
    public void A_request_without_a_place_is_forwarded_each_time_its_timer_expires()
    {
        _backup.Step(Withheld);
        var relays = 0;
        for (var i = 1; i <= 60; i++)
        {
            Serve(client: 1);
            relays += _backup.Effects.Count(static e => e.Kind == EffectKind.Relay && e.Request?.Id == Withheld.Id);
        }

        Assert.Equal(3, relays);
    }

    /// <summary>C-5, LESSONS B49: a client that gets no turn is censored, however busy the primary is with others.</summary>
    [Fact]
    public void A_busy_primary_that_leaves_out_a_client_is_suspected()
    {
        _backup.Step(Make.Open(client: 3)); // waits, and is served
        _backup.Step(Withheld);
        for (var i = 1; i < 20; i++) Serve(client: 3);
        Assert.Empty(_backup.Broadcast<Suspect>());

        Serve(client: 3);

        Assert.Equal(SuspicionCause.RequestOverdue, Cause());
    }

    /// <summary>VC-10: with a shorter <c>OrderingDelayMax</c>, the primary is suspected sooner.</summary>
    [Fact]
    public void A_primary_that_gives_a_client_no_turn_within_the_ordering_delay_is_suspected()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { CheckpointInterval = 256, LogWindow = 512 }).WithSession();
        var open = Make.PrePrepare(2);
        backup.Step(open);
        backup.Step(Make.Request(1));
        backup.Step(Make.Request(2, client: 3));
        for (var n = 3; n <= 11; n++)
        {
            backup.Now = backup.Now.Plus(Step);
            Assert.Empty(backup.Broadcast<Suspect>());
            var next = Make.PrePrepare(n, Make.Batch(backup.Now, Make.Request(n, client: 3)));
            backup.Step(next);
            backup.Execute(open);
            open = next;
        }

        Assert.Equal((long)SuspicionCause.OrderingTooSlow, Assert.Single(backup.Tick(Step), IsSuspected).Event.Amount);
    }

    /// <summary>C-5, LESSONS B49: the primary may not withhold one request for ever because it serves others of the same client.</summary>
    [Fact]
    public void A_primary_that_withholds_one_request_is_suspected_after_nine_timers()
    {
        _backup.Step(Withheld);
        for (var i = 1; i < 180; i++)
        {
            Serve(client: 1);
            Assert.Empty(_backup.Broadcast<Suspect>());
        }

        Serve(client: 1);

        Assert.Equal(SuspicionCause.RequestOverdue, Cause());
    }

    /// <summary>C-5: requests that settle without a turn make their client look served. A censor must not be excused by that for ever.</summary>
    [Fact]
    public void A_primary_that_gives_a_client_too_few_turns_is_suspected_after_33_timers()
    {
        var (began, checkpointed) = (_backup.Now, default(Digest));
        _backup.Step(Withheld);
        for (var i = 0; i < 800 && !_backup.Effects.Any(IsSuspected); i++)
        {
            if (i % 10 == 5) _backup.Step(Make.Request(1, session: 1_000_000 + i));
            if (i == 300) _backup.StepAll(Enumerable.Range(0, 4).Select(from => new Checkpoint(new(256), checkpointed, new(from))));
            Serve(client: i == 10 ? 1 : 3);
            if (_backup.Replica.LastExecuted.Value == 256) checkpointed = _backup.State.ComputeDigest();
        }

        Assert.Equal(SuspicionCause.RequestOverdue, Cause());
        Assert.Equal(33 * _backup.Options.RequestTimeout, _backup.Now.Since(began));
    }

    /// <summary>C-5, C-6, ADR 0017: a request that waits behind many others of its client is not withheld until those had their turns. Once it is
    /// next, the primary has one more timer.</summary>
    [Fact]
    public void A_primary_is_not_suspected_for_a_request_that_waits_behind_others_of_its_client()
    {
        const int Ahead = 205;
        for (var i = 1; i <= Ahead; i++) _backup.Step(Make.Request(1, session: 500 + i));
        _backup.Step(Make.Request(1, session: 999));
        for (var i = 1; i < 240; i++)
        {
            if (i <= Ahead) Serve(Make.Request(1, session: 500 + i));
            else Serve(client: 1);
            Assert.DoesNotContain(_backup.Effects, IsSuspected);
        }

        Serve(client: 1);

        Assert.Equal(SuspicionCause.RequestOverdue, Cause());
    }

    /// <summary>VC-10, LESSONS B48: a primary that proposes nothing while requests wait is not busy but slow.</summary>
    [Fact]
    public void A_primary_that_is_idle_for_three_quarters_of_the_time_is_suspected()
    {
        _backup.Step(Withheld);
        for (var i = 1; i < 20; i++)
        {
            Assert.Empty(_backup.Broadcast<Suspect>());
            ServeLate(client: 1, idle: Step * 0.75);
        }

        ServeLate(client: 1, idle: Step * 0.75);

        Assert.Equal(SuspicionCause.RequestOverdue, Cause());
    }

    /// <summary>VC-10: the short time between an execution and the next proposal does not make a primary slow.</summary>
    [Fact]
    public void A_primary_that_is_idle_for_less_than_three_quarters_of_the_time_is_not_suspected()
    {
        _backup.Step(Withheld);
        for (var i = 1; i <= 25; i++)
        {
            ServeLate(client: 1, idle: Step * 0.74);
            Assert.Empty(_backup.Broadcast<Suspect>());
        }
    }

    /// <summary>VC-10: a primary that falls idle is suspected as soon as it was idle for three quarters of the time. The replica asks to be woken then.</summary>
    [Fact]
    public void A_primary_that_falls_idle_is_suspected_when_three_quarters_of_the_time_were_idle()
    {
        _backup.Step(Withheld);
        for (var i = 1; i <= 6; i++) Serve(client: 1);
        _backup.Execute(_open); // at 0.6 s; nothing more comes

        Assert.DoesNotContain(_backup.Tick(TimeSpan.FromSeconds(1.4)), IsSuspected); // its timer expired at 2 s, and was forgiven
        Assert.DoesNotContain(_backup.Tick(TimeSpan.FromSeconds(0.399)), IsSuspected);

        Assert.Equal((long)SuspicionCause.OrderingTooSlow, Assert.Single(_backup.Tick(TimeSpan.FromSeconds(0.001)), IsSuspected).Event.Amount);
    }

    /// <summary>N-8, C-5, VC-10: a primary whose window is full waits for the checkpoint, and other replicas may take long for that.</summary>
    /// <remarks>Once there is room, the primary has the whole time-out, however late that is.</remarks>
    [Theory]
    [InlineData(50)]
    [InlineData(59)]
    public void A_primary_whose_window_is_full_is_not_suspected(int steps)
    {
        var backup = new ReplicaUnderTest().WithSession();
        for (var n = 2; n <= 7; n++) backup.Execute(Make.PrePrepare(n, Make.Request(n)));
        backup.Now = backup.Now.Plus(TimeSpan.FromMilliseconds(8));
        backup.Step(Make.Request(100));
        backup.Now = backup.Now.Plus(TimeSpan.FromMilliseconds(1));
        backup.Execute(Make.PrePrepare(8, Make.Batch(backup.Now, Make.Request(8))));

        for (var i = 0; i < steps; i++) Assert.DoesNotContain(backup.Tick(Step), IsSuspected);

        var checkpoint = Assert.Single(backup.Journal, static r => r is { Kind: JournalRecordKind.CheckpointSaid, Sequence.Value: 8 });
        foreach (var sender in (int[])[0, 2]) backup.Step(new Checkpoint(new(8), checkpoint.Digest, new(sender)));
        Assert.Equal(8, backup.Replica.StableCheckpoint.Value);
        Assert.DoesNotContain(backup.Tick(Step), IsSuspected);
        Assert.Contains(backup.Tick(backup.Options.RequestTimeout), IsSuspected);
    }

    /// <summary>C-5: proposals do not count as service if none of them is executed.</summary>
    [Fact]
    public void A_primary_whose_proposals_are_never_executed_is_suspected()
    {
        _backup.Step(Withheld);
        for (var i = 1; i <= 19; i++)
        {
            _backup.Now = _backup.Now.Plus(Step);
            _backup.Step(Make.PrePrepare(2 + i, Make.Batch(_backup.Now, Make.Request(i))));
            Assert.Empty(_backup.Broadcast<Suspect>());
        }

        Assert.Equal((long)SuspicionCause.RequestOverdue, Assert.Single(_backup.Tick(Step), IsSuspected).Event.Amount);
    }

    /// <summary>VC-10: a primary that censors a client may propose its request again and again, far ahead of what is executed. That does not serve the client.</summary>
    [Fact]
    public void A_censor_gains_no_time_by_proposing_far_ahead()
    {
        _backup.Step(Withheld);
        var isSuspected = false;
        for (var i = 1; i <= 21 && !isSuspected; i++)
        {
            Serve(client: 3);
            isSuspected = _backup.Effects.Any(IsSuspected);
            if (i % 8 == 1) isSuspected |= _backup.Step(Make.PrePrepare(500 - i, Make.Batch(_backup.Now, Withheld))).Any(IsSuspected);
        }

        Assert.True(isSuspected);
    }

    /// <summary>The primary proposes the client's next request. Then its previous proposal is executed.</summary>
    private void Serve(int client) => Serve(Make.Request(++_served, session: 1, client));

    private void Serve(Request request)
    {
        _backup.Now = _backup.Now.Plus(Step);
        var next = Propose(request);
        List<Effect> effects = [.. _backup.Step(next)];
        _backup.Execute(_open);
        _open = next;
        _backup.Remember(effects.Concat(_backup.Effects));
    }

    /// <summary>The primary's previous proposal is executed. The primary proposes the next one only after an idle time.</summary>
    private void ServeLate(int client, TimeSpan idle)
    {
        _backup.Now = _backup.Now.Plus(Step - idle);
        _backup.Execute(_open);
        List<Effect> effects = [.. _backup.Effects];
        _backup.Now = _backup.Now.Plus(idle);
        _open = Propose(Make.Request(++_served, session: 1, client));
        effects.AddRange(_backup.Step(_open));
        _backup.Remember(effects);
    }

    private PrePrepare Propose(Request request) => Make.PrePrepare(_open.Sequence.Value + 1, Make.Batch(_backup.Now.Plus(_ahead), request));

    private SuspicionCause Cause() => (SuspicionCause)Assert.Single(_backup.Effects, IsSuspected).Event.Amount;

    private static bool IsSuspected(Effect effect) => effect is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.Suspected };

    /// <summary>VC-10: a primary does not serve its victim by repeating an old request or old openings of it in each batch.</summary>
    [Theory]
    [InlineData("nothing")]
    [InlineData("a request")]
    [InlineData("openings")]
    public void A_censor_gains_no_time_by_repeating_old_requests_of_its_victim(string repeated)
    {
        var backup = new ReplicaUnderTest().WithSession();
        backup.Execute(Make.PrePrepare(2, Make.Open(client: 2)));
        backup.Execute(Make.PrePrepare(3, Make.Request(1)));
        backup.Step(Make.Request(2)); // the censored one
        var began = backup.Now;
        var n = 4;
        Request[] Old(int i) => repeated switch { "a request" => [Make.Request(1)], "openings" => [Make.Open(client: 1, nonce: 100 + i)], _ => [] };
        PrePrepare Next(int i) => Make.PrePrepare(n++, Make.Batch(backup.Now, [.. Old(i), Make.Request(i + 1, session: 2, client: 2)]));
        var proposal = Next(0);
        backup.Step(proposal);
        for (var i = 1; i < 20000; i++)
        {
            backup.Tick(TimeSpan.FromMilliseconds(20));
            if (backup.Broadcast<Suspect>().Any()) break;
            if (i % 5 != 0) continue;
            var next = Next(i);
            List<Effect> all = [.. backup.Step(next)]; // something is always proposed
            foreach (var s in new[] { 2, 3 }) all.AddRange(backup.Step(Make.Prepare(proposal, s)));
            foreach (var s in new[] { 0, 2, 3 }) all.AddRange(backup.Step(Make.Commit(proposal, s)));
            foreach (var s in proposal.Sequence.Value % 4 == 0 ? new[] { 0, 2, 3 } : [])
            {
                all.AddRange(backup.Step(new Checkpoint(proposal.Sequence, backup.State.ComputeDigest(), new(s))));
            }

            proposal = next;
            if (all.Any(static e => e is { Kind: EffectKind.Broadcast, IsVote: false, Message: Suspect })) break;
        }

        Assert.InRange(backup.Now.Since(began).TotalSeconds, 0, 2.5);
    }
}
