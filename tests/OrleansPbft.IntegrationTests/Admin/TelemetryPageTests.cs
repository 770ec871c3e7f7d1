using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Admin.Tests;

/// <summary>Checks what docs/reference/telemetry.md, the alerts and the Grafana dashboard say about spans and metrics.</summary>
public sealed partial class TelemetryPageTests
{
    // Labels that no table lists. They come from histogram buckets, from Prometheus and from the resource.
    private static readonly string[] OtherLabels =
    [
        "le",
        "instance",
        "job",
        "pbft_cluster",
        "pbft_member",
        "pbft_replica",
    ];

    private static readonly string[] Page = File.ReadAllLines(
        Path.Combine(Repository.Root, "docs/reference/telemetry.md")
    );
    private static readonly string Alerts = Read("deploy/prometheus/alerts.yml");

    [Fact]
    public void The_page_lists_exactly_the_instruments_that_exist()
    {
        var told = Rows("metric")
            .Select(static cells => (Name: Code(cells[0]), Kind: cells[1], Unit: cells[2], What: cells[4]))
            .ToArray();

        var real = Instruments()
            .Select(static instrument =>
                (instrument.Name, KindOf(instrument), instrument.Unit!, instrument.Description!)
            )
            .ToArray();

        Assert.Equal(real.Order(), told.Order());
        Assert.True(told.Length > 40);
    }

    /// <summary>
    /// The name of each counter in Prometheus, and its labels. Those of grain methods begin with a method's first call.
    /// </summary>
    internal static IEnumerable<(string Name, string[] Labels)> CountersFromZero =>
        from cells in Rows("metric")
        let name = Code(cells[0]).Replace('.', '_')
        where cells[1] is "counter" or "up-down counter" && !name.StartsWith("pbft_method_", StringComparison.Ordinal)
        select (
            name + (cells[2] == "By" ? "_bytes" : "") + (cells[1] == "counter" ? "_total" : ""),
            Array.ConvertAll(Captures(CodeSpan(), cells[3]), static label => label.Replace('.', '_'))
        );

