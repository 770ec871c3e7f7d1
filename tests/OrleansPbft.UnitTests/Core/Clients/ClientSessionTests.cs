namespace OrleansPbft.Core.Tests;

/// <summary>The client's side of the protocol.</summary>
public sealed class ClientSessionTests
{
    private readonly List<ClientEffect> _effects = [];
    private readonly ClientSession _session = new(
        Make.Client(),
        new()
        {
            Cluster = new(4),
            Window = 4,
            RetransmitAfter = TimeSpan.FromSeconds(1),
            MaxRetransmitAfter = TimeSpan.FromSeconds(3),
        },
        Make.Session()
    );

    private Instant _now = Make.Noon;

    private ClientEffect? Completed =>
        _effects.Cast<ClientEffect?>().SingleOrDefault(e => e!.Value.Kind == ClientEffectKind.Complete);

    /// <summary>
    /// A request needs f + 1 equal replies of different replicas. Several replies of one replica count once.
    /// </summary>
    [Fact]
    public void F_plus_1_equal_replies_of_distinct_replicas_complete_a_request()
    {
        var number = _session.Begin(_now, _effects);

        for (var i = 0; i < 10; i++)
            Reply(number, sender: 3, "lie");
        Assert.Null(Completed);
        Reply(number, sender: 1, "truth");
        Assert.Null(Completed);
        Reply(number, sender: 2, "truth");

        Assert.Equal([1, 2], Completed!.Value.Accepted!.Agreed.ToIndexes());
        Assert.Equal("truth"u8, Completed.Value.Accepted.Reply.Results.Span);
    }

    /// <summary>Replies are equal only if sequence number, status and results are equal.</summary>
    [Fact]
    public void Replies_that_differ_in_sequence_number_status_or_results_do_not_add_up()
    {
        var number = _session.Begin(_now, _effects);

        Reply(number, sender: 0, "r", sequence: 5);
        Reply(number, sender: 1, "r", sequence: 6);
        Reply(number, sender: 2, "r", sequence: 5, status: ReplyStatus.ResultDropped);
        Reply(number, sender: 3, "s", sequence: 5);

        Assert.Null(Completed);
    }

    /// <summary>A late reply changes nothing.</summary>
    [Fact]
    public void Late_replies_change_nothing()
    {
        var number = _session.Begin(_now, _effects);
        Reply(number, 0, "r");
        Reply(number, 1, "r");
        _effects.Clear();

        Reply(number, 2, "r");
        Reply(number, 3, "other");

        Assert.Empty(_effects);
    }

    /// <summary>
    /// The client asks the primary that it knows of first, then all replicas. Its waits double up to a limit.
    /// </summary>
    [Fact]
    public void Unanswered_requests_go_to_all_replicas_with_waits_that_double_up_to_a_limit()
    {
        var number = _session.Begin(_now, _effects);
        Assert.Equal([0], _effects.Single(e => e.Kind == ClientEffectKind.Send).To.ToIndexes());

        var waits = new List<double>();
        var last = _now;
        for (var i = 0; i < 40; i++)
        {
            _now = _now.Plus(TimeSpan.FromMilliseconds(250));
            _effects.Clear();
            _session.Tick(_now, _effects);
            if (_effects.Where(e => e.Kind == ClientEffectKind.Send).ToArray() is [var send])
            {
                Assert.Equal((number, 4), (send.Number, send.To.Count));
                waits.Add(_now.Since(last).TotalSeconds);
                last = _now;
            }
        }

        Assert.Equal([1, 2, 3, 3], waits);
    }

    /// <summary>
    /// The client believes a newer view only if f + 1 replicas name one, and never returns to an older view.
    /// </summary>
    [Fact]
    public void One_replica_cannot_change_the_view_of_a_client()
    {
        var number = _session.Begin(_now, _effects);

        Reply(number, sender: 3, "r", view: 99);
        Assert.Equal(View.Initial, _session.View);
        Reply(number, sender: 2, "q", view: 5);
        Assert.Equal(new View(5), _session.View);
        Reply(number, sender: 1, "p", view: 2);
        Assert.Equal(new View(5), _session.View);

        _effects.Clear();
        _session.Begin(_now, _effects);
        Assert.Equal([1], _effects.Single(e => e.Kind == ClientEffectKind.Send).To.ToIndexes());
    }

    /// <summary>The client believes the (f + 1)-th newest view, whichever replicas name it.</summary>
    [Fact]
    public void The_client_adopts_the_newest_view_that_f_plus_1_replicas_have_reached()
    {
        var number = _session.Begin(_now, _effects);

        Reply(number, sender: 0, "r", view: 5);
        Reply(number, sender: 1, "q", view: 3);
        Assert.Equal(new View(3), _session.View);
        Reply(number, sender: 2, "p", view: 4);
        Assert.Equal(new View(4), _session.View);
        Reply(number, sender: 1, "q", view: 2); // the newest view that it named still counts
        Reply(number, sender: 0, "r", view: 4);
        Assert.Equal(new View(4), _session.View);
    }

