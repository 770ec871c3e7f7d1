using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using OrleansPbft.Node;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// The trace of a request that the primary does not order, and the traces of view changes and other maintenance
/// (docs/reference/telemetry.md).
/// </summary>
[Collection(nameof(TelemetryTests))]
public sealed class MaintenanceTraceTests : IDisposable
{
    private readonly ConcurrentQueue<Activity> _spans = [];
    private readonly ActivityListener _listener;

    public MaintenanceTraceTests()
    {
        _listener = RecordedSpans.Listen(_spans.Enqueue);
    }

    public void Dispose() => _listener.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_order_span_of_a_forwarded_request_is_a_child_of_its_forward_span()
    {
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var session = silo.Connect();
        var client = RecordedContext();
        session.Trace = client;

        session.SendTo(2, session.Signer.SignRequest(session.Session, 1, [new byte[] { 1 }]).Envelope);
        await TestSilo.Eventually(() => Task.FromResult(Named("reply").Length == 4));

        var forward = Assert.Single(Named("forward"));
        Assert.Equal(
            (client.SpanId, 2, 0),
            (forward.ParentSpanId, (int)forward.GetTagItem("pbft.replica")!, (int)forward.GetTagItem("pbft.peer")!)
        );
        Assert.Equal(forward.SpanId, Assert.Single(Named("order")).ParentSpanId);
        Assert.All(_spans, span => Assert.Equal(client.TraceId, span.TraceId));
    }

    /// <summary>
    /// The request's trace continues in the next view. The view change itself is one trace of all replicas that made
    /// it.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_view_change_has_one_trace_at_all_replicas_that_links_to_the_request_it_delayed()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.Protocol = options.Protocol with
            {
                RequestTimeout = TimeSpan.FromSeconds(1),
                SilenceTimeout = TimeSpan.FromHours(1),
                ViewChangeTimeout = options.Protocol.MaxViewChangeTimeout, // so the first view change is the last
            }
        );
        using var suspicions = new MetricCollector<long>(silo.Metrics.Meter, "pbft.suspicions");
        using var viewChanges = new MetricCollector<long>(silo.Metrics.Meter, "pbft.view_changes");
        var session = silo.Connect();
        await session.SubmitAsync([0]);
        await silo.Converge(silo.Cluster.Options.Cluster.All);
        var client = RecordedContext();
        session.Trace = client;
        silo.Peers.Silent = ReplicaSet.Empty.With(new(0));

        await session.SubmitAsync([1]);
        await TestSilo.Eventually(() =>
            Task.FromResult(Others("view-change").Length >= 3 && Others("reply").Length >= 3)
        );

        var changes = Others("view-change");
        Assert.Equal([1, 2, 3], changes.Select(static span => (int)span.GetTagItem("pbft.replica")!).Order());
        Assert.All(changes, span =>
        {
            Assert.Equal((TraceIds.Of(silo.Cluster.Id, "view-change", 1), default), (span.TraceId, span.ParentSpanId));
            Assert.Equal((1L, 1), (span.GetTagItem("pbft.view"), span.GetTagItem("pbft.primary")));
            Assert.Contains(span.Links, link => link.Context.TraceId == client.TraceId);
        });
        Assert.Contains(changes, static span =>
            span.GetTagItem("pbft.cause") is "NoProgress" && span.Events.Single().Name == "suspected"
        );
        var order = Assert.Single(Others("order"));
        Assert.Equal((client.TraceId, 1), (order.TraceId, (int)order.GetTagItem("pbft.replica")!));
        Assert.True(suspicions.GetMeasurementSnapshot().EvaluateAsCounter() >= 2);
        Assert.True(viewChanges.GetMeasurementSnapshot().EvaluateAsCounter() >= 3);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_healed_primary_adds_no_spans_to_the_traces_that_it_has_missed()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
        {
            options.FaultInjection.Enabled = true;
            options.Protocol = options.Protocol with { ViewChangeTimeout = options.Protocol.MaxViewChangeTimeout };
        });
        var (session, client, primary) = (silo.Connect(), RecordedContext(), silo.Grains.GetGrain<IReplicaGrain>(0));
        await primary.SetFault("crash");
        session.Trace = client;
        await session.SubmitAsync([1]);

        await primary.SetFault(null);
        await silo.Converge(silo.Cluster.Options.Cluster.All);

        var own = _spans.Where(static span => span.GetTagItem("pbft.replica") is 0).ToArray();
        var change = Assert.Single(own, static span => span.OperationName == "view-change");
        Assert.DoesNotContain(Others("view-change"), span => span.TraceId == change.TraceId);
        Assert.DoesNotContain(own, span => span.TraceId == client.TraceId);
    }

    [Fact]
    public async Task A_checkpoint_has_one_trace_at_all_replicas()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.Protocol = options.Protocol with { CheckpointInterval = 4, LogWindow = 8 }
        );
        var session = silo.Connect();

        for (byte i = 0; i < 4; i++)
            await session.SubmitAsync([i]);
        await TestSilo.Eventually(() => Task.FromResult(Named("checkpoint").Length == 4));

        var checkpoints = Named("checkpoint");
        Assert.Equal([0, 1, 2, 3], checkpoints.Select(static span => (int)span.GetTagItem("pbft.replica")!).Order());
        Assert.Equal(
            TraceIds.Of(silo.Cluster.Id, "checkpoint", 4),
            Assert.Single(checkpoints.Select(static span => span.TraceId).Distinct())
        );
        Assert.Single(checkpoints.Select(static span => span.GetTagItem("pbft.digest")).Distinct());
    }

    private static ActivityContext RecordedContext() =>
        new(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded);

    private Activity[] Named(string name) => [.. _spans.Where(span => span.OperationName == name)];

    /// <summary>The spans with this name, except those of the silent replica 0.</summary>
    private Activity[] Others(string name) =>
        [.. Named(name).Where(static span => span.GetTagItem("pbft.replica") is not 0)];
}
