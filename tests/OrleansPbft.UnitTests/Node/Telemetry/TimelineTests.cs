using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>The records are bounded, and the newest are kept.</summary>
public sealed class TimelineTests
{
    [Fact]
    public void A_timeline_ring_keeps_the_newest_entries_and_refuses_older_ones()
    {
        var ring = new TimelineRing<CheckpointTimeline>(8, 128, static () => new(4));
        for (var i = 1; i <= 20; i++)
            ring.At(i * 128, reached: i * 128)!.Touch(i);

        Assert.Null(ring.Find(12 * 128));
        Assert.Null(ring.At(12 * 128, reached: 20 * 128));
        Assert.Equal(13, ring.Find(13 * 128)!.BeganAt);
        var found = new List<(long Key, long Began)>();
        ring.CollectTo(found);
        Assert.Equal(Enumerable.Range(13, 8).Select(static i => (i * 128L, (long)i)), found.Order());
    }

    [Fact]
    public void Messages_about_the_far_future_replace_at_most_half_of_the_ring()
    {
        var ring = new TimelineRing<SlotTimeline>(8, 1, static () => new(4));
        for (var n = 1; n <= 8; n++)
            ring.At(n, reached: n)!.PrePreparedAt = n;
        for (var n = 9; n <= 1000; n++)
            ring.At(n, reached: 8);

        Assert.Equal([5, 6, 7, 8], Enumerable.Range(1, 8).Where(n => ring.Find(n) is not null));
        Assert.Null(ring.At(13, reached: 8));
        Assert.Null(ring.At(0, reached: 8));
        Assert.Null(ring.Find(-3));
    }

    [Fact]
    public void A_replicas_own_work_may_be_a_whole_ring_ahead()
    {
        var ring = new TimelineRing<SlotTimeline>(8, 1, static () => new(4));
        for (var n = 1; n <= 8; n++)
            ring.At(n, reached: n);

        Assert.NotNull(ring.At(16, reached: 8, isOwn: true));
        Assert.Null(ring.At(17, reached: 8, isOwn: true));
        Assert.Equal([1, 2, 3, 4, 5, 6, 7], Enumerable.Range(1, 8).Where(n => ring.Find(n) is not null));
    }

    [Fact]
    public void A_copy_does_not_change_with_its_original()
    {
        var ring = new TimelineRing<SlotTimeline>(8, 1, static () => new(4));
        var slot = ring.At(3, reached: 3)!;
        slot.Prepares.Peers[2].OnArrived(7, 0, 9, 2);

        var copy = ring.Copy(3)!;
        slot.Reuse(11);

        Assert.Equal((3L, 7L), (copy.Key, copy.Prepares.Peers[2].At));
        Assert.Null(ring.Copy(3));
    }

    [Fact]
    public void The_first_message_of_a_view_is_kept_and_a_different_message_contradicts_it()
    {
        var message = default(ReceivedMessage);
        message.OnArrived(10, view: 1, content: 7, from: 2);
        message.OnArrived(11, view: 0, content: 8, from: 2);
        message.OnArrived(12, view: 1, content: 7, from: 2);
        Assert.Equal((10L, 7UL, false), (message.At, message.Content, message.Contradicts));

        message.OnArrived(13, view: 1, content: 8, from: 2);
        Assert.Equal((10L, 7UL, true), (message.At, message.Content, message.Contradicts));

        message.OnArrived(14, view: 2, content: 9, from: 2);
        Assert.Equal((14L, 9UL, false), (message.At, message.Content, message.Contradicts));
    }

    [Fact]
    public void Requests_are_remembered_until_newer_requests_evict_them()
    {
        var table = new RequestArrivals(4);
        for (var number = 1; number <= 1000; number++)
        {
            table.OnArrived(Id(number), origin: -1, at: number);
            Assert.Equal(number, table.Find(Id(number)).ArrivedAt);
        }

        Assert.InRange(Enumerable.Range(1, 1000).Count(number => table.Find(Id(number)).ArrivedAt != 0), 1, 4);
    }

    [Fact]
    public void The_first_arrival_of_a_request_on_each_path_is_recorded()
    {
        var table = new RequestArrivals(4);
        table.OnArrived(Id(1), origin: 2, at: 20);
        table.OnArrived(Id(1), origin: 3, at: 30);
        table.OnArrived(Id(1), origin: -1, at: 40);
        table.OnArrived(Id(1), origin: -1, at: 50);
        table.OnRelayed(Id(1), to: 1, at: 45);

        var found = table.Find(Id(1));

        Assert.Equal(
            (20L, 0b1100UL, 40L, 20L, 45L, 1),
            (
                found.ForwardedAt,
                found.ForwardedBy.Bits,
                found.FromClientAt,
                found.ArrivedAt,
                found.RelayedAt,
                found.RelayedTo
            )
        );
    }

