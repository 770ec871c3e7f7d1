using System.Collections.Immutable;
using System.Diagnostics;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>
/// The cost of observing when nothing is recorded, and the spans of phases that ended before their effects are
/// performed.
/// </summary>
[Collection(nameof(ObservedReplica))]
public sealed class ReplicaObserverTests : IDisposable
{
    private static readonly Batch Batch = new(
        new(1),
        ImmutableArray.Create(new Request(new(new(7), new(1), 1), [], default)),
        default,
        default
    );

    private readonly ObservedReplica _replica = new();

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Deferred_requests_are_counted()
    {
        using var deferred = new MetricCollector<long>(_replica.Metrics.Meter, "pbft.requests.deferred");

        _replica.ReportEvent(ProtocolEventKind.Deferred, at: 1, amount: 5);

        Assert.Equal(5, deferred.GetMeasurementSnapshot().EvaluateAsCounter());
    }

    /// <summary>
    /// A busy cluster changes its primary every few seconds. Other replicas may announce the end of the term before
    /// this replica notices it.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_planned_rotation_is_one_quiet_event(bool suspectsFirst)
    {
        if (suspectsFirst)
            _replica.ReportEvent(ProtocolEventKind.Suspected, at: 10, amount: (long)SuspicionCause.TermEnded);
        _replica.ReportEvent(ProtocolEventKind.ViewGivenUp, at: 20, amount: (long)SuspicionCause.TermEnded);
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 30, view: 1);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 40, view: 1, about: 1);

        var rotated = Assert.Single(_replica.History.NewestEvents(10));
        Assert.Equal(("Rotated", EventDocument.Info), (rotated.Kind, rotated.Severity));
        Assert.Equal([LogLevel.Debug], _replica.Logged);
        Assert.Equal("TermEnded", _replica.Span.GetTagItem("pbft.cause"));
    }

    [Fact]
    public void A_rotation_to_a_dead_replica_is_reported_like_any_failure()
    {
        _replica.ReportEvent(ProtocolEventKind.ViewGivenUp, at: 20, amount: (long)SuspicionCause.TermEnded);
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 30, view: 1);

        _replica.ReportEvent(
            ProtocolEventKind.Suspected,
            at: 40,
            view: 1,
            about: 1,
            amount: (long)SuspicionCause.NewViewOverdue
        );
        _replica.ReportEvent(
            ProtocolEventKind.ViewGivenUp,
            at: 50,
            view: 1,
            amount: (long)SuspicionCause.NewViewOverdue
        );
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 60, view: 2);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 70, view: 2, about: 2);

        Assert.Equal(
            ["Suspected", "ViewGivenUp", "ViewChangeStarted", "ViewEntered"],
            _replica.History.NewestEvents(10).Select(static entry => entry.Kind)
        );
        Assert.Contains(LogLevel.Warning, _replica.Logged);
    }

    /// <summary>
    /// There is a listener, but this request is not sampled. Nothing is allocated for it, from its arrival to its
    /// execution.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_request_that_is_not_sampled_allocates_nothing(bool keepsHistory)
    {
        using var replica = new ObservedReplica(keepsHistory);
        var observer = replica.Observer;
        var proposals = Enumerable
            .Range(1, 1001)
            .Select(static n => new PrePrepare(new(0), new(n), Batch, new(0)))
            .ToArray();
        Run(proposals[0]);

        var before = GC.GetAllocatedBytesForCurrentThread();
        foreach (var proposal in proposals.AsSpan(1))
            Run(proposal);

        Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);
        Assert.Empty(replica.Spans);

        void Run(PrePrepare proposal)
        {
            var n = proposal.Sequence.Value;
            var request = new Arrival(Input.Of(Batch.Requests[0]), default, new(n), -1);
            observer.OnStepping(request);
            observer.OnPerforming(new(n), Effect.Order(Batch.Requests[0]));
            Assert.True(observer.OnPerforming(new(n), Effect.Broadcast(proposal)) == default);
            observer.OnStepping(new(Input.Of(proposal), default, new(n)));
            observer.OnReported(Event(ProtocolEventKind.PrePrepared, n), new(n));
            observer.OnReported(Event(ProtocolEventKind.Prepared, n), new(n));
            observer.OnStepping(
                new(Input.Of(new Vote(VotePhase.Commit, new(0), new(n), default, new(1))), default, new(n), 1)
            );
            observer.OnExecuted(new(n - 1), new(n), new(n), new(n));
            observer.OnReported(Event(ProtocolEventKind.Committed, n), new(n));
            observer.OnReported(Event(ProtocolEventKind.Executed, n), new(n));
            observer.OnPerformed();
            observer.OnReplied(new(n), [], ReplyFate.Sent);
        }
    }

    /// <summary>
    /// One iteration prepares, commits and executes, and performs all effects later. Each phase ends before the next
    /// begins, and executing has its real duration. The diagram has the times of the spans.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_execute_span_has_the_real_duration_of_the_execution(bool keepsHistory)
    {
        using var replica = new ObservedReplica(keepsHistory);
        replica.Propose(
            new(new(0), new(5), Batch, new(0)),
            ObservedReplica.NewTraceParent(ActivityTraceId.CreateRandom()),
            at: 100
        );
        replica.ReportEvent(ProtocolEventKind.PrePrepared, at: 150, sequence: 5);

        replica.Observer.OnExecuted(new(4), new(5), new(200), new(260));
        replica.ReportEvent(ProtocolEventKind.Prepared, at: 900, sequence: 5);
        replica.ReportEvent(ProtocolEventKind.Committed, at: 900, sequence: 5);
        replica.ReportEvent(ProtocolEventKind.Executed, at: 900, sequence: 5);

        Assert.Equal(
            [("pre-prepare", 50), ("prepare", 50), ("commit", 0), ("execute", 60)],
            replica.Spans.Select(static span => (span.OperationName, (int)span.Duration.TotalMicroseconds))
        );
        Assert.Equal(new Instant(200).ToDateTimeOffset().UtcDateTime, replica.Spans[^1].StartTimeUtc);
        var slot = replica.Timelines.CopySlot(5)!;
        Assert.Equal(
            (150L, 200L, 200L, 260L),
            (slot.PrePreparedAt, slot.PreparedAt, slot.CommittedAt, slot.ExecutedAt)
        );
    }

    /// <summary>The request's time-out is 2 s. A paused process reads the proposal late, and a cut link delays the votes.</summary>
    [Theory]
    [InlineData(100, 1_900_000, "pre-prepare commit execute")]
    [InlineData(100, 9_000_000, "pre-prepare")]
    [InlineData(9_000_000, 9_000_100, "")]
    public void A_replica_that_catches_up_adds_no_spans_to_an_old_trace(long proposedAt, long committedAt, string spans)
    {
        var trace = ObservedReplica.NewTraceParent(ActivityTraceId.CreateRandom());
        _replica.Propose(new(new(0), new(5), Batch, new(0)), trace, proposedAt);

        _replica.ReportEvent(ProtocolEventKind.PrePrepared, proposedAt + 50, sequence: 5);
        _replica.ReportEvent(ProtocolEventKind.Committed, committedAt, sequence: 5);
        _replica.ReportEvent(ProtocolEventKind.Executed, committedAt, sequence: 5);

        Assert.Equal(spans, string.Join(' ', _replica.Spans.Select(static span => span.OperationName)));
    }

    [Theory]
    [InlineData(100, true)]
    [InlineData(9_000_000, false)]
    public void A_replica_that_catches_up_has_its_own_trace_of_a_checkpoint(long executedAt, bool isShared)
    {
        TraceSampling.Ratio = 1;

        _replica.ReportEvent(ProtocolEventKind.Executed, executedAt, sequence: 8, batch: Batch);
        _replica.ReportEvent(ProtocolEventKind.CheckpointStable, executedAt + 50, sequence: 8);

        Assert.Equal(isShared, _replica.Span.TraceId == TraceIds.Of(ObservedReplica.Cluster, "checkpoint", 8));
    }

    [Fact]
    public void A_later_suspect_is_not_recorded_as_sent_again()
    {
        using var replica = new ObservedReplica();

        replica.Timelines.OnSent(Effect.Broadcast(new Suspect(View.Initial, ObservedReplica.Id)), new(1000));
        replica.Timelines.OnSent(
            Effect.Broadcast(new Suspect(View.Initial, ObservedReplica.Id) { IsFinal = true }),
            new(2000)
        );

        Assert.Equal(new() { At = 1000 }, replica.Timelines.CopyView(1)!.Suspects.Own);
    }

    /// <summary>Otherwise a diagram would show every message to the replica as missing.</summary>
    [Fact]
    public void A_restarted_replica_has_no_record_of_what_it_executes_again()
    {
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 10, sequence: 2);
        _replica.ReportEvent(ProtocolEventKind.Committed, at: 20, sequence: 3);
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 30, sequence: 3);

        Assert.Null(_replica.Timelines.CopySlot(2));
        Assert.Equal(30, _replica.Timelines.CopySlot(3)!.ExecutedAt);
    }

    [Fact]
    public void A_view_change_does_not_bring_back_a_request_from_before_a_restart()
    {
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 10, sequence: 1);
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 10, sequence: 2);

        _replica.Propose(
            new(new(1), new(1), Batch, new(1)),
            ObservedReplica.NewTraceParent(ActivityTraceId.CreateRandom()),
            at: 90
        );
        foreach (var sequence in (long[])[1, 2, 3])
        {
            _replica.ReportEvent(ProtocolEventKind.PrePrepared, at: 100, sequence, view: 1);
            _replica.ReportEvent(ProtocolEventKind.Prepared, at: 110, sequence, view: 1);
        }

        Assert.Equal(["n3"], _replica.History.List(limit: 10).Items.Select(static trace => trace.Id));
        Assert.Null(_replica.History.Find("n1"));
        Assert.Empty(_replica.Spans);
    }

    /// <summary>
    /// If a primary proposes a batch again after a view change, it belongs to its old trace. A different proposal in
    /// its place does not.
    /// </summary>
    [Fact]
    public void Another_proposal_at_the_same_sequence_has_another_trace()
    {
        var (first, second) = (ActivityTraceId.CreateRandom(), ActivityTraceId.CreateRandom());
        _replica.Propose(new(new(0), new(5), Batch, new(0)), ObservedReplica.NewTraceParent(first), at: 100);
        _replica.Propose(new(new(0), new(5), Batch, new(0)), ObservedReplica.NewTraceParent(second), at: 110); // a copy
        _replica.ReportEvent(ProtocolEventKind.PrePrepared, at: 150, sequence: 5);
        _replica.ReportEvent(ProtocolEventKind.PrePrepared, at: 400, sequence: 5, view: 1); // chosen by the NEW-VIEW
        _replica.Propose(new(new(2), new(5), Batch, new(2)), ObservedReplica.NewTraceParent(second), at: 500);
        _replica.ReportEvent(ProtocolEventKind.PrePrepared, at: 600, sequence: 5, view: 2);
        var links = new List<ActivityLink>();
        _replica.Timelines.AddLinksTo(links, maxLinks: 10);

        Assert.Equal(
            [(first, 0L), (first, 1L), (second, 2L)],
            _replica.Spans.Select(static span => (span.TraceId, (long)span.GetTagItem("pbft.view")!))
        );
        Assert.Equal([second], links.Select(static link => link.Context.TraceId));
    }

    /// <summary>
    /// If a batch has several recorded requests, the first has the phases, and the others' traces link to it.
    /// </summary>
    [Fact]
    public void Recorded_requests_of_one_batch_have_linked_traces()
    {
        var waiting = new RequestTraces(PbftTelemetry.SourceOf(ObservedReplica.Id));
        var requests = Enumerable
            .Range(1, 3)
            .Select(static i => new Request(new(new(7), new(1), i), [], default))
            .ToArray();
        var traces = requests.Select(static _ => ActivityTraceId.CreateRandom()).ToArray();
        for (var i = 0; i < 3; i++)
            waiting.OnArrived(requests[i].Id, i == 1 ? default : ObservedReplica.NewTraceParent(traces[i]), new(i));

        var batch = new Batch(new(1), [.. requests], default, default);
        var sent = LeaderSpans.OnProposed(new(new(0), new(1), batch, ObservedReplica.Id), waiting, new(10));

        Assert.Equal([traces[0], traces[2]], _replica.Spans.Select(static span => span.TraceId));
        Assert.Equal(_replica.Spans[0].Context, sent);
        Assert.Empty(_replica.Spans[0].Links);
        Assert.Equal(_replica.Spans[0].SpanId, Assert.Single(_replica.Spans[1].Links).Context.SpanId);
    }

    /// <summary>
    /// The traces that others ask for are limited. Requests that are never ordered make room for new ones.
    /// </summary>
    [Fact]
    public void Traces_requested_by_others_are_limited_per_second_and_in_total()
    {
        var traces = new RequestTraces(PbftTelemetry.SourceOf(new(0)));
        var requests = Enumerable
            .Range(1, 1000)
            .Select(static i => new Request(new(new(7), new(1), i), [], default))
            .ToArray();
        var parent = ObservedReplica.NewTraceParent(ActivityTraceId.CreateRandom());

        foreach (var request in requests.AsSpan(0, 500))
            traces.OnArrived(request.Id, parent, new(1_000_000 + request.Id.Number));
        Assert.Equal(TraceSampling.MaxPerSecond, traces.Count);
        foreach (var request in requests.AsSpan(500))
            traces.OnArrived(request.Id, parent, new(1_000_000 * request.Id.Number));

        Assert.Equal(256, traces.Count);
        Assert.Equal((false, true), (traces.TryGet(requests[0].Id, out _), traces.TryGet(requests[^1].Id, out _)));
        traces.OnExecuted(new(new(1), [.. requests], default, default));
        Assert.Equal(0, traces.Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_the_primary_samples_a_request_and_only_if_nobody_has(bool wasDropped)
    {
        TraceSampling.Ratio = 1;
        var (observer, request) = (_replica.Observer, Batch.Requests[0]);
        var trace = wasDropped ? TraceSampling.NotSampled : default;

        observer.OnStepping(new(Input.Of(request), trace, new(1), IncomingEnvelope.FromClients));

        Assert.Equal(trace, observer.OnPerforming(new(2), Effect.Relay(new(0), request)));
        Assert.Empty(_replica.Spans);
        observer.OnPerforming(new(3), Effect.Order(request));
        observer.OnPerforming(new(4), Effect.Broadcast(new PrePrepare(new(0), new(1), Batch, ObservedReplica.Id)));
        Assert.Equal(wasDropped ? 0 : 1, _replica.Spans.Count);
    }

    [Fact]
    public void Requests_without_a_context_are_limited_too_and_do_not_displace_a_caller_s_trace()
    {
        TraceSampling.Ratio = 1;
        var traces = new RequestTraces(PbftTelemetry.SourceOf(ObservedReplica.Id));

        for (var i = 1; i <= 500; i++)
            traces.OnOrder(new(new(7), new(1), i), new(1));
        traces.OnArrived(
            new(new(8), new(1), 1),
            ObservedReplica.NewTraceParent(ActivityTraceId.CreateRandom()),
            new(1)
        );

        Assert.Equal(TraceSampling.MaxPerSecond + 1, traces.Count);
    }

    private static ProtocolEvent Event(ProtocolEventKind kind, long sequence, long view = 0) =>
        new(kind, new(view), new(sequence), default, default, 1, Batch);
}
