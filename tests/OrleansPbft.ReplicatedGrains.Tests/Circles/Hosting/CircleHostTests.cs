using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.ReplicatedGrains.Tests.Tracing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.Hosting;

/// <summary>What the participants of a circle do with the console and their hosts, on a real silo.</summary>
[Trait("Category", "Long")]
public sealed class CircleHostTests : IAsyncLifetime
{
    private const string First = "charter.json";

    private readonly CircleRig _rig = new();
    private string _fingerprint = "";

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await _rig.StartSiloAsync();
        _fingerprint = await _rig.DraftAsync(First, renews: null, "alpha", "beta", "regulator");
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task Parties_and_a_guest_use_the_console_and_nothing_plain_reaches_the_cluster()
    {
        await RefusesWrongStartsAsync();
        var log = new FakeLogCollector();
        await _rig.StartHostAsync("alpha", First, _fingerprint, services =>
            services.AddSingleton<ILoggerProvider>(new FakeLoggerProvider(log))
        );
        await StartAsync("beta", "regulator");
        await File.WriteAllTextAsync(_rig.PathOf("may.csv"), "key,cents\nmay,20\njune,3\n", Cancelled);

        Assert.Equal("400", await _rig.AskAsync("alpha", "call", "Contract", "may", "Charge", "400", "--id", "one"));
        Assert.Equal("400", await _rig.AskAsync("alpha", "call", "Contract", "may", "Charge", "400", "--id", "one"));
        await _rig.AskAsync(
            "beta",
            "grains",
            "load",
            "Contract",
            "Charge",
            _rig.PathOf("may.csv"),
            "--key-column",
            "key"
        );
        Assert.Equal("420", await _rig.AskAsync("regulator", "call", "Contract", "may", "Total"));
        Assert.NotEqual(0, (await _rig.AsAsync("regulator", "grains", "state", "Contract", "may")).ExitCode);
        Assert.Equal("june", await _rig.AskAsync("alpha", "grains", "keys", "Contract"));
        Assert.Contains(
            "host@beta",
            await _rig.AskAsync("alpha", "grains", "history", "Contract", "may"),
            StringComparison.Ordinal
        );
        Assert.NotEqual(0, (await _rig.AsAsync("alpha", "call", "Contract", "may", "Close", "true")).ExitCode);
        Assert.Contains(log.GetSnapshot(), static entry =>
            entry.Message.StartsWith("Contract/may.Close failed", StringComparison.Ordinal)
            && $"{entry.Exception}".Contains("Contract.Close(", StringComparison.Ordinal)
        );
        Assert.Equal("Nothing needs attention.", await _rig.AskAsync("alpha", "doctor"));
        Assert.Equal(2, (await _rig.AsAsync("beta", "status", "--json")).Json.GetProperty("parties").GetArrayLength());
        Assert.Contains(
            "leave out --circle",
            (await _rig.AsAsync("beta", "get", "may")).Errors,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "already runs",
            (await CircleRig.RunAsync(_rig.HostTask("beta"))).Lines[0],
            StringComparison.Ordinal
        );
        if (!OperatingSystem.IsWindows())
            Assert.Equal((UnixFileMode)0b111_000_000, File.GetUnixFileMode(_rig.PathOf("alpha", "run")));
        await RefusesPlainClientsAsync();
        await HintsAtTheOtherSideAsync();
        await EndsWithAnotherBuildAsync();
    }

    [Fact, Trait("Category", "Nightly")]
    public async Task A_projection_and_a_trace_follow_a_call_through_the_hosts()
    {
        var database = $"Data Source={_rig.PathOf("reports.db")};Pooling=false";
        await using var reports = new ContractReports(
            new DbContextOptionsBuilder<ContractReports>().UseSqlite(database).Options
        );
        await reports.Database.EnsureCreatedAsync(Cancelled);
        await StartAsync("beta");
        var alpha = await _rig.StartHostAsync("alpha", First, _fingerprint, services =>
            services.AddPbftProjection<ContractReports>(
                static projection =>
                    projection
                        .From<IContract>()
                        .MapFields(
                            static (string _, ContractFields fields) => new ContractRow { Cents = fields.Cents }
                        ),
                options => options.UseSqlite(database)
            )
        );
        using var spans = new ExportedSpans(withHttp: false);
        using var circle = await CircleHostClient.ConnectAsync(_rig.PathOf("alpha"), Cancelled);

        Activity root;
        using (root = spans.Begin())
            await circle.GetGrain<IContract>("secret-key").Charge(7);

        await alpha.GetRequiredService<Projection<ContractReports>>().WaitUntilCurrentAsync(Cancelled).InTime();
        Assert.Equal(7, (await reports.Set<ContractRow>().SingleAsync(Cancelled)).Cents);
        Assert.Equal(
            ["caller", "circle Contract.Charge", "circle-run Contract.Charge", "circle-run Contract.Charge"],
            spans.In(root).Select(static span => span.DisplayName).Order(StringComparer.Ordinal)
        );
    }

