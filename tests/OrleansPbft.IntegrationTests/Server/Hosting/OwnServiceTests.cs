using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>A silo runs an application's own state machines beside the key-value store.</summary>
public sealed class OwnServiceTests : IAsyncLifetime
{
    private readonly Announced _output = new();
    private Task<int> _run = null!; // set by InitializeAsync, as are the others
    private IHostApplicationLifetime _lifetime = null!;
    private string _address = null!;

    public async ValueTask InitializeAsync()
    {
        _run = SiloRunner.RunAsync(
            [
                "--Urls=http://127.0.0.1:0",
                "--Logging:LogLevel:Default=Warning",
                "--Pbft:MaxRequestBytes=32768",
                "--Pbft:JournalDirectory=:memory:",
                $"--{TestHost.OpenAccessKey}=All",
            ],
            Configure,
            _output,
            _output
        );
        var announcement = await _output.Text.InTime();
        _address = announcement.Split("dashboard")[1].Split("/\n")[0].Trim();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_calls_a_custom_service_beside_other_services()
    {
        // A less patient client would order a slow read, which this service would count.
        await using var client = await PbftClient.ConnectAsync(
            new()
            {
                Endpoints = [new(_address)],
                RequestTimeout = SafetyNet.Limit,
                RetransmitAfter = SafetyNet.Limit,
                MaxRetransmitAfter = SafetyNet.Limit,
            },
            TestContext.Current.CancellationToken
        );
        var register = client.For(nameof(RegisterService));

        await register.SubmitAsync(["a"u8.ToArray()], TestContext.Current.CancellationToken);
        var answer = await register.SubmitAsync(["b"u8.ToArray()], TestContext.Current.CancellationToken);
        var read = await register.QueryAsync(["c"u8.ToArray()], TestContext.Current.CancellationToken);
        var written = await new KeyValueClient(client).PutAsync(
            "alice",
            "a key"u8.ToArray(),
            cancellationToken: TestContext.Current.CancellationToken
        );

        Assert.Equal(2, BitConverter.ToInt64(answer.Results[0].Data.Span));
        Assert.Equal(2, BitConverter.ToInt64(read.Results[0].Data.Span));
        Assert.Equal("Written", $"{written}");
        Assert.Throws<ArgumentException>(() => client.For("Unknown"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_benchmark_finds_a_key_value_store_that_is_not_the_first_service()
    {
        var run = await ConsoleRun.OfAsync($"bench --endpoint {_address} --operations 4 --warmup 0 --json".Split(' '));
        var list = await ConsoleRun.OfAsync("list", "--endpoint", _address);

        Assert.Empty(run.Json.GetProperty("errors").EnumerateObject());
        Assert.Contains("bench", list.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task On_another_port_than_5080_the_suggested_command_names_the_endpoint() =>
        Assert.EndsWith(
            $"put greeting hello --endpoint {_address}",
            (await _output.Text).TrimEnd(),
            StringComparison.Ordinal
        );

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_with_a_custom_service_has_the_dashboard_and_the_http_api()
    {
        using var http = new HttpClient { BaseAddress = new(_address) };

        var page = await http.GetStringAsync("/", TestContext.Current.CancellationToken);
        var cluster = await http.GetFromJsonAsync<JsonElement>("/v1/cluster", TestContext.Current.CancellationToken);

        Assert.Contains("<title>OrleansPbft", page, StringComparison.Ordinal);
        Assert.Equal("RegisterService,KeyValueStore", cluster.GetProperty("service").GetString());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_operation_that_does_not_fit_into_a_request_gets_413()
    {
        using var http = new HttpClient { BaseAddress = new(_address) };

        using var response = await http.PutAsJsonAsync(
            "/v1/kv/large",
            new { value = new string('v', 32768) },
            TestContext.Current.CancellationToken
        );

        var problem = await response.Content.ReadFromJsonAsync<JsonElement>(TestContext.Current.CancellationToken);
        Assert.Equal((413, "too-large"), ((int)response.StatusCode, problem.GetProperty("code").GetString()));
        Assert.Contains("this cluster allows 32768", problem.GetProperty("detail").GetString());
    }

    public async ValueTask DisposeAsync()
    {
        _lifetime.StopApplication();
        Assert.Equal(OrleansPbft.Client.SiloExitCode.Done, await _run);
        await _output.DisposeAsync();
    }

    private void Configure(ISiloBuilder silo)
    {
        silo.AddService<RegisterService>().AddService<KeyValueStore>();
        silo.AddStartupTask(
            (services, _) =>
            {
                _lifetime = services.GetRequiredService<IHostApplicationLifetime>();
                return Task.CompletedTask;
            }
        );
    }

    /// <summary>Completes when the silo says that it serves, or why it does not.</summary>
    private sealed class Announced : StringWriter
    {
        private readonly TaskCompletionSource<string> _text = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<string> Text => _text.Task;

        public override void Write(string? value) => _text.TrySetResult(value!);
    }
}
