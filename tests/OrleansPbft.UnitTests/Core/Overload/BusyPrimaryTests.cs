namespace OrleansPbft.Core.Tests;

/// <summary>How a backup judges a primary that has more to do than it can (ADR 0036). A busy primary is not a faulty one, and a faulty one does not pass for busy.</summary>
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

    /// <summary>C-5, VC-10, LESSONS B49: a busy primary has <c>OrderingDelayMax</c>, here 20 batches, then a pipeline of batches and one for each replica. It does not
    /// help that it serves other requests of the same client.</summary>
    /// <remarks>The same holds if this replica's own clock is wrong, so that it votes for none of the proposals.</remarks>
    [Theory]
    [InlineData(1, 0)]
    [InlineData(3, 0)]
    [InlineData(1, 1)]
    public void A_busy_primary_is_suspected_once_it_has_passed_a_demand_over(int served, int hoursAhead)
    {
        _ahead = TimeSpan.FromHours(hoursAhead);
        _backup.Step(Withheld);
        for (var i = 1; i < 20 + 4 + 4; i++)
        {
            Serve(served);
            Assert.Empty(_backup.Broadcast<Suspect>());
        }

        Serve(served);

        Assert.Equal(SuspicionCause.OrderingTooSlow, Cause());
    }

    /// <summary>C-5: a demand may get lost. So it is repeated after half of <c>OrderingDelayMax</c>, and each time its timer expires.</summary>
    [Fact]
    public void A_demand_is_repeated()
    {
        _backup.Step(Withheld);
        List<int> repeats = [];
        for (var i = 1; i <= 60; i++)
        {
            Serve(client: 1);
            if (_backup.Effects.Any(static e => e.Kind == EffectKind.Relay && e.Request?.Id == Withheld.Id)) repeats.Add(i);
        }

        Assert.Equal([10, 20, 40, 60], repeats);
    }

    /// <summary>C-9: the primary serves what is demanded. It may never have heard of the requests that stand in line.</summary>
    [Fact]
    public void A_primary_is_not_suspected_for_requests_that_stand_in_line()
    {
        Queue<Request> demanded = [];
        for (var session = 100; session < 300; session++) Note(_backup.Step(Large(session)));

        for (var i = 1; i <= 200; i++)
        {
            if (demanded.TryDequeue(out var request)) Serve(request);
            else Serve(client: 3);
            Note(_backup.Effects);
            Assert.DoesNotContain(_backup.Effects, IsSuspected);
        }

        Assert.InRange(_backup.Replica.Pending, 1, 100); // some have waited for all of the 20 s

        static Request Large(int session) => new(Make.Id(1, session), [new byte[1]], new byte[200_000]);

        void Note(Effect[] effects)
        {
            foreach (var relay in effects.Where(static e => e.Kind == EffectKind.Relay && e.Request is not null)) demanded.Enqueue(relay.Request!);
        }
    }

    /// <summary>VC-10: a faulty primary passes a request on to a backup that has not seen its session open, and makes it look as if that might take long.</summary>
    [Fact]
    public void A_request_that_came_before_its_session_is_demanded_when_it_comes_again()
    {
        var early = Make.Request(1, session: 1000, client: 2);
        _backup.Step(Make.PrePrepare(900));
        Assert.DoesNotContain(_backup.Step(early), static e => e.Kind == EffectKind.Relay);
        Serve(Make.Open(client: 2));
        Serve(client: 1);

        Assert.Same(early, Assert.Single(_backup.Step(early), static e => e.Kind == EffectKind.Relay).Request);
    }

    /// <summary>VC-10, LESSONS B48: a primary that proposes nothing while requests wait is not busy but slow.</summary>
    [Fact]
    public void A_primary_that_is_idle_for_three_quarters_of_the_time_is_suspected()
    {
        var idle = Step * 0.76; // the bytes of each batch excuse a little of it
        _backup.Step(Withheld);
        for (var i = 1; i < 20; i++)
        {
            Assert.Empty(_backup.Broadcast<Suspect>());
            ServeLate(client: 1, idle);
        }

        ServeLate(client: 1, idle);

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
        for (var i = 1; i <= 28 && !isSuspected; i++)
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
