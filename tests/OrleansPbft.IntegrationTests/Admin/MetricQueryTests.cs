using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Server;
using OrleansPbft.Tests;
using OrleansPbft.Tests.Reference;

namespace OrleansPbft.Admin.Tests;

/// <summary>The alerts and the Grafana dashboard fit the metrics.</summary>
public sealed partial class MetricQueryTests
{
    // Labels that no description names. They come from histogram buckets, from Prometheus and from the resource.
    private static readonly string[] OtherLabels =
    [
        "le",
        "instance",
        "job",
        "pbft_cluster",
        "pbft_member",
        "pbft_replica",
    ];

    private static readonly string Alerts = Read("deploy/prometheus/alerts.yml");

    [Fact]
    public async Task The_dashboard_and_the_alerts_query_only_what_the_exporter_serves()
    {
        var served = await ScrapeAllAsync();
        string[] labels = [.. Instruments.All().SelectMany(Instruments.LabelsOf), .. OtherLabels];
        var page = Read("docs/reference/telemetry.md");
        var dashboard = Read("deploy/grafana/orleanspbft.json").Replace("\\\"", "\"", StringComparison.Ordinal);

        foreach (var file in (string[])[Alerts, dashboard])
        {
            var metrics = Captures(MetricName(), LabelLists().Replace(file, ""));
            Assert.All(metrics, metric => Assert.Contains(metric, served));
            Assert.True(metrics.Length > 15);
            var used = LabelLists().Matches(file).SelectMany(static list => Captures(LabelName(), list.Value));
            Assert.All(used, label => Assert.Contains(label, labels));
            Assert.All(Captures(LabelValues(), file).SelectMany(static values => values.Split('|')), value =>
                Assert.Matches($@"\b{value}\b", page)
            );
        }
    }

    [Fact]
    public void Every_alert_has_a_summary_a_remedy_and_a_test()
    {
        var rules = Alerts.Split("- alert: ")[1..];
        var tests = Read("deploy/prometheus/alerts.test.yml");

        Assert.NotEmpty(rules);
        foreach (var rule in rules)
        {
            var name = rule.Split('\n')[0];
            Assert.Matches(CompleteRule(), rule);
            Assert.Contains($"alertname=\"{name}\"", tests, StringComparison.Ordinal);
        }
    }

    /// <summary>
    /// The names that the exporter gives all instruments. It leaves out those without a measurement, and no test can
    /// cause every event. So this measures once with a copy of each instrument.
    /// </summary>
    private static async Task<string[]> ScrapeAllAsync()
    {
        using var copies = new Meter(nameof(MetricQueryTests));
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel().UseUrls("http://127.0.0.1:0");
        builder
            .Services.AddRouting()
            .AddOpenTelemetry()
            .WithMetrics(metrics => MonitoringServer.Export(metrics.AddMeter(copies.Name)));
        await using var server = builder.Build();
        server.MapPrometheusScrapingEndpoint();
        await server.StartAsync(TestContext.Current.CancellationToken);
        foreach (var instrument in Instruments.All())
        {
            Action<long> measure = Instruments.KindOf(instrument) switch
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
