using System.Net.Http.Json;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Silo.Tests;

/// <summary>A service of one's own has everything that the key-value store has.</summary>
public sealed class OwnServiceTests : IAsyncLifetime
{
    private readonly Announced _output = new();
    private Task<int> _run = null!; // set by InitializeAsync, as are the others
    private IHostApplicationLifetime _lifetime = null!;
    private string _address = null!;

    public async ValueTask InitializeAsync()
    {
        _run = SiloHost.RunAsync(
            ["--Urls=http://127.0.0.1:0", "--Logging:LogLevel:Default=Warning"],
            Configure,
            _output,
            _output
        );
        var announcement = await _output.Text.InTime();
        _address = announcement.Split("dashboard")[1].Split("/\n")[0].Trim();
    }

    [Fact]
    public async Task Programs_call_it_in_its_own_types_beside_other_services()
    {
        await using var client = await PbftClient.ConnectAsync(
            _address,
            cancellationToken: TestContext.Current.CancellationToken
        );
        var ledger = client.For<Entry, Balance>(nameof(Ledger));

        await ledger.SubmitAsync(new("alice", 100), TestContext.Current.CancellationToken);
        var answer = await ledger.SubmitAsync(new("alice", -30), TestContext.Current.CancellationToken);
        var read = await ledger.QueryAsync(new("alice", 0), TestContext.Current.CancellationToken);
        var refused = await Assert.ThrowsAsync<PbftOperationException>(() =>
            ledger.SubmitAsync(new("alice", -71), TestContext.Current.CancellationToken)
        );
        var written = await new KeyValueClient(client).PutAsync(
            "alice",
            "a key"u8.ToArray(),
            cancellationToken: TestContext.Current.CancellationToken
        );

        Assert.Equal(new Balance(70), answer.Value);
        Assert.Equal("Balance { Cents = 70 }", $"{read}");
        Assert.Contains("alice has only 70.", refused.Message, StringComparison.Ordinal);
        Assert.Equal("Written", $"{written}");
        Assert.Throws<ArgumentException>(() => client.For("Ledgerr"));
    }

    [Fact]
    public async Task On_another_port_than_5080_the_suggested_command_names_the_endpoint() =>
        Assert.EndsWith(
            $"put greeting hello --endpoint {_address}",
            (await _output.Text).TrimEnd(),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task It_has_the_dashboard_and_the_http_api()
    {
        using var http = new HttpClient { BaseAddress = new(_address) };

        var page = await http.GetStringAsync("/", TestContext.Current.CancellationToken);
        var answered = await PostAsync("""{"service":"Ledger","command":{"account":"bob","cents":5}}""");
        var read = await PostAsync("""{"service":"Ledger","command":{"account":"bob","cents":0},"readOnly":true}""");
        var unknown = await PostAsync("""{"service":"Ledgerr","command":{}}""");
        var cluster = await http.GetFromJsonAsync<JsonElement>("/v1/cluster", TestContext.Current.CancellationToken);

        Assert.Contains("<title>OrleansPbft", page, StringComparison.Ordinal);
        Assert.Equal(5, answered.GetProperty("answer").GetProperty("cents").GetInt64());
        Assert.Equal(5, read.GetProperty("answer").GetProperty("cents").GetInt64());
        Assert.Equal(
            "There is no service 'Ledgerr' here, but Ledger and KeyValueStore and Dice.",
            unknown.GetProperty("detail").GetString()
        );
        Assert.Equal("Ledger,KeyValueStore,Dice", cluster.GetProperty("service").GetString());

        async Task<JsonElement> PostAsync(string body)
        {
            using var content = new StringContent(
                body,
                new System.Net.Http.Headers.MediaTypeHeaderValue("application/json")
            );
            using var response = await http.PostAsync("/v1/operations", content, TestContext.Current.CancellationToken);
            return await response.Content.ReadFromJsonAsync<JsonElement>(TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public async Task A_service_that_is_not_deterministic_is_named_to_its_callers_and_in_the_events()
    {
        await using var client = await PbftClient.ConnectAsync(
            _address,
            cancellationToken: TestContext.Current.CancellationToken
        );
        ReadOnlyMemory<byte>[] operations = [Dice.Encode("one"), Dice.Encode("roll")];

        var failure = await Assert.ThrowsAsync<PbftFaultyClusterException>(() =>
            client.For(nameof(Dice)).SubmitAsync(operations, TestContext.Current.CancellationToken)
        );
        var events = await EventListDocument.FetchAsync(
            new(_address),
            EventListDocument.LimitDefault,
            TestContext.Current.CancellationToken
        );

        Assert.StartsWith(
            "The replicas give different answers to operation 2 of this request",
            failure.Message,
            StringComparison.Ordinal
        );
        // On a slow machine, messages were sent again before.
        var told = events.Items.First(static what => what.Kind == "AnsweredDifferently");
        Assert.Contains("answered operation 2 of a request at n 1", told.Text, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        _lifetime.StopApplication();
        Assert.Equal(OrleansPbft.Client.SiloExitCode.Done, await _run);
        await _output.DisposeAsync();
    }

    private void Configure(ISiloBuilder silo)
    {
        silo.AddService<Ledger>().AddService<KeyValueStore>().AddService<Dice>();
        silo.AddStartupTask(
            (services, _) =>
            {
                _lifetime = services.GetRequiredService<IHostApplicationLifetime>();
                return Task.CompletedTask;
            }
        );
    }

    internal sealed record Entry(string Account, long Cents);

    internal sealed record Balance(long Cents);

    internal sealed class Ledger : StateMachine<Entry, Balance>
    {
        protected override Balance Apply(Entry command, ServiceState state, in OperationContext context)
        {
            var balance = state.Get<long>(command.Account);
            if (balance + command.Cents < 0)
                throw new OperationRejectedException($"{command.Account} has only {balance}.");
            state.Put(command.Account, balance + command.Cents);
            return new(balance + command.Cents);
        }

        protected override Balance Query(Entry command, ServiceState state) => new(state.Get<long>(command.Account));
    }

    internal sealed class Dice : StateMachine<string, string>
    {
        protected override string Apply(string command, ServiceState state, in OperationContext context) =>
            command == "roll" ? $"{Guid.NewGuid()}" : "1";
    }

    /// <summary>Completes when the silo says that it serves, or why it does not.</summary>
    private sealed class Announced : StringWriter
    {
        private readonly TaskCompletionSource<string> _text = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<string> Text => _text.Task;

        public override Task WriteAsync(string? value)
        {
            _text.TrySetResult(value!);
            return Task.CompletedTask;
        }

        public override Task WriteLineAsync(string? value) => WriteAsync(value);
    }
}
