using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>The accounts of one replica, on a manual clock (ADR 0081). Clients from 10 on are of one organisation.</summary>
public sealed class ClientShareTests
{
    private static readonly TimeSpan Millisecond = TimeSpan.FromMilliseconds(1);

    private readonly ManualTime _time = new();
    private readonly ClientShares _shares;

    public ClientShareTests() =>
        _shares = new(new(_time), static client =>
            Enumerable.Range(10, 8).Select(Make.Client).Contains(client) ? Make.Client(10) : client
        );

    private Instant Now => new HostClock(_time).Now;

    [Theory]
    [InlineData(1, true)]
    [InlineData(30, false)]
    public void A_client_yields_only_to_a_client_that_asks_again_at_once(int pause, bool yields)
    {
        Call(times: 50, pause);

        Assert.Equal(yields, _shares.Charge(Make.Client(2), new(900 * Millisecond)) > TimeSpan.Zero);
    }

    [Theory]
    [InlineData(300, 2, false)]
    [InlineData(1000, 2, true)]
    [InlineData(250, 128, false)]
    [InlineData(300, 128, true)]
    public void A_starved_client_briefly_counts_as_busy(int waited, int age, bool isBusy)
    {
        _shares.OnAsked(Make.Id(1), isRead: false, age * Millisecond);
        _time.Advance(waited * Millisecond);
        _shares.OnAnswered(Make.Id(1), Now);

        Assert.Equal(isBusy, _shares.Charge(Make.Client(2), new(900 * Millisecond)) > TimeSpan.Zero);
        _time.Advance(50 * Millisecond);
        Assert.False(IsThrottled(2));
    }

    [Theory]
    [InlineData(true, true, false)]
    [InlineData(false, true, false)]
    [InlineData(true, false, false)] // a parked read
    [InlineData(false, false, true)]
    public void Dropped_messages_parked_reads_and_idle_time_make_no_client_busy(
        bool isRead,
        bool isDropped,
        bool isIdle
    )
    {
        var answered = Make.Id(isDropped ? 2 : 1);
        _shares.SetIdle(isIdle);
        _shares.OnAsked(Make.Id(1), isRead);
        _time.Advance(4000 * Millisecond);
        if (isDropped)
            _shares.OnAsked(answered, isRead);
        _shares.OnAnswered(answered, Now);

        Assert.False(_shares.Charge(Make.Client(2), new(900 * Millisecond)) > TimeSpan.Zero);
    }

    [Fact]
    public void A_debt_throttles_no_client_once_the_busy_client_has_left()
    {
        Call(times: 500);
        _shares.Charge(Make.Client(2), new(3000 * Millisecond));

        _time.Advance(950 * Millisecond);
        Assert.True(IsThrottled(2));
        _time.Advance(50 * Millisecond);
        Assert.False(IsThrottled(2));
    }

    [Fact]
    public void A_lone_client_owes_a_new_client_only_its_last_two_charges()
    {
        for (var turn = 0; turn < 10; turn++)
        {
            _time.Advance(500 * Millisecond);
            _shares.Charge(Make.Client(2), new(500 * Millisecond));
        }

        Call(times: 2490);
        Assert.True(IsThrottled(2));
        Call(times: 20);
        Assert.False(IsThrottled(2));
    }

    [Fact]
    public void Debt_does_not_accumulate_at_a_backup_where_only_the_competing_client_is_busy()
    {
        for (var turn = 0; turn < 200; turn++)
        {
            Call(times: 100);
            _shares.Charge(Make.Client(2), new(100 * Millisecond, IsOrderedByPeer: true));
        }

        Assert.True(IsThrottled(2));
        Call(times: 510);
        Assert.False(IsThrottled(2));
    }

    [Fact]
    public void A_distant_light_writer_is_not_busy_although_it_always_waits()
    {
        for (var number = 3; number < 100; number++)
        {
            _time.Advance(50 * Millisecond);
            _shares.OnAsked(Make.Id(number), isRead: false);
            _time.Advance(50 * Millisecond);
            _shares.OnAnswered(Make.Id(number - 2), Now);
        }

        Assert.False(_shares.Charge(Make.Client(2), new(900 * Millisecond)) > TimeSpan.Zero);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(900)]
    public void A_client_cannot_save_up_for_a_burst(int scheduledMilliseconds)
    {
        Call(times: 50);
        _shares.ChargeScheduledWork(new(scheduledMilliseconds * Millisecond));
        _shares.Charge(Make.Client(2), new(Millisecond));
        Call(times: 2000);

        Assert.True(_shares.Charge(Make.Client(2), new(500 * Millisecond)) > TimeSpan.Zero);
    }

