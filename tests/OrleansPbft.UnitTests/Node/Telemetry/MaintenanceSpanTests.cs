using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>
/// The spans of a replica's rare events, such as view changes, event by event (docs/reference/telemetry.md).
/// </summary>
[Collection(nameof(ObservedReplica))]
public sealed class MaintenanceSpanTests : IDisposable
{
    private static readonly ActivityTraceId Waiting = ActivityTraceId.CreateRandom();

    private readonly ObservedReplica _replica = new(keepsHistory: false);

    public MaintenanceSpanTests()
    {
        var request = new Request(new(new(7), new(1), 1), [], default);
        _replica.Observer.OnStepping(new(Input.Of(request), ObservedReplica.NewTraceParent(Waiting), new(1), -1));
    }

    private static ClusterId Cluster => ObservedReplica.Cluster;

    private Activity Span => _replica.Span;

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void A_state_transfer_is_a_span_from_its_first_target_to_its_end()
    {
        _replica.ReportEvent(ProtocolEventKind.TransferStarted, at: 100, sequence: 8);
        _replica.ReportEvent(ProtocolEventKind.DonorDropped, at: 200, about: 3);
        _replica.ReportEvent(ProtocolEventKind.TransferStarted, at: 300, sequence: 16);
        _replica.ReportEvent(ProtocolEventKind.TransferCompleted, at: 400, sequence: 16, amount: 5000);

        Assert.Equal(
            ("state-transfer", 300, default),
            (Span.OperationName, (int)Span.Duration.TotalMicroseconds, Span.ParentSpanId)
        );
        Assert.Equal(
            (2, 16L, 5000L, "Behind"),
            (Tag("pbft.replica"), Tag("pbft.sequence"), Tag("pbft.bytes"), Tag("pbft.cause"))
        );
        Assert.Equal(["donor-dropped", "target-moved"], Span.Events.Select(static happened => happened.Name));
        Assert.Equal(Waiting, Assert.Single(Span.Links).Context.TraceId);
        Assert.Equal(ActivityStatusCode.Unset, Span.Status);
    }

    [Fact]
    public void A_transfer_that_repairs_a_wrong_state_is_an_error()
    {
        _replica.ReportEvent(ProtocolEventKind.StateDiverged, at: 90, sequence: 8);
        _replica.ReportEvent(ProtocolEventKind.TransferStarted, at: 100, sequence: 8);
        _replica.ReportEvent(ProtocolEventKind.TransferCompleted, at: 200, sequence: 8);

        Assert.Equal(
            (ActivityStatusCode.Error, "StateDiverged", "Diverged"),
            (Span.Status, Tag("error.type"), Tag("pbft.cause"))
        );
    }

    /// <summary>
    /// A view that did not begin is an error span with its own number. The next view change is another trace.
    /// </summary>
    [Fact]
    public void A_view_change_that_is_given_up_is_an_error_and_the_next_is_another_span()
    {
        _replica.ReportEvent(ProtocolEventKind.Suspected, at: 50, view: 0, amount: (long)SuspicionCause.Equivocation);
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 100, view: 1);
        _replica.ReportEvent(
            ProtocolEventKind.Suspected,
            at: 150,
            view: 1,
            amount: (long)SuspicionCause.NewViewOverdue
        );
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 200, view: 2);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 300, view: 2, about: 2);
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 400, view: 3);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 500, view: 3, about: 3);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 600, view: 7, about: 3);

        Assert.Equal(
            [
                (1L, "Equivocation", "NoNewView"),
                (2L, "NewViewOverdue", null),
                (3L, "Joined", null),
                (7L, "Shown", null),
            ],
            _replica.Spans.Select(static span =>
                (
                    (long)span.GetTagItem("pbft.view")!,
                    (string?)span.GetTagItem("pbft.cause"),
                    (string?)span.GetTagItem("error.type")
                )
            )
        );
        Assert.All(_replica.Spans, static span =>
            Assert.Equal(TraceIds.Of(Cluster, "view-change", (long)span.GetTagItem("pbft.view")!), span.TraceId)
        );
        Assert.Equal([100, 100, 100, 0], _replica.Spans.Select(static span => (int)span.Duration.TotalMicroseconds));
    }

    /// <summary>
    /// A suspicion may expire, and the replica may suspect the view again. The other replicas may already be beyond the
    /// next view.
    /// </summary>
    [Fact]
    public void A_view_change_span_names_the_last_suspicion_of_the_old_view()
    {
        _replica.ReportEvent(ProtocolEventKind.Suspected, at: 50, view: 4, amount: (long)SuspicionCause.NoProgress);
        _replica.ReportEvent(ProtocolEventKind.Suspected, at: 80, view: 4, amount: (long)SuspicionCause.Equivocation);
        _replica.ReportEvent(ProtocolEventKind.ViewChangeStarted, at: 100, view: 6);
        _replica.ReportEvent(ProtocolEventKind.ViewEntered, at: 300, view: 6, about: 2);

        Assert.Equal(
            (6L, "Equivocation", 200),
            (Tag("pbft.view"), Tag("pbft.cause"), (int)Span.Duration.TotalMicroseconds)
        );
        var suspected = Assert.Single(Span.Events);
        Assert.Equal(("suspected", 4L), (suspected.Name, suspected.Tags.Single().Value));
    }

    [Fact]
    public void A_checkpoint_that_is_not_sampled_has_no_span()
    {
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 100, sequence: 8);
        _replica.ReportEvent(ProtocolEventKind.CheckpointStable, at: 200, sequence: 8);
        Assert.Empty(_replica.Spans);

        TraceSampling.Ratio = 1;
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 300, sequence: 15);
        // Stable before this replica executed it.
        _replica.ReportEvent(ProtocolEventKind.CheckpointStable, at: 350, sequence: 24);
        _replica.ReportEvent(ProtocolEventKind.Executed, at: 400, sequence: 16);
        _replica.ReportEvent(ProtocolEventKind.CheckpointStable, at: 500, sequence: 16);

        Assert.Equal(
            ("checkpoint", 16L, 100),
            (Span.OperationName, Tag("pbft.sequence"), (int)Span.Duration.TotalMicroseconds)
        );
    }

    [Fact]
    public void A_replica_that_recovers_from_its_journal_has_a_recovery_span()
    {
        new MaintenanceSpans(_replica.Timelines, Cluster, _replica.Metrics, static _ => { }).OnRecovered(
            new(100),
            new(250),
            new(17),
            new(16)
        );

        Assert.Equal(
            ("recovery", 17L, 16L, 150),
            (Span.OperationName, Tag("pbft.sequence"), Tag("pbft.checkpoint"), (int)Span.Duration.TotalMicroseconds)
        );
    }

    /// <summary>All replicas compute the same id for a common trace, and different ids for different traces.</summary>
    [Fact]
    public void The_id_of_a_common_trace_follows_from_the_cluster_the_kind_and_the_number()
    {
        Assert.Equal(TraceIds.Of(Cluster, "view-change", 1), TraceIds.Of(new(0xCAFE), "view-change", 1));
        Assert.Equal(
            4,
            new[]
            {
                TraceIds.Of(Cluster, "view-change", 1),
                TraceIds.Of(Cluster, "view-change", 2),
                TraceIds.Of(Cluster, "checkpoint", 1),
                TraceIds.Of(new(0xCAFF), "view-change", 1),
            }
                .Distinct()
                .Count()
        );
    }

    private object? Tag(string name) => Span.GetTagItem(name);
}