    [Fact, Trait("Category", "Nightly")]
    public async Task The_doctor_the_metrics_and_the_caller_name_a_party_that_is_silent_or_differs()
    {
        await StartAsync("alpha");
        ConcurrentDictionary<string, long> silent = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = static (instrument, own) =>
        {
            if (instrument.Name == "pbft.circle.silent")
                own.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, tags, _) => silent[$"{tags[0].Value}"] = value);
        listener.Start();

        var unanswered = await _rig.AsAsync("alpha", "call", "Contract", "may", "Charge", "5");
        await _rig.DiagnosedAsync("alpha", "error (party-silent): beta is silent");
        listener.RecordObservableInstruments();

        var id = Regex.Match(unanswered.Errors, @"the id (\w+) is unknown.* beta").Groups[1].Value;
        Assert.NotEmpty(id);
        Assert.Equal((0, 1), (silent["alpha"], silent["beta"]));
        await StartAsync("beta");
        await _rig.DiagnosedAsync("alpha", "Nothing needs attention.");
        Assert.Equal("5", await _rig.AskAsync("alpha", "call", "Contract", "may", "Charge", "5", "--id", id));
        Assert.Equal("5", await _rig.AskAsync("beta", "call", "Contract", "may", "Total"));

        var differing = await _rig.AsAsync("alpha", "call", "Contract", "may", "Guess");
        Assert.Contains("did not agree", differing.Errors, StringComparison.Ordinal);
        await _rig.DiagnosedAsync("alpha", "warning (party-differs): beta has confirmed another outcome");
    }

    [Fact, Trait("Category", "Nightly")]
    public async Task A_party_is_replaced_and_another_restores_itself_from_its_keys()
    {
        const string Second = "charter-2.json";
        await StartAsync("alpha", "beta");
        await _rig.AskAsync("beta", "call", "Contract", "may", "Charge", "9");
        await CircleRig.RunAsync(new CircleTask.Keys(_rig.PathOf("alpha"), "alpha", IsNew: true));
        var renewed = await _rig.DraftAsync(Second, First, "alpha", "gamma");

        await _rig.StartHostAsync("alpha", Second, renewed);
        await _rig.DiagnosedAsync("alpha", "beta has not approved");
        await _rig.StartHostAsync("gamma", Second, renewed);
        await _rig.StartHostAsync("beta", Second, renewed);
        await _rig.DiagnosedAsync("gamma", "Nothing needs attention.");

        Assert.Equal("10", await _rig.AskAsync("gamma", "call", "Contract", "may", "Charge", "1"));
        Assert.NotEqual(0, (await _rig.AsAsync("beta", "call", "Contract", "may", "Total")).ExitCode);
        await _rig.StopHostAsync("alpha");
        await _rig.StopHostAsync("gamma");
        Directory.CreateDirectory(_rig.PathOf("restored"));
        File.Copy(_rig.PathOf("alpha", "keys-2.pem"), _rig.PathOf("restored", "keys-2.pem"));
        await _rig.StartHostAsync("restored", Second, renewed);
        Assert.Equal("10", await _rig.AskAsync("restored", "call", "Contract", "may", "Total"));
    }

    [Fact, Trait("Category", "Nightly")]
    public async Task A_host_follows_a_roll_back_only_with_its_operators_consent()
    {
        await StartAsync("alpha", "beta");
        await _rig.AskAsync("alpha", "call", "Contract", "may", "Charge", "9");
        string[] accept = ["grains", "circle", "accept-rollback", _rig.PathOf("alpha"), "--json"];
        Assert.NotEqual(0, (await ConsoleRun.OfAsync(accept)).ExitCode);
        await _rig.StopHostAsync("alpha");
        await _rig.StopHostAsync("beta");

        await _rig.StartSiloAsync();
        await _rig.StartHostAsync("alpha");
        await _rig.DiagnosedAsync("alpha", "error (rolled-back)");
        Assert.Equal("9", await _rig.AskAsync("alpha", "call", "Contract", "may", "Total"));
        var kept = (await ConsoleRun.OfAsync(accept)).Json.GetProperty("copy").GetString();

        await _rig.DiagnosedAsync("alpha", "Nothing needs attention.");
        Assert.Equal("0", await _rig.AskAsync("alpha", "call", "Contract", "may", "Total"));
        Assert.NotEmpty(Directory.GetFileSystemEntries(kept!));
    }

    private async Task StartAsync(params string[] names)
    {
        foreach (var name in names)
            await _rig.StartHostAsync(name, First, _fingerprint);
    }

    private async Task RefusesWrongStartsAsync()
    {
        await CircleRig.RunAsync(new CircleTask.Keys(_rig.PathOf("gamma"), "gamma", IsNew: false));
        (CircleTask Task, string Reason)[] starts =
        [
            (_rig.HostTask("beta", First), $"fingerprint {_fingerprint}"),
            (_rig.HostTask("beta", First), "Your keys are those of beta."),
            (_rig.HostTask("gamma", First), "has no keys of"),
            (_rig.HostTask("beta", First, new('0', 64)), "does not have the fingerprint"),
            (_rig.HostTask("beta"), "has not accepted a charter"),
            (_rig.HostTask("gamma", First, _fingerprint), "has no keys of"),
            (_rig.HostTask("nobody", First, _fingerprint), "Restore your keys"),
        ];
        foreach (var (task, reason) in starts)
        {
            var refusal = await CircleRig.RunAsync(task).InTime();
            Assert.Null(refusal.Fields);
            Assert.Contains(refusal.Lines, line => line.Contains(reason, StringComparison.Ordinal));
        }

        Assert.Contains("No host", (await _rig.AsAsync("beta", "status")).Errors, StringComparison.Ordinal);
    }

    private async Task HintsAtTheOtherSideAsync()
    {
        foreach (
            var command in (string[][])
                [
                    ["call"],
                    ["grains", "state"],
                ]
        )
        {
            var plain = await ConsoleRun.OfAsync(["--endpoint", $"{_rig.Address}", .. command, "Contract", "may"]);
            var hosted = await _rig.AsAsync("alpha", [.. command, "Dues", "may"]);
            Assert.Contains("If it is private, add --circle.", plain.Errors, StringComparison.Ordinal);
            Assert.Contains("If it is public, leave out --circle.", hosted.Errors, StringComparison.Ordinal);
        }
    }

    private async Task EndsWithAnotherBuildAsync()
    {
        await _rig.StopHostAsync("beta");
        CircleTask[] starts = [_rig.HostTask("beta", First, _fingerprint), _rig.HostTask("beta")];
        foreach (var start in starts)
        {
            var refusal = await CircleRig.RunAsync(start, [typeof(Circles.CircleGrain)]).InTime();
            Assert.Null(refusal.Fields);
            Assert.Contains("Start the drafter's build", refusal.Lines[0], StringComparison.Ordinal);
        }
    }

    private async Task RefusesPlainClientsAsync()
    {
        await using var client = await PbftClient.ConnectAsync(new() { Endpoints = [_rig.Address] }, Cancelled);
        var plain = new RecordingClient(client);
        using var http = new HttpClient { BaseAddress = _rig.Address };

        Assert.Throws<NotSupportedException>(() => plain.GetGrain<IContract>("may"));
        await Assert.ThrowsAsync<NotSupportedException>(() => plain.GetStateAsync<IContract>("may", Cancelled));
        await Assert.ThrowsAsync<NotSupportedException>(() => plain.GetHistoryAsync<IContract>("may", null, Cancelled));
        Assert.False(plain.HasSent);
        var orleans = _rig.Silo.Services.GetRequiredService<IGrainFactory>();
        Assert.Contains(
            "[Private]",
            Assert.Throws<NotSupportedException>(() => orleans.GetGrain<IContract>("may")).Message,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain(
            "Contract/",
            await http.GetStringAsync(new Uri("/openapi/v1.json", UriKind.Relative), Cancelled),
            StringComparison.Ordinal
        );

        var run = await ConsoleRun.OfAsync("--endpoint", $"{_rig.Address}", "grains", "state", "Contract", "plain-key");
        using var answer = await http.GetAsync(
            new Uri("/v1/grains/Contract/state?key=plain-key", UriKind.Relative),
            Cancelled
        );
        Assert.Contains("There is no grain Contract", run.Errors, StringComparison.Ordinal);
        Assert.Contains(
            "There is no grain Contract",
            await answer.Content.ReadAsStringAsync(Cancelled),
            StringComparison.Ordinal
        );
    }

    public sealed class ContractRow : ProjectedRow
    {
        public long Cents { get; init; }
    }

    public sealed class ContractReports(DbContextOptions<ContractReports> options) : DbContext(options)
    {
        public DbSet<ContractRow> Contracts => Set<ContractRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    private sealed class RecordingClient(IPbftClient inner) : DelegatingPbftClient(inner)
    {
        public bool HasSent { get; private set; }

        protected override Task<BundleAnswer> OnQueryAsync(
            IPbftClient target,
            string? service,
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            HasSent = true;
            return base.OnQueryAsync(target, service, operations, cancellationToken);
        }
    }
}
