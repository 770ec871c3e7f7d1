using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Which positions a log accepts while it drops events and their markers. By default it holds a few events.</summary>
public sealed class EventLogTests
{
    private readonly OrderedStore _store = new();
    private readonly ServiceState _state;
    private readonly List<(string Key, EventPosition Position)> _published = [];
    private int _capacity = 1500;

    public EventLogTests() => _state = new(_store);

    private EventLog Log => new(_state, "EventGrain", _capacity);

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
    public void A_reader_that_reads_when_notified_never_expires_although_markers_are_limited()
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

    [Fact]
    public void A_busy_and_a_rare_key_are_read_from_any_kept_position_and_the_index_has_only_kept_events()
    {
        _capacity = 40_000;
        var random = new Random(1);
        for (var i = 0; i < 1000; i++)
            Publish(random.Next(8) == 0 ? "rare" : "busy");
        var kept = Log.All.ToList();

        Assert.InRange(kept.Count, 100, 200);
        foreach (var (key, after) in _published.TakeLast(kept.Count))
        {
            foreach (var wanted in new[] { key, null })
            {
                var later = _published
                    .Where(entry => entry.Key == (wanted ?? entry.Key) && entry.Position > after)
                    .ToList();
                Assert.Equal(later, Log.Read(wanted, after).Events.Select(static next => (next.Key, next.Position)));
                Assert.Equal(later is [], Log.IsAtEnd(wanted, after));
            }
        }

        Assert.Equal(kept.Count(static next => next.Number % 16 == 0), _state.Keys(EventLog.IndexPrefix).Count());
    }

    [Fact]
    public void A_full_log_needs_no_scan_and_changes_little_more_than_one_row_for_each_event()
    {
        const int Keys = 200;
        _capacity = 100_000;
        for (var i = 0; i < 3 * Keys; i++)
            Publish($"{i % Keys}");
        Assert.False(Log.Accepts(default));
        var start = _state.Save();
        _store.RowsScanned = 0;

        for (var i = 0; i < Keys; i++)
            Publish($"{i}");

        Assert.Equal(0, _store.RowsScanned);
        Assert.InRange(_state.ChangesSince(start).Length, Keys, Keys * 1.1);
    }

    [Theory]
    [InlineData("plain")]
    [InlineData("++++++++++++")]
    [InlineData("<é\0😀'&`+>")]
    public void An_event_takes_no_more_of_a_page_than_its_bound(string text)
    {
        var position = new EventPosition(new(long.MaxValue), int.MaxValue, int.MaxValue);
        var data = StoredForm.FromJson(ServiceJson.Encode(new Dictionary<string, string> { [$"#0:{text}"] = text }));
        var document = new StoredEvent(position, Time: 1, text, text, new(data), text)
        {
            Publisher = text,
        }.ToDocument();

        Assert.InRange(ServiceJson.Encode(document).Length + ",".Length, 0, document.GetMaxJsonBytes());
    }

    [Fact]
    public void An_imported_log_accepts_events_although_its_first_markers_were_being_deleted()
    {
        for (var i = 0; i < 100; i++)
            Publish($"{i}");
        var imported = new OrderedStore();
        var import = new GrainImport(
            new([], new ServiceCollection().BuildServiceProvider()),
            imported,
            new() { Cluster = new(4) },
            GrainFeatures.CreateChecked()
        );
        foreach (var row in _store.State.Rows)
            import.Write(row);
        import.EndWriting();
        import.EndChecking();
        _store.Restore(imported.State);

        var position = Publish("next");

        Assert.Equal(position, Assert.Single(Log.All).Position);
    }

    [Theory]
    [InlineData(1000)]
    [InlineData(20_000)]
    public void A_page_fits_into_the_largest_result(int maxResultBytes)
    {
        _capacity = 1 << 20;
        for (var i = 0; i < 500; i++)
            Publish("a");

        var page = Log.Read(key: null, after: null, maxResultBytes);

        Assert.True(page.HasMore);
        Assert.InRange(ServiceJson.Encode(page).Length, maxResultBytes / 4, maxResultBytes);
    }

    private EventPosition Publish(string key, HashSet<string>? topics = null)
    {
        var position = new EventPosition(new(_published.Count + 1), 0, 0);
        Log.Append(new(position, default, key, "Emitted", Payload.Null), topics ?? []);
        _published.Add((key, position));
        return position;
    }
}
