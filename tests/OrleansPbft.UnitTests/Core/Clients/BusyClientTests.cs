namespace OrleansPbft.Core.Tests;

/// <summary>What a client does when it is told Busy.</summary>
public sealed class BusyClientTests
{
    private static readonly ClientSessionOptions Options = new()
    {
        Cluster = new(4),
        Window = 64,
        RetransmitAfter = TimeSpan.FromSeconds(1),
        MaxRetransmitAfter = TimeSpan.FromSeconds(8),
    };

    private readonly List<ClientEffect> _effects = [];
    private readonly ClientSession _session = new(Make.Client(), Options, Make.Session());
    private Instant _now = Make.Noon;

    private IEnumerable<ReplicaSet> Sent =>
        _effects.Where(static e => e.Kind == ClientEffectKind.Send).Select(static e => e.To);

    /// <summary>
    /// The client sends a refused request again to the primary only, at the time that the primary named. A replica that
    /// does not know the request can not blame the primary for it.
    /// </summary>
    [Fact]
    public void A_refused_request_is_sent_again_to_the_busy_primary_only()
    {
        var number = Begin();
        Busy(number, sender: 0);

        Tick(TimeSpan.FromMilliseconds(49));
        Assert.Empty(Sent);
        Tick(TimeSpan.FromMilliseconds(1));

        Assert.Equal([ReplicaSet.Empty.With(new(0))], Sent);
    }

    /// <summary>The client waits longer after each refusal, so a refused client costs the cluster little.</summary>
    [Fact]
    public void The_client_waits_longer_after_each_refusal()
    {
        var number = Begin();
        var asked = 0;
        for (var t = 0; t < 3999; t++)
        {
            Busy(number, sender: 0);
            Tick(TimeSpan.FromMilliseconds(1));
            asked += Sent.Count();
        }

        Assert.InRange(asked, 3, 12);
    }

    /// <summary>
    /// The waits between refusals have a limit. A call without a time limit may be refused for as long as an overload
    /// lasts.
    /// </summary>
    [Fact]
    public void A_request_may_be_refused_for_an_hour()
    {
        var number = Begin();
        Busy(number, sender: 0);
        var (asked, silence) = (0, 0);
        for (var second = 0; second < 3600; second++)
        {
            Tick(TimeSpan.FromSeconds(1));
            silence++;
            if (!Sent.Any(static to => to.Contains(new(0))))
                continue;
            Assert.InRange(silence, 1, 8);
            (asked, silence) = (asked + 1, 0);
            Busy(number, sender: 0);
        }

        Assert.InRange(asked, 450, 1000);
    }

    /// <summary>In the end the client asks all replicas, because a primary may say Busy to keep a client out.</summary>
    [Fact]
    public void A_client_asks_all_replicas_if_the_primary_stays_busy_for_four_waits()
    {
        var number = Begin();
        for (var t = 0; t < 399; t++)
        {
            Busy(number, sender: 0);
            Tick(TimeSpan.FromMilliseconds(10));
            Assert.DoesNotContain(Options.Cluster.All, Sent);
        }

        Tick(TimeSpan.FromMilliseconds(10));

        Assert.Contains(Options.Cluster.All, Sent);
    }

    /// <summary>
    /// From then on the client asks all replicas again on schedule. No answer of a busy primary delays that.
    /// </summary>
    [Fact]
    public void A_busy_primary_does_not_delay_the_next_retry_to_all_replicas()
    {
        var number = Begin();
        Tick(TimeSpan.FromSeconds(1));
        Assert.Equal([Options.Cluster.All], Sent);
        Busy(number, sender: 0);

        Tick(TimeSpan.FromMilliseconds(60));
        Assert.Equal([ReplicaSet.Empty.With(new(0))], Sent);
        Tick(TimeSpan.FromMilliseconds(1940));

        Assert.Equal([Options.Cluster.All], Sent);
    }

    /// <summary>A Busy reply from a backup does not show that the primary is busy.</summary>
    [Fact]
    public void Busy_backups_do_not_change_when_the_client_retries()
    {
        var number = Begin();
        for (var sender = 1; sender < 4; sender++)
            Busy(number, sender);

        Tick(TimeSpan.FromMilliseconds(999));
        Assert.Empty(Sent);
        Tick(TimeSpan.FromMilliseconds(1));

        Assert.Equal([Options.Cluster.All], Sent);
    }

