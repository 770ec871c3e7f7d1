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

    public long this[string key] => SumOf(CollectorOf(key).GetMeasurementSnapshot(), key);

    /// <summary>Waits until the counter has at least this sum.</summary>
    public async Task Reach(string key, long sum)
    {
        using var limit = new CancellationTokenSource(SafetyNet.Limit);
        var collector = CollectorOf(key);
        var measurements = collector.GetMeasurementSnapshot();
        while (SumOf(measurements, key) < sum)
        {
            await collector.WaitForMeasurementsAsync(measurements.Count + 1, limit.Token);
            await Task.Yield(); // leaves the thread that recorded the measurement, so as not to block it
            measurements = collector.GetMeasurementSnapshot();
        }
    }

    public void Dispose()
    {
        foreach (var collector in _collectors.Values)
            collector.Dispose();
    }

    private static long SumOf(IEnumerable<CollectedMeasurement<long>> measurements, string key)
    {
        var tags = key.Split('/')[1..];
        return measurements
            .Where(measurement => measurement.Tags.Values.Select(static value => $"{value}").SequenceEqual(tags))
            .Sum(static measurement => measurement.Value);
    }

    private MetricCollector<long> CollectorOf(string key) => _collectors[key.Split('/')[0]];
}