    [Fact]
    public void Two_clients_that_have_shared_a_replica_owe_a_new_client_nothing()
    {
        for (var turn = 0; turn < 1000; turn++)
        {
            var id = Make.Id(turn + 1, client: 2 + (turn % 2));
            _shares.OnAsked(id, isRead: false);
            _time.Advance(5 * Millisecond);
            _shares.Charge(id.Client, new(5 * Millisecond));
            _shares.OnAnswered(id, Now);
        }

        Call(times: 10);
        Assert.False(IsThrottled(2) || IsThrottled(3));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(8)]
    public void More_keys_get_an_organisation_no_more_time(int keys)
    {
        var (turn, used) = (100 * Millisecond, TimeSpan.Zero);
        for (var end = Now.Plus(TimeSpan.FromSeconds(60)); Now < end; Call(times: 1, pause: 5))
        {
            _shares.OnAsked(Make.Id(1), isRead: false);
            foreach (var key in Enumerable.Range(10, keys).Where(key => !IsThrottled(key)))
            {
                _time.Advance(turn);
                _shares.Charge(Make.Client(key), new(turn));
                used += turn;
            }
        }

        Assert.InRange(used.TotalSeconds / 60, 0.38, 0.5);
    }

    [Theory]
    [InlineData("long-calls")]
    [InlineData("flood")]
    [InlineData("share")]
    public void A_throttled_client_is_reported_with_the_reason_until_it_has_been_free_for_a_while(string reason)
    {
        var cost = TimeSpan.FromSeconds(3);
        Call(times: 50);
        _shares.Charge(Make.Client(2), new(cost, default, reason == "long-calls" ? cost : default, reason == "flood"));
        for (var check = 0; check < 30; check++, Call(times: 50))
            Assert.True(IsThrottled(2));

        var report = Assert.Single(_shares.Describe());
        Assert.Equal(($"{Make.Client(2)}", reason), (report.Client, report.Reason));
        _time.Advance(TimeSpan.FromSeconds(15));
        Assert.Empty(_shares.Describe());
    }

    [Theory]
    [InlineData(1, new[] { 0 })] // an occasional report
    [InlineData(9, new[] { 9 })]
    [InlineData(60, new[] { 5, 10, 15, 20, 20 })] // pauses of the process
    public void The_waits_for_long_calls_are_limited_and_add_up(int seconds, int[] expected)
    {
        Call(times: 1);
        var cost = TimeSpan.FromSeconds(seconds);

        var waits = expected.Select(_ => _shares.Charge(Make.Client(2), new(cost, LongCalls: cost))).ToArray();

        Assert.Equal(expected, waits.Select(static wait => (int)Math.Max(0, wait.TotalSeconds)));
    }

    [Fact]
    public void An_organisation_has_one_burst_of_long_calls_and_only_their_senders_are_throttled()
    {
        Call(times: 1);
        _shares.OnAsked(Make.Id(1, client: 17), isRead: false);

        for (var key = 10; key < 14; key++)
            _shares.Charge(Make.Client(key), new(900 * Millisecond, LongCalls: 900 * Millisecond));

        Assert.Equal((false, true, false), (IsThrottled(10), IsThrottled(13), IsThrottled(17)));
    }

    [Fact]
    public void Many_new_keys_erase_no_debt()
    {
        Call(times: 50);
        _shares.Charge(Make.Client(10), new(900 * Millisecond));

        for (var key = 100; key < 5000; key++)
            _shares.OnAsked(Make.Id(1, key), isRead: false);

        Assert.True(_shares.Charge(Make.Client(11), default) > TimeSpan.Zero);
    }

    private bool IsThrottled(int client) => _shares.ThrottledUntil(Make.Client(client)) > Now;

    /// <summary>Has client 1 make calls that take no time, with a pause in milliseconds before each.</summary>
    private void Call(int times, int pause = 1)
    {
        for (var call = 0; call < times; call++)
        {
            _time.Advance(pause * Millisecond);
            _shares.OnAsked(Make.Id(1), isRead: false);
            _shares.OnAnswered(Make.Id(1), Now);
        }
    }
}