    [Fact]
    public void The_log_of_events_keeps_the_newest_and_numbers_all()
    {
        var log = new RecentEvents(4);
        for (var i = 0; i < 10; i++)
            log.Add(new(0, i, 0, EventKind.Suspected, 0, 0, 0, 0));

        Assert.Equal([7, 8, 9, 10], log.After(0, 100).Select(static entry => entry.Id));
        Assert.Equal([9, 10], log.After(8, 100).Select(static entry => entry.Id));
        Assert.Equal([9], log.After(8, 1).Select(static entry => entry.Id));
        Assert.Equal([9, 10], log.Newest(2).Select(static entry => entry.Id));
        Assert.Empty(log.After(10, 100));
        Assert.Empty(log.After(99, 100));
        Assert.Empty(new RecentEvents(4).Newest(3));
    }

    [Fact]
    public void Frequent_events_are_logged_once_a_second_with_their_count()
    {
        var log = new RecentEvents(100);
        var events = new ReplicaEvents(new(2), log);
        for (var at = 1; at <= 2_500_000; at += 1000)
            events.Add(EventKind.RefusedBusy, new(at), view: 0);
        events.Add(EventKind.Suspected, new(2_500_001), view: 0);
        events.Add(EventKind.Suspected, new(2_500_002), view: 0);

        var told = log.Newest(100);
        Assert.Equal(
            [0, 999, 999],
            told.Where(static entry => entry.Kind == EventKind.RefusedBusy).Select(static entry => entry.Suppressed)
        );
        Assert.Equal(
            [2_500_001, 2_500_002],
            told.Where(static entry => entry.Kind == EventKind.Suspected).Select(static entry => entry.At)
        );
        Assert.All(told, static entry => Assert.Equal(2, entry.Replica));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7)]
    [InlineData(8)]
    [InlineData(1000)]
    [InlineData(123_456)]
    [InlineData(60_000_000)]
    [InlineData(7_000_000_000)]
    public void A_percentile_is_accurate_to_one_sixteenth(long took)
    {
        var window = new DurationWindow(4);
        for (var i = 0; i < 100; i++)
            window.Add(5_000_000, took);
        var sum = DurationWindow.MakeSum();
        window.SumTo(sum, 5, 5);

        Assert.Equal(100, sum.TotalCount);
        foreach (var percent in (ReadOnlySpan<double>)[1, 50, 99, 100])
            Assert.InRange(DurationWindow.PercentileOf(sum, percent), took * 15 / 16, (took * 17 / 16) + 1);
    }

    [Fact]
    public void Percentiles_show_rare_slow_cases_and_old_seconds_are_forgotten()
    {
        var window = new DurationWindow(4);
        for (var i = 0; i < 98; i++)
            window.Add(5_000_000, 1_000);
        for (var i = 0; i < 2; i++)
            window.Add(6_000_000, 64_000);
        var sum = DurationWindow.MakeSum();
        window.SumTo(sum, 5, 6);
        Assert.InRange(DurationWindow.PercentileOf(sum, 50), 900, 1_100);
        Assert.InRange(DurationWindow.PercentileOf(sum, 99), 60_000, 70_000);

        window.Add(9_000_000, 5); // replaces second 5
        sum.Reset();
        window.SumTo(sum, 5, 6);
        Assert.Equal(2, sum.TotalCount);
        sum.Reset();
        Assert.Equal(0, DurationWindow.PercentileOf(sum, 50));
    }

    [Fact]
    public void Events_are_described_as_sentences()
    {
        Assert.Equal(
            "replica 2 entered view 3, led by replica 3",
            EventFormatter.Describe(new(9, 0, 2, EventKind.ViewEntered, 3, 0, 3, 0)).Text
        );
        Assert.Equal(
            "suspects view 0: nothing was executed although requests wait",
            EventFormatter.Say(
                new RecordedEvent(9, 0, 2, EventKind.Suspected, 0, 0, 0, (long)SuspicionCause.NoProgress)
            )
        );
        Assert.Equal(
            "deferred 5 of the requests at n 7 to a later batch, because client c1 had caused enough work in this one",
            EventFormatter.Say(new RecordedEvent(9, 0, 2, EventKind.Deferred, 0, 7, 0, 5, Detail: "c1"))
        );
        Assert.Equal(
            "accuses replica 1 of two votes in one phase, at n 7 in view 0 (and 3 more like this since the last report)",
            EventFormatter.Say(
                new RecordedEvent(
                    9,
                    0,
                    2,
                    EventKind.Accused,
                    0,
                    7,
                    1,
                    (long)EvidenceKind.EquivocatingVote,
                    Suppressed: 3
                )
            )
        );
    }

    [Fact]
    public void Every_event_kind_has_a_description_and_the_protocols_name()
    {
        foreach (var kind in Enum.GetValues<EventKind>())
        {
            if (kind == EventKind.None)
                continue;
            Assert.NotEqual(
                "did something",
                EventFormatter.Say(new RecordedEvent(1, 0, 0, kind, 1, 1, 1, 1, Detail: "why"))
            );
            if (kind < EventKind.Accused)
                Assert.Equal(kind.ToString(), ((ProtocolEventKind)kind).ToString());
        }

        foreach (var cause in Enum.GetValues<SuspicionCause>().Where(static cause => cause != SuspicionCause.None))
            Assert.NotEqual("for no known reason", EventFormatter.Say(cause));
        foreach (var kind in Enum.GetValues<EvidenceKind>())
            Assert.NotEqual("what no correct replica does", EventFormatter.Say(kind));
    }

    private static RequestId Id(long number) => new(new(5), new(1), number);
}
