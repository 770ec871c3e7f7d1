using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Which positions a log accepts while it drops events and their markers. It holds a few events.</summary>
public sealed class EventLogTests
{
    private const int Capacity = 1500;

    private readonly ServiceState _state = new(new());
    private readonly List<(string Key, EventPosition Position)> _published = [];

    private EventLog Log => new(_state, "Bell", Capacity);

    [Fact]
    public void The_position_of_a_quiet_key_outlasts_its_event_until_the_next_event_is_dropped()
    {
        var seen = Publish("quiet");
        var unused = Log.LatestOf("silent");
        Flood();
        var next = Publish("quiet");

        Assert.Equal(next, Assert.Single(Log.Read("quiet", seen).Events).Position);
        Assert.False(Log.Read("silent", unused).IsExpired);
        Assert.True(Log.Read(key: null, seen).IsExpired);

        Flood();
        Assert.True(Log.Read("quiet", seen).IsExpired);
        Assert.False(Log.Read("quiet", next).IsExpired);

        void Flood()
        {
            for (var i = 0; i < 100; i++)
                Publish("busy");
        }
    }

    [Fact]
    public void A_reader_that_reads_when_it_is_woken_outlasts_the_markers_whose_number_is_limited()
    {
        var seen = Publish("quiet");
        var position = Log.Read("quiet", Publish("other")).Position;
        var reads = 0;
        for (var i = 0; i < 300; i++)
        {
            HashSet<string> topics = [];
            Publish($"key {i}", topics);
            if (!topics.Overlaps(Log.TopicsOf("quiet")))
                continue;
            var page = Log.Read("quiet", position);
            Assert.False(page.IsExpired);
            position = page.Position;
            reads++;
        }

        Assert.InRange(reads, 10, 20);
        Assert.InRange(_state.Keys(EventLog.MarkerPrefix).Count(), 20, 50);
        Assert.True(Log.Read("quiet", seen).IsExpired);
    }

    [Fact]
    public void Any_position_gives_all_later_events_or_is_refused_and_a_foreign_position_is_always_refused()
    {
        var random = new Random(1);
        var (outlasted, refused) = (0, 0);
        for (var round = 0; round < 20; round++)
        {
            for (var i = 0; i < 9; i++)
                Publish($"{random.Next(40)}");
            foreach (var (own, position) in _published.TakeLast(80).Append(("0", default)))
            {
                var key = random.Next(2) == 0 ? own : $"{random.Next(40)}";
                Assert.True(Log.Read(key, position with { Index = 1 }).IsExpired);
                var page = Log.Read(key, position);
                refused += page.IsExpired ? 1 : 0;
                outlasted += page.IsExpired || Log.Accepts(position) ? 0 : 1;

                var after = page.IsExpired ? page.Position : position;
                var resumed = Log.Read(key, after);
                Assert.False(resumed.IsExpired);
                Assert.Equal(
                    _published.Where(entry => entry.Key == key && entry.Position > after),
                    resumed.Events.Select(static published => (published.Key, published.Position))
                );
            }
        }

        Assert.InRange(Math.Min(outlasted, refused), 50, int.MaxValue);
    }

    private EventPosition Publish(string key, HashSet<string>? topics = null)
    {
        var position = new EventPosition(_published.Count + 1, 0, 0);
        Log.Append(new(position, default, key, "Rung", Payload.Null), topics ?? []);
        _published.Add((key, position));
        return position;
    }
}