    [Fact]
    public void The_page_lists_exactly_the_spans_that_exist()
    {
        // The first row is the root, which is shown under the name of its operation. The other rows begin with a grain.
        string[] told =
        [
            SpanNames.Client,
            SpanNames.Read,
            .. Rows("span").Skip(1).Select(static cells => Code(cells[0]).Split(' ')[1]),
        ];

        var real = typeof(SpanNames).GetFields().Select(static field => (string)field.GetRawConstantValue()!);

        Assert.Equal(real.Order(StringComparer.Ordinal), told.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void All_attributes_of_spans_and_metrics_are_explained()
    {
        var page = string.Join('\n', Page);
        var names = typeof(PbftTelemetry)
            .GetFields()
            .Where(static field => field.IsLiteral)
            .Select(static field => (string)field.GetRawConstantValue()!)
            .Where(static name => name.Contains('.', StringComparison.Ordinal));

        Assert.All(names, name => Assert.Contains($"`{name}`", page, StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_dashboard_and_the_alerts_query_only_what_the_exporter_serves()
    {
        var served = await ScrapeAllAsync();
        string[] labels =
        [
            .. Rows("metric")
                .SelectMany(static cells => Captures(CodeSpan(), cells[3]))
                .Select(static label => label.Replace('.', '_')),
            .. OtherLabels,
        ];
        var dashboard = Read("deploy/grafana/orleanspbft.json").Replace("\\\"", "\"", StringComparison.Ordinal);

        foreach (var file in (string[])[Alerts, dashboard])
        {
            var metrics = Captures(MetricName(), LabelLists().Replace(file, ""));
            Assert.All(metrics, metric => Assert.Contains(metric, served));
            Assert.True(metrics.Length > 15);
            var used = LabelLists().Matches(file).SelectMany(static list => Captures(LabelName(), list.Value));
            Assert.All(used, label => Assert.Contains(label, labels));
            Assert.All(Captures(LabelValues(), file).SelectMany(static values => values.Split('|')), static value =>
                Assert.Matches($@"\b{value}\b", string.Join('\n', Page))
            );
        }
    }

    [Fact]
    public void Every_alert_has_a_summary_a_remedy_a_test_and_a_row_in_the_reference()
    {
        var rules = Alerts.Split("- alert: ")[1..];
        var reference = Read("docs/reference/diagnosis.md");
        var tests = Read("deploy/prometheus/alerts.test.yml");

        Assert.Equal(rules.Length, reference.Split("| `Pbft").Length - 1);
        foreach (var rule in rules)
        {
            var name = rule.Split('\n')[0];
            var severity = Assert.Single(Captures(CompleteRule(), rule));
            Assert.Contains($"| `{name}` | {severity} |", reference, StringComparison.Ordinal);
            Assert.Contains($"alertname=\"{name}\"", tests, StringComparison.Ordinal);
        }
    }

    /// <summary>
    /// The names that the exporter gives all instruments. It leaves out those without a measurement, and no test can
    /// cause every event. So this measures once with a copy of each instrument.
    /// </summary>
    private static async Task<string[]> ScrapeAllAsync()
    {
        using var copies = new Meter(nameof(TelemetryPageTests));
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel().UseUrls("http://127.0.0.1:0");
        builder
            .Services.AddRouting()
            .AddOpenTelemetry()
            .WithMetrics(metrics => MonitoringServer.Export(metrics.AddMeter(copies.Name)));
        await using var server = builder.Build();
        server.MapPrometheusScrapingEndpoint();
        await server.StartAsync(TestContext.Current.CancellationToken);
        foreach (var instrument in Instruments())
        {
            Action<long> measure = KindOf(instrument) switch
            {
                "counter" => copies.CreateCounter<long>(instrument.Name, instrument.Unit).Add,
                "up-down counter" => copies.CreateUpDownCounter<long>(instrument.Name, instrument.Unit).Add,
                "histogram" => copies.CreateHistogram<long>(instrument.Name, instrument.Unit).Record,
                _ => copies.CreateGauge<long>(instrument.Name, instrument.Unit).Record,
            };
            measure(1);
        }

        using var http = new HttpClient();
        var text = await http.GetStringAsync(
            server.Urls.Single() + MonitoringServer.MetricsPath,
            TestContext.Current.CancellationToken
        );
        return [.. text.Split('\n').Select(static line => line.Split('{', ' ')[0])];
    }

    private static string Read(string path) => File.ReadAllText(Path.Combine(Repository.Root, path));

    private static string[] Captures(Regex pattern, string text) =>
        [.. pattern.Matches(text).Select(static match => match.Groups[1].Value)];

    private static string KindOf(Instrument instrument) =>
        instrument.GetType().Name switch
        {
            "Counter`1" or "ObservableCounter`1" => "counter",
            "UpDownCounter`1" => "up-down counter",
            "Histogram`1" => "histogram",
            "ObservableGauge`1" => "gauge",
            var other => other,
        };

    /// <summary>All instruments, each once, as a silo of a federation makes them.</summary>
    private static List<Instrument> Instruments()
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
        ClientMetrics.Publish();
        _ = CryptographyMetrics.Begin();
        _ = JournalMetrics.Begin();
        listener.Start();
        return [.. found.Values];
    }

    /// <summary>The rows of all tables whose first column has this heading.</summary>
    private static IEnumerable<string[]> Rows(string head)
    {
        var isIn = false;
        foreach (var line in Page)
        {
            if (!line.StartsWith('|'))
                isIn = false;
            else if (line.StartsWith($"| {head} |", StringComparison.Ordinal))
                isIn = true;
            else if (isIn && !line.StartsWith("|---", StringComparison.Ordinal))
                yield return [.. Column().Split(line.Trim('|')).Select(static cell => cell.Trim())];
        }
    }

    private static string Code(string cell) => cell.Trim('`');

    [GeneratedRegex(@"(?<!\\)\|")]
    private static partial Regex Column();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex CodeSpan();

    // Selectors, groupings, and the templates of annotations and legends.
    [GeneratedRegex(@"(?<=\w)\{[^}\n]*\}|\b(?:by|ignoring) \([^)]*\)|\{\{.*?\}\}")]
    private static partial Regex LabelLists();

    [GeneratedRegex(@"(?:[{(,] ?|\$labels\.)([a-z_]+)\b")]
    private static partial Regex LabelName();

    [GeneratedRegex(@"\bpbft_[a-z_]+[=!~]+""([^""]+)""")]
    private static partial Regex LabelValues();

    [GeneratedRegex(@"\b(pbft_[a-z_]+)")]
    private static partial Regex MetricName();

    [GeneratedRegex(@"severity: (warning|critical)\s+annotations:\s+summary: .+\s+remedy: .+")]
    private static partial Regex CompleteRule();
}
