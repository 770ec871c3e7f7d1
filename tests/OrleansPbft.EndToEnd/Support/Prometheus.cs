using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A real Prometheus with the files of deploy/prometheus. Only their ports, intervals and <c>for</c> are changed.</summary>
internal sealed partial class Prometheus : IAsyncDisposable
{
    private const int FirstShippedPort = 9464;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-prometheus-");
    private readonly ProgramProcess _process;
    private readonly HttpClient _http;

    /// <summary>Starts it.</summary>
    /// <param name="port">Where it listens.</param>
    /// <param name="firstTarget">The first of the silos' consecutive monitoring ports.</param>
    public Prometheus(int port, int firstTarget)
    {
        Copy("alerts.yml", static rules => For().Replace(rules, "for: 2s"));
        Copy("prometheus.yml", config =>
            Target()
                .Replace(config, target =>
                    $"{int.Parse(target.Value, CultureInfo.InvariantCulture) - FirstShippedPort + firstTarget}"
                )
                .Replace("interval: 15s", "interval: 2s", StringComparison.Ordinal)
        );
        _http = new() { BaseAddress = new($"http://127.0.0.1:{port}"), Timeout = SafetyNet.Limit };
        _process = ProgramProcess.StartCommand(
            "prometheus",
            [
                $"--config.file={_folder}/prometheus.yml",
                $"--storage.tsdb.path={_folder}/data",
                $"--web.listen-address={_http.BaseAddress.Authority}",
            ]
        );
    }

    /// <summary>Waits until it answers queries.</summary>
    public Task ReadyAsync() =>
        Poll.UntilNoneAsync(() =>
            Task.FromResult(
                _process.Errors.Contains("Server is ready", StringComparison.Ordinal) ? null : _process.Errors
            )
        );

    /// <summary>Waits until a query has a result. If it never does, the error lists the alerts.</summary>
    public Task SeesAsync(string query) =>
        Poll.UntilNoneAsync(async () =>
            (await GetAsync($"query?query={Uri.EscapeDataString(query)}")).GetProperty("result").GetArrayLength() > 0
                ? null
                : $"nothing matches {query}. {await GetAsync("alerts")}"
        );

    /// <summary>Waits until an alert with these labels fires.</summary>
    public Task FiresAsync(string alert, string labels = "") =>
        SeesAsync($$"""ALERTS{alertstate="firing", alertname="{{alert}}", {{labels}}}""");

    /// <summary>Waits until no alert whose name matches a pattern is pending or fires.</summary>
    public Task IsQuietAsync(string alerts) => SeesAsync($$"""absent(ALERTS{alertname=~"{{alerts}}"})""");

    /// <summary>Waits until each rule was evaluated without an error, from start to end after this call.</summary>
    public async Task EvaluatesAsync()
    {
        var began = DateTimeOffset.UtcNow;
        await Poll.UntilNoneAsync(async () =>
            (await GetAsync("rules"))
                .GetProperty("groups")
                .EnumerateArray()
                .SelectMany(static group => group.GetProperty("rules").EnumerateArray())
                .Where(rule =>
                    rule.GetProperty("health").GetString() != "ok"
                    || rule.GetProperty("lastEvaluation").GetDateTimeOffset() < began
                )
                .Select(static rule => rule.ToString())
                .FirstOrDefault()
        );
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _process.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    private async Task<JsonElement> GetAsync(string path) =>
        (
            await _http.GetFromJsonAsync<JsonElement>($"/api/v1/{path}", TestContext.Current.CancellationToken)
        ).GetProperty("data");

    private void Copy(string name, Func<string, string> change) =>
        File.WriteAllText(
            Path.Combine(_folder.FullName, name),
            change(File.ReadAllText(Path.Combine(Repository.Root, "deploy", "prometheus", name)))
        );

    [GeneratedRegex(@"\bfor: \d+[smh]")]
    private static partial Regex For();

    [GeneratedRegex(@"(?<=127\.0\.0\.1:)\d+")]
    private static partial Regex Target();
}