    /// <summary>
    /// The session asks its host for a wake-up at the end of the next wait, and only if that is earlier than the
    /// wake-up it already asked for.
    /// </summary>
    [Fact]
    public void A_session_asks_to_be_woken_when_its_next_wait_ends()
    {
        _session.Begin(_now, _effects);
        Assert.Equal([1.0], Wakes());
        Complete(1);

        At(0.5);
        _session.Begin(_now, _effects);
        Assert.Equal([], Wakes()); // an earlier wake-up is due
        At(1);
        _session.Tick(_now, _effects);
        Assert.Equal([1.425], Wakes()); // the first request was answered at once, so the wait has become shorter
        At(1.5);
        _session.Tick(_now, _effects); // the second request goes to all, then waits two more seconds
        Assert.Equal([3.5], Wakes());
        At(2);
        _session.Begin(_now, _effects);
        Assert.Equal([2.925], Wakes());
        _session.Begin(_now, _effects);
        Assert.Equal([], Wakes()); // a wake-up at that time is due already
        At(2.2);
        _session.Tick(_now, _effects);
        Assert.Equal([3.5, 2.925], Wakes());
    }

    /// <summary>
    /// The session wakes up at the time that a busy primary's hint names, but not before the shortest wait, which
    /// doubles each time.
    /// </summary>
    [Fact]
    public void A_retry_hint_is_followed_but_not_below_the_shortest_wait()
    {
        var number = _session.Begin(_now, _effects);
        _effects.Clear();

        Reply(number, sender: 0, RetryHint.Encode(TimeSpan.FromMilliseconds(1)), ReplyStatus.Busy, sequence: 0);
        Assert.Equal([0.01], Wakes()); // 10 ms is the shortest wait
        At(0.01);
        _session.Tick(_now, _effects);
        Assert.Equal([3.0], Wakes()); // the time at which the client asks all replicas
        Reply(number, sender: 0, RetryHint.Encode(TimeSpan.FromMilliseconds(1)), ReplyStatus.Busy, sequence: 0);
        Assert.Equal([0.03], Wakes()); // now the shortest wait is 20 ms
        Reply(number, sender: 0, RetryHint.Encode(TimeSpan.FromMilliseconds(1)), ReplyStatus.Busy, sequence: 0);
        Assert.Equal([], Wakes()); // it will ask again at that time anyway
        At(0.03);
        _session.Tick(_now, _effects);
        Wakes();
        Reply(number, sender: 0, RetryHint.Encode(TimeSpan.FromMilliseconds(100)), ReplyStatus.Busy, sequence: 0);
        Assert.Equal([0.13], Wakes());
    }

    /// <summary>The client asks all replicas after a fixed time. A later hint does not delay that.</summary>
    [Fact]
    public void A_late_retry_hint_does_not_delay_the_request_to_all_replicas()
    {
        var number = _session.Begin(_now, _effects);
        _effects.Clear();

        Reply(number, sender: 0, RetryHint.Encode(TimeSpan.FromSeconds(50)), ReplyStatus.Busy, sequence: 0);
        At(3);
        _session.Tick(_now, _effects);

        Assert.Equal(
            [new ClusterSize(4).All],
            _effects.Where(static e => e.Kind == ClientEffectKind.Send).Select(static e => e.To)
        );
        Assert.Equal([5.0], Wakes());
    }

    /// <summary>
    /// f + 1 busy backups are believed. One is not, however often it repeats itself. But only the primary's hint
    /// decides when to ask the primary again.
    /// </summary>
    [Fact]
    public void F_plus_1_busy_backups_are_believed()
    {
        var number = _session.Begin(_now, _effects);
        var soon = RetryHint.Encode(TimeSpan.FromMilliseconds(50));
        _effects.Clear();

        for (var i = 0; i < 3; i++)
            Reply(number, sender: 2, soon, ReplyStatus.Busy, sequence: 0);
        Assert.False(_session.IsRefusedBusy(number));
        Reply(number, sender: 3, soon, ReplyStatus.Busy, sequence: 0);
        Assert.Equal([], Wakes());
        Assert.True(_session.IsRefusedBusy(number));
        Assert.False(_session.IsRefusedBusy(number + 1));
    }

    /// <summary>
    /// The session window limits the requests in flight, and moves when the oldest request is answered.
    /// </summary>
    [Fact]
    public void The_window_waits_for_the_oldest_request()
    {
        for (var i = 0; i < 4; i++)
            _session.Begin(_now, _effects);
        Assert.False(_session.CanBegin);

        Complete(3);
        Assert.False(_session.CanBegin);
        Complete(1);
        Assert.True(_session.CanBegin);
        Assert.Equal(5, _session.Begin(_now, _effects));
        Assert.False(_session.CanBegin);
        _session.Abandon(2);
        Assert.Equal(6, _session.Begin(_now, _effects));
        Assert.Equal(7, _session.Begin(_now, _effects));
        Assert.False(_session.CanBegin);
        Assert.Throws<InvalidOperationException>(() => _session.Begin(_now, _effects));
    }

