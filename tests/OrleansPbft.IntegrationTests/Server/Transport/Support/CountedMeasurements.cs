using System.Diagnostics.Metrics;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// Adds up the counters of one host. A key is an instrument's name, without "pbft.client_port.", and the values of its
/// tags: "connections.closed/Idle".
/// </summary>
internal sealed class CountedMeasurements(IMeterFactory scope) : IDisposable
{
    private const string ClientPort = "pbft.client_port.";

    private static readonly string[] Instruments =
    [
        ClientPort + "connections",
        ClientPort + "connections.closed",
        ClientPort + "connections.delayed",
        ClientPort + "connections.refused",
        ClientPort + "envelopes.rejected",
        ClientPort + "replies.dropped",
        ClientPort + "requests",
        ClientPort + "throttled",
        "pbft.link.connections.closed",
        "pbft.link.connections.refused",
        "pbft.link.envelopes.dropped",
    ];

    private readonly Dictionary<string, MetricCollector<long>> _collectors = Instruments.ToDictionary(
        static name => name.Replace(ClientPort, "", StringComparison.Ordinal),
        name => new MetricCollector<long>(scope, "OrleansPbft", name)
    );

    public long this[string key] =>
        _collectors[key.Split('/')[0]]
            .ReadSum(series =>
                series.Tags.Values.Select(static value => $"{value}").SequenceEqual(key.Split('/')[1..])
            );

    /// <summary>Waits until the counter has at least this sum.</summary>
    public Task Reach(string key, long sum) => Poll.UntilAsync(() => this[key] >= sum, $"{key} reaches {sum}");

    public void Dispose()
    {
        foreach (var collector in _collectors.Values)
            collector.Dispose();
    }
}
