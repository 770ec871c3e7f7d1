using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Storage;

namespace OrleansPbft.Tests.Reference;

/// <summary>The instruments of the meter <c>OrleansPbft</c>.</summary>
internal static partial class Instruments
{
    /// <summary>
    /// The name of each counter in Prometheus, and its labels. Those of grain methods begin with a method's first call.
    /// </summary>
    public static IEnumerable<(string Name, string[] Labels)> CountersFromZero =>
        from instrument in All()
        let name = instrument.Name.Replace('.', '_')
        let kind = KindOf(instrument)
        where kind is "counter" or "up-down counter" && !name.StartsWith("pbft_method_", StringComparison.Ordinal)
        select (
            name + (instrument.Unit == "By" ? "_bytes" : "") + (kind == "counter" ? "_total" : ""),
            LabelsOf(instrument)
        );

    /// <summary>The attributes that an instrument's description names, as Prometheus spells them.</summary>
    public static string[] LabelsOf(Instrument instrument) =>
        [.. AttributeName().Matches(instrument.Description!).Select(static name => name.Value.Replace('.', '_'))];

    public static string KindOf(Instrument instrument) =>
        instrument.GetType().Name switch
        {
            "Counter`1" or "ObservableCounter`1" => "counter",
            "UpDownCounter`1" => "up-down counter",
            "Histogram`1" => "histogram",
            "ObservableGauge`1" => "gauge",
            var other => other,
        };

    /// <summary>All instruments, each once, as a silo of a federation makes them.</summary>
    public static List<Instrument> All()
    {
        // The silos of other tests publish their instruments to this listener too.
        var found = new ConcurrentDictionary<string, Instrument>(StringComparer.Ordinal);
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, _) =>
            {
                if (instrument is { Meter.Name: PbftTelemetry.Name, Name: not TaggedCounter.Trigger })
                    found.TryAdd(instrument.Name, instrument);
            },
        };
        using var provider = new ServiceCollection().AddMetrics().BuildServiceProvider();
        var factory = provider.GetRequiredService<IMeterFactory>();
        using var replicas = new ReplicaMetrics();
        replicas.Observe(static () => []);
        replicas.ObserveHealth(static () => []);
        new ReplicaLinkMetrics(factory.Create(PbftTelemetry.Name)).Observe(static () => []);
        _ = new ClientPortMetrics(factory.Create(PbftTelemetry.Name));
        _ = MethodMetrics.CreateProfiler(factory, TimeProvider.System);
        Admin.CircleMetrics.Observe(factory.Create(PbftTelemetry.Name), static () => null);
        ClientMetrics.Publish();
        _ = CryptographyMetrics.Begin();
        _ = JournalMetrics.Begin();
        listener.Start();
        return [.. found.Values];
    }

    [GeneratedRegex(@"\bpbft(\.[a-z_]+)+")]
    public static partial Regex AttributeName();
}