    /// <summary>When all requests are answered, the whole window is free again.</summary>
    [Fact]
    public void An_idle_session_has_its_whole_window()
    {
        for (var number = 1; number <= 3; number++)
        {
            _session.Begin(_now, _effects);
            _effects.Clear();
            Complete(number);
        }

        for (var i = 0; i < 4; i++)
            _session.Begin(_now, _effects);
        Assert.Equal((4, false), (_session.InFlight, _session.CanBegin));
    }

    /// <summary>The hint of a busy primary says when to try again. The hint of one busy backup has no effect.</summary>
    [Fact]
    public void A_refused_request_is_sent_again_after_the_retry_hint()
    {
        var number = _session.Begin(_now, _effects);
        var soon = RetryHint.Encode(TimeSpan.FromMilliseconds(50));

        Reply(number, sender: 2, soon, ReplyStatus.Busy, sequence: 0);
        _effects.Clear();
        _session.Tick(_now = _now.Plus(TimeSpan.FromMilliseconds(60)), _effects);
        Assert.DoesNotContain(_effects, e => e.Kind == ClientEffectKind.Send);
        Assert.False(_session.IsRefusedBusy(number));

        Reply(number, sender: 0, soon, ReplyStatus.Busy, sequence: 0);
        Assert.True(_session.IsRefusedBusy(number));
        Assert.Null(Completed);
        _session.Tick(_now = _now.Plus(TimeSpan.FromMilliseconds(60)), _effects);
        Assert.Contains(_effects, e => e.Kind == ClientEffectKind.Send && e.Number == number);
    }

    /// <summary>A session that the cluster has refused is lost for good.</summary>
    [Theory]
    [InlineData(ReplyStatus.SessionExpired)]
    [InlineData(ReplyStatus.SessionUnknown)]
    [InlineData(ReplyStatus.ExpiryTooFar)]
    [InlineData(ReplyStatus.NotListed)]
    [InlineData(ReplyStatus.BelowWindow)]
    [InlineData(ReplyStatus.AboveWindow)]
    internal void A_refused_session_is_lost(ReplyStatus refusal)
    {
        var number = _session.Begin(_now, _effects);

        Reply(number, 0, [], refusal, sequence: 0);
        Assert.False(_session.IsLost);
        Reply(number, 1, [], refusal, sequence: 0);

        Assert.True(_session.IsLost);
        Assert.False(_session.CanBegin);
    }

    /// <summary>
    /// Replies are ignored if they are for other clients, from strangers, or for numbers that were never sent.
    /// </summary>
    [Fact]
    public void Replies_for_other_clients_for_unsent_requests_or_from_unknown_replicas_are_ignored()
    {
        var number = _session.Begin(_now, _effects);
        _effects.Clear();

        foreach (var sender in new[] { 0, 1, 2 })
        {
            _session.OnReply(
                _now,
                new(View.Initial, Make.Id(number, client: 2), new(2), ReplyStatus.Executed, default, new(sender)),
                _effects
            );
            _session.OnReply(
                _now,
                new(View.Initial, Make.Id(number, session: 2), new(2), ReplyStatus.Executed, default, new(sender)),
                _effects
            );
            _session.OnReply(
                _now,
                new(View.Initial, Make.Id(number + 1), new(2), ReplyStatus.Executed, default, new(sender)),
                _effects
            );
            _session.OnReply(
                _now,
                new(View.Initial, Make.Id(number), new(2), ReplyStatus.Executed, default, new(sender + 4)),
                _effects
            );
        }

        Assert.Empty(_effects);
    }

    private void At(double seconds) => _now = Make.Noon.Plus(TimeSpan.FromSeconds(seconds));

    /// <summary>The wake-ups that the session asked for since the last call, in seconds after noon.</summary>
    private double[] Wakes()
    {
        double[] wakes =
        [
            .. _effects
                .Where(static e => e.Kind == ClientEffectKind.WakeAt)
                .Select(static e => e.At.Since(Make.Noon).TotalSeconds),
        ];
        _effects.Clear();
        return wakes;
    }

    private void Complete(long number)
    {
        Reply(number, 0, "r");
        Reply(number, 1, "r");
    }

    private void Reply(
        long number,
        int sender,
        string result,
        long sequence = 2,
        long view = 0,
        ReplyStatus status = ReplyStatus.Executed
    ) => Reply(number, sender, Make.Bytes(result), status, sequence, view);

    private void Reply(long number, int sender, byte[] result, ReplyStatus status, long sequence, long view = 0) =>
        _session.OnReply(_now, new(new(view), Make.Id(number), new(sequence), status, result, new(sender)), _effects);
}
