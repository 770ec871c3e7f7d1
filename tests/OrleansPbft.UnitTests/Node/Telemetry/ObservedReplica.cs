using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Simulator;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>Listeners belong to the whole process, so these tests run while no others do.</summary>
[CollectionDefinition(nameof(ObservedReplica), DisableParallelization = true)]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1711", Justification = "It is one.")]
public sealed class ObservedReplicaCollection;

/// <summary>
/// The observer of replica 2 of four. The machine does nothing: a test reports the events, and reads the spans.
/// </summary>
internal sealed class ObservedReplica : IDisposable
{
    private readonly FakeLogger _log = new();
    private readonly ActivityListener _listener;
    private readonly double? _ratioBefore = TraceSampling.Ratio;

    public ObservedReplica(bool keepsHistory = true)
    {
        _listener = RecordedSpans.Listen(Spans.Add);
        TraceSampling.Ratio = 0; // records only the spans that are always recorded
        var options = new ProtocolOptions
        {
            Cluster = new(4),
            CheckpointInterval = 8,
            LogWindow = 16,
        };
        History = new ProtocolHistory(options, [Id], ["KeyValueStore"], keepsHistory, TimeProvider.System);
        var machine = new Replica(Id, options, new(options, Cluster, new Counter()));
        Timelines = History.TimelinesOf(Id);
        Observer = new(Id, machine, Cluster, options, History, Metrics, new(TimeProvider.System), _log);
    }

    public static ClusterId Cluster => new(0xCAFE);

    public static ReplicaId Id => new(2);

    public List<Activity> Spans { get; } = [];

    /// <summary>The level of each line in its log.</summary>
    public LogLevel[] Logged => [.. _log.Collector.GetSnapshot().Select(static record => record.Level)];

    public ProtocolHistory History { get; }

    public ReplicaMetrics Metrics { get; } = new();

    public ReplicaTimelines Timelines { get; }

    public ReplicaObserver Observer { get; }

    /// <summary>The only span.</summary>
    public Activity Span => Assert.Single(Spans);

    public static ActivityContext NewTraceParent(ActivityTraceId trace) =>
        new(trace, ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded, isRemote: true);

    public void ReportEvent(
        ProtocolEventKind kind,
        long at,
        long sequence = 0,
        long view = 0,
        int about = 0,
        long amount = 0,
        Batch? batch = null
    ) => Observer.OnReported(new(kind, new(view), new(sequence), default, new(about), amount, batch), new(at));

    /// <summary>Lets a proposal arrive while the replica is in the proposal's view.</summary>
    public void Propose(PrePrepare proposal, ActivityContext trace, long at) =>
        Timelines.OnArrived(
            new Arrival(Input.Of(proposal), trace, new(at), proposal.Sender.Index),
            proposal.View,
            default
        );

    public void Dispose()
    {
        TraceSampling.Ratio = _ratioBefore;
        _listener.Dispose();
        Metrics.Dispose();
    }
}
