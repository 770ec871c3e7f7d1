using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// The limiter has a fixed number of places, one for each connection, which the connections' owners share. The least
/// useful connection makes room for a new connection.
/// </summary>
public sealed class ConnectionLimiterTests
{
    private const int Max = 8;

    private readonly ManualTime _time = new();
    private readonly List<string> _gone = [];
    private readonly Dictionary<string, int> _named = [];
    private readonly ConnectionLimiter _places;

    public ConnectionLimiterTests() => _places = new(Max, maxBytes: 8000, _time);

    [Fact]
    public void The_owner_with_the_most_connections_is_evicted_first()
    {
        Take("greedy", 7);
        Take("modest", 1);

        Take("another", 1);
        Take("greedy", 2);

        Assert.Equal(["greedy0", "greedy1", "greedy2"], _gone);
    }

    [Fact]
    public void An_owner_loses_its_least_recently_used_connection_first()
    {
        var places = Take("one", Max);
        places[0].Use(isProven: false);

        Take("other", 1);

        Assert.Equal(["one1"], _gone);
    }

    /// <summary>
    /// A working client never loses its place to a stranger. A new client does not displace another client that needs
    /// its place as much.
    /// </summary>
    [Fact]
    public void A_stranger_cannot_displace_a_busy_client_with_a_proven_key()
    {
        Take("office", 4, isProven: true);
        Take("client", 4, isProven: true);

        Assert.Empty(Take("stranger", 1));
        Assert.Equal(["stranger"], _gone);
        Take("new client", 1, isProven: true);
        Assert.Equal(["stranger", "office0"], _gone);

        _time.Advance(ConnectionLimiter.BusyTime);
        Take("stranger", 1);
        Assert.Equal(["stranger", "office0", "client0"], _gone);
    }

    [Fact]
    public void Strangers_displace_one_another_before_anybody_else()
    {
        Take("client", 1, isProven: true);
        for (var i = 1; i < Max; i++)
            Take($"stranger {i} ", 1);
        _time.Advance(ConnectionLimiter.BusyTime);

        Take("stranger 8 ", 1);

        Assert.Equal(["stranger 1 0"], _gone);
    }

    /// <summary>
    /// The memory is bounded for any number of connections. The owner that holds most of it loses a connection.
    /// </summary>
    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 8)]
    public void The_owner_that_holds_most_of_the_memory_loses_a_connection(bool isProven, int times)
    {
        var modest = Take("modest", 1, isProven)[0];
        var greedy = Take("greedy", 4, isProven);
        modest.Hold(300 * times);
        foreach (var place in greedy)
            place.Hold(170 * times);
        Assert.Empty(_gone);

        greedy[2].Hold(200 * times);
        Assert.Equal(["greedy2"], _gone);

        modest.Hold(490 * times);
        modest.Hold(491 * times);
        Assert.Equal(["greedy2", "greedy0"], _gone);
    }

    /// <summary>Large messages of clients find room, however many unfinished messages strangers send.</summary>
    [Fact]
    public void Strangers_have_an_eighth_of_the_memory()
    {
        var client = Take("client", 1, isProven: true)[0];
        client.Hold(6000);
        Take("stranger", 1)[0].Hold(1000);
        Assert.Empty(_gone);

        Take("another", 1)[0].Hold(1);

        Assert.Equal(["stranger0"], _gone);
    }

    [Fact]
    public void A_released_connection_frees_its_place()
    {
        foreach (var place in Take("one", Max, isProven: true))
        {
            place.Hold(1000);
            place.Dispose();
            place.Hold(1000); // ignored after Dispose
        }

        foreach (var place in Take("other", Max, isProven: true))
            place.Hold(1000);

        Assert.Empty(_gone);
    }

    private List<ConnectionLimiter.Place> Take(string owner, int count, bool isProven = false)
    {
        var taken = new List<ConnectionLimiter.Place>();
        for (var i = 0; i < count; i++)
        {
            var name = $"{owner}{_named.GetValueOrDefault(owner)}";
            if (_places.TryTake(owner, isProven, _ => _gone.Add(name), out var place))
            {
                taken.Add(place);
                _named[owner] = _named.GetValueOrDefault(owner) + 1;
            }
            else
            {
                _gone.Add(owner);
            }

            _time.Advance(TimeSpan.FromMilliseconds(1));
        }

        return taken;
    }
}
