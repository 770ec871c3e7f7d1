using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using OrleansPbft.Client;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Listeners belong to the whole process, so these tests run while no others do.</summary>
[CollectionDefinition(nameof(TelemetryTests), DisableParallelization = true)]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1711", Justification = "It is one.")]
public sealed class TelemetryTestCollection;

/// <summary>
/// A sampled request has one trace. Its spans are recorded after the fact, and linked by a trace context that travels
/// outside the signed bytes.
/// </summary>
[Collection(nameof(TelemetryTests))]
public sealed class TelemetryTests
{
    private static readonly string[] Phases = ["pre-prepare", "commit", "execute", "reply"];

    [Fact]
    public async Task A_sampled_request_leaves_one_span_for_each_phase_at_each_replica()
    {
        var client = new ActivityContext(
            ActivityTraceId.CreateRandom(),
            ActivitySpanId.CreateRandom(),
            ActivityTraceFlags.Recorded
        );
        var spans = new ConcurrentQueue<Activity>();
        using var listener = Listen(client.TraceId, spans);
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var session = silo.Connect(retransmitAfter: SafetyNet.Limit);

        session.Trace = client;
        var accepted = await session.SubmitAsync([1], [2]);
        await TestSilo.Eventually(() =>
            Task.FromResult(Phases.All(phase => spans.Count(span => span.OperationName == phase) == 4))
        );

        var order = Assert.Single(spans, static span => span.OperationName == "order");
        Assert.Equal(client.SpanId, order.ParentSpanId);
        Assert.Equal(0, order.GetTagItem("pbft.replica"));
        foreach (var phase in Phases)
        {
            Assert.Equal(
                [0, 1, 2, 3],
                spans
                    .Where(span => span.OperationName == phase)
                    .Select(static span => (int)span.GetTagItem("pbft.replica")!)
                    .Order()
            );
        }

        // A replica that gets a quorum of COMMITs first may skip the prepare phase.
        Assert.InRange(spans.Count(static span => span.OperationName == "prepare"), 3, 4);
        Assert.All(spans.Where(span => span != order), span => Assert.Equal(order.SpanId, span.ParentSpanId));
        Assert.All(spans, span =>
        {
            Assert.Equal(client.TraceId, span.TraceId);
            Assert.Equal(0L, span.GetTagItem("pbft.view"));
            Assert.Equal(accepted.Reply.Sequence.Value, span.GetTagItem("pbft.sequence"));
            Assert.Equal(1, span.GetTagItem("pbft.batch.size"));
            Assert.Equal(order.GetTagItem("pbft.digest"), span.GetTagItem("pbft.digest"));
            Assert.True(span.Duration >= TimeSpan.Zero);
        });
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true, "KeyValueStore.Put > ClientGrain relay")]
    [InlineData(false, "ClientGrain KeyValueStore.Put")]
    public async Task A_trace_begins_with_the_operation_and_names_each_grain_on_the_way(bool isOutside, string start)
    {
        var cancelled = TestContext.Current.CancellationToken;
        await using var silo = await TestSilo.StartWithAsync(static silo =>
            silo.AddPbftLocalCluster(TestSilo.BePatient).AddPbftEndpoints(TestSilo.AnyPort)
        );
        await using var outside = await PbftClient.ConnectAsync(new() { Endpoints = [new(silo.Address)] }, cancelled);
        using var caller = Client.Spans.Adopt(
            new(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded)
        )!;
        var spans = new ConcurrentQueue<Activity>();
        using var listener = Listen(caller.TraceId, spans);

        await (isOutside ? outside : silo.Grains.ClientOfGrain("a")).SubmitAsync(
            [KeyValueOperation.Put("secret", [1])],
            cancelled
        );

        string[] expected =
        [
            $"{start} > LeaderGrain order > LeaderGrain broadcast",
            .. Phases.Select(phase => $"{start} > LeaderGrain order > ReplicaGrain {phase}"),
        ];
        await TestSilo.Eventually(() => Task.FromResult(!expected.Except(spans.Select(PathOf)).Any()));

        string PathOf(Activity span) =>
            spans.FirstOrDefault(other => other.SpanId == span.ParentSpanId) is { } parent
                ? $"{PathOf(parent)} > {span.DisplayName}"
                : span.DisplayName;
    }

    [Fact]
    public async Task A_request_whose_trace_is_not_sampled_leaves_no_span()
    {
        var client = new ActivityContext(
            ActivityTraceId.CreateRandom(),
            ActivitySpanId.CreateRandom(),
            ActivityTraceFlags.None
        );
        var spans = new ConcurrentQueue<Activity>();
        using var listener = Listen(client.TraceId, spans);
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var session = silo.Connect(retransmitAfter: SafetyNet.Limit);

        session.Trace = client;
        await session.SubmitAsync([1]);
        await silo.Converge(silo.Cluster.Options.Cluster.All);

        Assert.Empty(spans);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_sampler_decides_whether_an_untraced_request_begins_a_trace()
    {
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith(PbftTelemetry.Name, StringComparison.Ordinal),
            Sample = static (ref ActivityCreationOptions<ActivityContext> _) =>
                ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = spans.Enqueue,
        };
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var session = silo.Connect(retransmitAfter: SafetyNet.Limit);
        await session.SubmitAsync([0]);
        await silo.Converge(silo.Cluster.Options.Cluster.All);
        ActivitySource.AddActivityListener(listener);

        var accepted = await session.SubmitAsync([1]);
        await TestSilo.Eventually(() =>
            Task.FromResult(spans.Count(static span => span.OperationName == "reply") == 4)
        );

        var order = Assert.Single(spans, static span => span.OperationName == "order");
        Assert.Equal(default, order.ParentSpanId);
        Assert.Equal("LeaderGrain order Register", order.DisplayName);
        Assert.Equal(accepted.Reply.Sequence.Value, order.GetTagItem("pbft.sequence"));
        Assert.All(spans.Where(span => span != order), span => Assert.Equal(order.SpanId, span.ParentSpanId));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Metrics_report_the_progress_and_the_dropped_messages_of_each_replica()
    {
        await using var silo = await TestSilo.StartAsync(replicas: 1);
        var client = silo.Connect();
        using var batches = new MetricCollector<long>(silo.Metrics.Meter, "pbft.batch.size");
        using var phases = new MetricCollector<double>(silo.Metrics.Meter, "pbft.phase.duration");
        using var rejected = new MetricCollector<long>(silo.Metrics.Meter, "pbft.envelopes.rejected");

        await client.SubmitAsync([1]);
        client.SendTo(0, new byte[] { 1, 2, 3 });
        await Poll.UntilAsync(() => OfReplica(rejected).Sum() > 0);

        Assert.Equal(1, Gauge("pbft.last_executed"));
        Assert.Equal(0, Gauge("pbft.view"));
        Assert.Equal(0, Gauge("pbft.pending"));
        Assert.Equal(1, Gauge("pbft.sessions"));
        Assert.Equal(1, Gauge("pbft.replica.state"));
        Assert.Equal(0, Gauge("pbft.queue.depth"));
        Assert.Equal([1], OfReplica(batches));
        Assert.Equal(4, OfReplica(phases).Length);
        Assert.Equal(1, OfReplica(rejected).Sum());

        long Gauge(string name)
        {
            using var gauge = new MetricCollector<long>(silo.Metrics.Meter, name);
            gauge.RecordObservableInstruments();
            var values = OfReplica(gauge);
            Assert.NotEmpty(values);
            return values.Sum();
        }

        static T[] OfReplica<T>(MetricCollector<T> collector)
            where T : struct =>
            [
                .. collector
                    .GetMeasurementSnapshot()
                    .Where(static measurement => measurement.Tags["pbft.replica"] is 0)
                    .Select(static measurement => measurement.Value),
            ];
    }

    private static ActivityListener Listen(ActivityTraceId trace, ConcurrentQueue<Activity> spans)
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith(PbftTelemetry.Name, StringComparison.Ordinal),
            Sample = (ref ActivityCreationOptions<ActivityContext> options) =>
                options.Parent.TraceId == trace && (options.Parent.TraceFlags & ActivityTraceFlags.Recorded) != 0
                    ? ActivitySamplingResult.AllDataAndRecorded
                    : ActivitySamplingResult.None,
            ActivityStopped = span =>
            {
                if (span.TraceId == trace)
                    spans.Enqueue(span);
            },
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }
}
