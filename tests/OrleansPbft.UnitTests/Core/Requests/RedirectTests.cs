namespace OrleansPbft.Core.Tests;

/// <summary>
/// A client follows the redirect in a NotPrimary reply from the replica that it asked. A false redirect delays the
/// request no more than no reply would.
/// </summary>
public sealed class RedirectTests
{
    private readonly List<ClientEffect> _effects = [];
    private readonly ClientSession _session = new(Make.Client(), new() { Cluster = new(4) }, Make.Session());
    private Instant _now = Make.Noon;

    public RedirectTests() => _session.Begin(_now, _effects);

    [Fact]
    public void A_request_follows_each_redirect_at_once()
    {
        Assert.Equal([1], Hint(sender: 0, view: 1));
        Assert.Equal([3], Hint(sender: 1, view: 3));
        Assert.Equal(1, _session.InFlight);
    }

    [Fact]
    public void Unsolicited_and_repeated_redirects_are_ignored()
    {
        Assert.Empty(Hint(sender: 2, view: 2));
        Assert.Empty(Hint(sender: 0, view: 0));
        Assert.Equal([1], Hint(sender: 0, view: 1));
        Assert.Empty(Hint(sender: 0, view: 1));
        Assert.Empty(Hint(sender: 0, view: 3));
    }

    [Fact]
    public void Equal_redirects_do_not_complete_a_request()
    {
        for (var sender = 0; sender < 4; sender++)
            Hint(sender, view: 0);

        Assert.Equal((1, false), (_session.InFlight, _session.IsLost));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(4)] // the Byzantine replica names itself
    [InlineData(long.MaxValue)]
    public void A_false_redirect_neither_delays_the_retransmission_nor_misleads_later_requests(long view)
    {
        Tick(milliseconds: 900);
        Hint(sender: 0, view);

        Assert.Empty(Tick(milliseconds: 99));
        Assert.Equal([0, 1, 2, 3], Tick(milliseconds: 1));
        _effects.Clear();
        _session.Begin(_now, _effects);
        Assert.Equal([0], Sent());
    }

    [Fact]
    public void A_request_that_went_to_all_replicas_follows_no_redirect()
    {
        Tick(milliseconds: 1000);

        Assert.Empty(Hint(sender: 0, view: 1));
    }

    [Fact]
    public void A_redirect_to_an_unreachable_replica_sends_the_request_to_all_replicas()
    {
        _session.OnLost(_now, ReplicaSet.Empty.With(new(1)), _effects);

        Assert.Equal([0, 1, 2, 3], Hint(sender: 0, view: 1));
    }

    [Fact]
    public void The_next_session_knows_the_primary()
    {
        foreach (var sender in (int[])[0, 1])
            Hint(sender, view: 2);
        _effects.Clear();

        new ClientSession(Make.Client(), new() { Cluster = new(4) }, Make.Session(2), _session).Begin(_now, _effects);

        Assert.Equal([2], Sent());
    }

    /// <summary>Delivers a hint, and returns where the request is sent because of it.</summary>
    private int[] Hint(int sender, long view)
    {
        _effects.Clear();
        _session.OnReply(
            _now,
            Reply.Refuse(Make.Request(1), new(view), ReplyStatus.NotPrimary, default, new(sender)),
            _effects
        );
        return _effects.Exists(effect => effect.Kind == ClientEffectKind.WakeAt && effect.At <= _now)
            ? Tick(milliseconds: 0)
            : Sent();
    }

    private int[] Tick(int milliseconds)
    {
        _effects.Clear();
        _session.Tick(_now = _now.Plus(TimeSpan.FromMilliseconds(milliseconds)), _effects);
        return Sent();
    }

    private int[] Sent() =>
        [
            .. _effects
                .Where(static effect => effect.Kind == ClientEffectKind.Send)
                .SelectMany(static effect => effect.To.ToIndexes()),
        ];
}
