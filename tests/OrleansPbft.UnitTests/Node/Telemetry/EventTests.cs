using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>The events that the console and the dashboard show, by themselves and below a trace.</summary>
[Collection(nameof(ObservedReplica))]
public sealed class EventTests : IDisposable
{
    private const long Second = 1_000_000;

    private readonly ObservedReplica _replica = new();

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Events_are_in_order_of_time_even_if_a_replica_reports_late()
    {
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 100, view: 1);
        EventsOf(1).Add(EventKind.Suspected, new(90), view: 0);
        EventsOf(3).Add(EventKind.BatchFetched, new(300), view: 1);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 200, view: 1, about: 1);

        var listed = _replica.History.NewestEvents(10);
        Assert.Equal([2, 1, 3, 2], listed.Select(static entry => entry.Replica));
        Assert.Equal(listed.Select(static entry => entry.At).Order(), listed.Select(static entry => entry.At));

        // The trace lasts from time 100 to 200. Its last event was reported late and got the time 300, but still
        // belongs to the trace.
        var traced = _replica.History.Find("v1")!.Events;
        Assert.Equal([(2, 0L), (1, 0L), (2, 200L)], traced.Select(static entry => (entry.Replica, entry.AtUs)));
    }

    [Fact]
    public void Retransmissions_to_one_replica_are_one_event_until_they_pause()
    {
        for (var second = 1; second <= 30; second++)
        {
            foreach (var sender in (int[])[0, 2, 3])
                EventsOf(sender).Add(EventKind.Resent, new(second * Second), view: 0, about: 1);
        }

        EventsOf(2).Add(EventKind.Resent, new(30 * Second), view: 0, about: 3);
        EventsOf(2).Add(EventKind.Resent, new(40 * Second), view: 0, about: 1);

        Assert.Equal(
            [
                "replica 0 resent messages to replica 1, which lacked them",
                "replica 2 resent messages to replica 3, which lacked them",
                "replica 2 resent messages to replica 1, which lacked them",
            ],
            _replica.History.NewestEvents(100).Select(static entry => entry.Text)
        );
    }

    [Theory]
    [InlineData(true, "change to view 1, led by replica 1: nothing comes from replica 0")]
    [InlineData(false, "change to view 1, led by replica 1")]
    public void A_change_is_not_called_planned_if_the_view_was_given_up_for_another_reason(bool isSilent, string title)
    {
        var cause = isSilent ? SuspicionCause.PrimarySilent : SuspicionCause.None;

        _replica.ReportEvent(ProtocolEventKind.Suspected, at: 10, amount: (long)SuspicionCause.TermEnded);
        _replica.ReportEvent(ProtocolEventKind.ViewGivenUp, at: 20, amount: (long)cause);
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 30, view: 1);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 40, view: 1, about: 1);

        Assert.Equal(title, _replica.History.Find("v1")!.Title);
        Assert.Equal("ViewEntered", _replica.History.NewestEvents(1)[0].Kind);
    }

    [Fact]
    public void A_change_names_the_primary_that_was_caught_even_if_most_replicas_saw_it_resign()
    {
        var timelines = Array.ConvertAll(
            [
                SuspicionCause.PrimaryResigned,
                SuspicionCause.PrimaryResigned,
                SuspicionCause.None,
                SuspicionCause.Equivocation,
            ],
            static cause => new ViewTimeline(4) { Suspicion = (5, cause, 10), StartedAt = 20 }
        );

        var diagram = ViewChangeDiagram.Draw(new(new(4), ReplicaSet.FirstN(4), 30, []), new(7), timelines);

        Assert.Equal(
            "change to view 7, led by replica 3: replica 1 was caught equivocating",
            diagram.ToSummary().Title
        );
    }

    private ReplicaEvents EventsOf(int replica) => _replica.History.EventsOf(new(replica))!;
}