    /// <summary>
    /// The retransmission delay of the earlier request has grown to 8 s. An answer to a later request shows that the
    /// cluster works again, and other calls may be waiting for the earlier request.
    /// </summary>
    [Fact]
    public void An_answer_shortens_the_wait_of_earlier_requests()
    {
        Begin();
        for (var i = 0; i < 4; i++)
            Tick(TimeSpan.FromSeconds(8));
        var later = Begin();

        for (var sender = 1; sender < 3; sender++)
        {
            _session.OnReply(
                _now,
                new(View.Initial, Make.Id(later), new(2), ReplyStatus.Executed, default, new(sender)),
                _effects
            );
        }

        Tick(TimeSpan.FromSeconds(1));

        Assert.Equal([Options.Cluster.All], Sent);
    }

    /// <summary>
    /// When the connection to the primary is lost, pending requests go to all replicas once. New requests also go to
    /// all replicas until the primary is reachable again.
    /// </summary>
    [Fact]
    public void Requests_go_to_all_replicas_while_the_primary_cannot_be_reached()
    {
        Begin();
        _session.OnLost(_now, ReplicaSet.Empty.With(new(2)), _effects);
        Assert.Empty(Sent);

        _session.OnLost(_now, ReplicaSet.Empty.With(new(0)), _effects);
        _session.OnLost(_now, ReplicaSet.Empty.With(new(0)), _effects);
        _session.Begin(_now, _effects);
        _session.OnLost(_now, ReplicaSet.Empty, _effects);
        _session.Begin(_now, _effects);

        Assert.Equal([Options.Cluster.All, Options.Cluster.All, ReplicaSet.Empty.With(new(0))], Sent);
    }

    /// <summary>A request counts as refused while the primary says so, or f + 1 replicas do.</summary>
    [Fact]
    public void A_request_counts_as_refused_if_the_primary_or_f_plus_1_replicas_refuse_it()
    {
        var number = Begin();
        Busy(number, sender: 2);
        Assert.False(_session.IsRefusedBusy(number));
        Busy(number, sender: 3);
        Assert.True(_session.IsRefusedBusy(number));
        Tick(TimeSpan.FromSeconds(1));
        Assert.False(_session.IsRefusedBusy(number));
        Busy(number, sender: 0);
        Assert.True(_session.IsRefusedBusy(number));
        Assert.False(_session.IsRefusedBusy(number + 1));
    }

    /// <summary>
    /// If answers take long, the first wait is longer too, up to four times. Otherwise every request of a busy cluster
    /// would go to all replicas.
    /// </summary>
    [Theory]
    [InlineData(0.1, 0.6)]
    [InlineData(0.9, 2.2)]
    [InlineData(30, 4)]
    public void The_first_wait_grows_with_the_response_time(double answer, double wait)
    {
        for (var i = 0; i < 100; i++)
        {
            var number = Begin();
            _now = _now.Plus(TimeSpan.FromSeconds(answer));
            for (var sender = 1; sender < 3; sender++)
            {
                _session.OnReply(
                    _now,
                    new(View.Initial, Make.Id(number), new(2), ReplyStatus.Executed, default, new(sender)),
                    _effects
                );
            }

            Assert.Equal(0, _session.InFlight);
        }

        Begin();
        Tick(TimeSpan.FromSeconds(wait * 0.99));
        Assert.Empty(Sent);
        Tick(TimeSpan.FromSeconds(wait * 0.011));

        Assert.Equal([Options.Cluster.All], Sent);
    }

    private long Begin()
    {
        var number = _session.Begin(_now, _effects);
        _effects.Clear();
        return number;
    }

    private void Busy(long number, int sender) =>
        _session.OnReply(
            _now,
            new(
                View.Initial,
                Make.Id(number),
                SequenceNumber.Zero,
                ReplyStatus.Busy,
                RetryHint.Encode(TimeSpan.FromMilliseconds(50)),
                new(sender)
            ),
            _effects
        );

    private void Tick(TimeSpan after)
    {
        _effects.Clear();
        _session.Tick(_now = _now.Plus(after), _effects);
    }
}
