using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>The flows of one replica, on a manual clock. Clients from 10 on are of one organisation.</summary>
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
    public void A_client_is_throttled_only_for_a_client_that_asks_again_at_once(int pause, bool isThrottled)
    {
        Call(times: 50, pause);

        Assert.Equal(isThrottled, _shares.Charge(Make.Client(2), 900 * Millisecond) > TimeSpan.Zero);
    }

    [Fact]
    public void Keys_that_have_left_are_forgotten()
    {
        for (var key = 100; key < 20_000; key++)
        {
            _shares.OnArrived(Make.Client(key));
            _shares.Charge(Make.Client(key), Millisecond);
            _time.Advance(1000 * Millisecond);
        }

        Assert.InRange(_shares.Count, 0, 10_000);
    }

    [Fact]
    public void No_client_is_throttled_once_the_busy_client_has_left()
    {
        Call(times: 500);
        _shares.Charge(Make.Client(2), 9000 * Millisecond);

        _time.Advance(2950 * Millisecond);
        Assert.True(IsThrottled(2));
        _time.Advance(50 * Millisecond);
        Assert.False(IsThrottled(2));
    }

    [Fact]
    public void Only_the_last_turn_of_a_lone_client_counts_when_another_client_comes()
    {
        for (var turn = 0; turn < 10; turn++)
        {
            _time.Advance(500 * Millisecond);
            _shares.Charge(Make.Client(2), 500 * Millisecond);
        }

        Call(times: 800);
        Assert.True(IsThrottled(2));
        Call(times: 200);
        Assert.False(IsThrottled(2));
    }

    [Fact]
    public void A_distant_light_writer_is_not_backlogged()
    {
        for (var call = 0; call < 100; call++)
        {
            _time.Advance(50 * Millisecond);
            _shares.OnArrived(Make.Client(1));
            _time.Advance(50 * Millisecond);
            _shares.OnAnswered(Make.Client(1), Now);
        }

        Assert.False(_shares.Charge(Make.Client(2), 900 * Millisecond) > TimeSpan.Zero);
    }

    [Fact]
    public void A_client_cannot_save_up_for_a_burst()
    {
        Call(times: 50);
        _shares.Charge(Make.Client(2), Millisecond);
        Call(times: 20_000);

        Assert.True(_shares.Charge(Make.Client(2), 2000 * Millisecond) > TimeSpan.Zero);
    }

    [Fact]
    public void Two_clients_that_have_shared_a_replica_are_not_throttled_for_a_new_client()
    {
        for (var turn = 0; turn < 1000; turn++)
        {
            var client = Make.Client(2 + (turn % 2));
            _shares.OnArrived(client);
            _time.Advance(5 * Millisecond);
            _shares.Charge(client, 5 * Millisecond);
            _shares.OnAnswered(client, Now);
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
            _shares.OnArrived(Make.Client(1));
            foreach (var key in Enumerable.Range(10, keys).Where(key => !IsThrottled(key)))
            {
                _time.Advance(turn);
                _shares.Charge(Make.Client(key), turn);
                used += turn;
            }
        }

        Assert.InRange(used.TotalSeconds / 60, 0.42, 0.55);
    }

    [Fact]
    public void A_throttled_client_is_reported_until_it_has_been_free_for_a_while()
    {
        Call(times: 50);
        _shares.Charge(Make.Client(2), TimeSpan.FromSeconds(3));
        for (var check = 0; check < 30; check++, Call(times: 50))
            Assert.True(IsThrottled(2));

        Assert.Equal($"{Make.Client(2)}", Assert.Single(_shares.Describe()).Client);
        _time.Advance(TimeSpan.FromSeconds(15));
        Assert.Empty(_shares.Describe());
    }

    [Fact]
    public void Many_new_keys_do_not_end_a_throttling()
    {
        Call(times: 50);
        _shares.Charge(Make.Client(10), 900 * Millisecond);

        for (var key = 100; key < 5000; key++)
            _shares.OnArrived(Make.Client(key));

        Assert.True(_shares.Charge(Make.Client(11), default) > TimeSpan.Zero);
    }

    private bool IsThrottled(int client) => _shares.ThrottledUntil(Make.Client(client)) > Now;

    /// <summary>Has client 1 make calls that take no time, with a pause in milliseconds before each.</summary>
    private void Call(int times, int pause = 1)
    {
        for (var call = 0; call < times; call++)
        {
            _time.Advance(pause * Millisecond);
            _shares.OnArrived(Make.Client(1));
            _shares.OnAnswered(Make.Client(1), Now);
        }
    }
}
