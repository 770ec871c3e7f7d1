using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Concurrency;
using Orleans.Serialization.Configuration;
using OrleansPbft.Client;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Calls of grains have receipts, and grains have histories, for those who may read them.</summary>
public sealed class LedgerTests(LedgerTests.LedgerFixture fixture) : IClassFixture<LedgerTests.LedgerFixture>
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_call_has_a_receipt_whether_it_writes_reads_or_throws()
    {
        var call = fixture.Ann.WithReceipt();
        var deed = call.GetGrain<IDeed>("mill");

        await deed.Assign("Zoë + Ann");
        Assert.Equal("""Deed["mill"].Assign(owner: "Zoë + Ann") -> 1""", await ProveAsync());
        await deed.Owner();
        Assert.Equal("Deed[\"mill\"].Owner() -> \"Zoë + Ann\"", await ProveAsync());
        await Assert.ThrowsAsync<InvalidOperationException>(() => deed.Assign(""));
        Assert.Equal("Deed[\"mill\"].Assign(owner: \"\") -> rejected: \"A deed needs an owner.\"", await ProveAsync());
        await deed.WithCallId("sale").Assign("bob");
        Assert.Equal("""Deed["mill"].Assign(owner: "bob") with the id "sale" -> 2""", await ProveAsync());

        async Task<string> ProveAsync()
        {
            var entry = (await call.GetReceiptAsync(Cancelled)).Verify(fixture.Ann.Cluster).Entry;
            Assert.Equal(fixture.Ann.Id, entry.Client);
            return $"{entry.Call}";
        }
    }

    [Theory]
    [InlineData("""{"grain":"Deed","key":"a","call":"Assign","args":["PAD",1]}""")]
    [InlineData("""{"grain":"Deed","key":"a","call":"PAD","args":[]}""")]
    [InlineData("""{"grain":"","key":"PAD","call":"WhoAmI","args":[]}""")]
    [InlineData("""{"grain":"","key":"","call":"Remind","args":["PAD"]}""")]
    public async Task A_large_call_that_needs_no_right_has_a_receipt_with_its_digest(string template)
    {
        var operation = Encoding.UTF8.GetBytes(template.Replace("PAD", new('x', 100_000), StringComparison.Ordinal));
        var call = fixture.Bob.WithReceipt();

        await call.For(GrainCall.Service).SubmitAsync([operation], Cancelled);

        var proven = (await call.GetReceiptAsync(Cancelled)).Verify(fixture.Bob.Cluster).Entry.Call!;
        Assert.True(proven.IsAbridged);
        Assert.Equal(SHA256.HashData(operation), proven.Operation.ToArray());
        Assert.InRange(proven.Result.Data.Length, 1, 256);
        Assert.Contains(Convert.ToHexStringLower(proven.Operation.Span), $"{proven}", StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_caller_is_told_when_the_ledger_has_no_room_for_its_read_and_a_name_helps()
    {
        await using var flooded = new LedgerFixture();
        await flooded.InitializeAsync();
        var call = flooded.Bob.WithReceipt();
        var deed = call.GetGrain<IDeed>("a");
        await deed.Assign(new('x', 120_000));

        for (var i = 0; i < 40; i++)
            await deed.Owner();

        var failure = await Assert.ThrowsAsync<PbftNoReceiptException>(() => call.GetReceiptAsync(Cancelled));
        Assert.Null(failure.LedgerIndex);
        using var http = new HttpClient { BaseAddress = flooded.Address };
        using var response = await http.PostAsJsonAsync(
            "/v1/grains?receipt=true",
            ExecutedGrains.CallOf<Deed>(nameof(IDeed.Owner)),
            Cancelled
        );
        var answer = await response.Content.ReadFromJsonAsync<JsonElement>(Cancelled);
        Assert.Equal(failure.Message, answer.GetProperty("receiptProblem").GetString());

        await flooded.Auditor.SetRolesAsync(flooded.Bob.Id, "bob", [], Cancelled);
        await deed.Owner();
        Assert.NotNull((await call.GetReceiptAsync(Cancelled)).Verify(flooded.Bob.Cluster).Entry.Call);
    }

    [Fact]
    public Task A_silo_relays_signed_calls() => AssertRelaysAsync(new(fixture.Address, "/v1/relay"), "silo");

    [Fact]
    public async Task A_web_server_that_is_only_a_client_relays_signed_calls()
    {
        await using var app = CreateWebServer(services =>
            services
                .AddSingleton(fixture.Web)
                .AddScoped<IPbftClient>(static _ => throw new InvalidOperationException("Nobody has signed in."))
        );
        app.MapPbftRelay("/relay");
        await app.StartAsync(Cancelled);

        await AssertRelaysAsync(new($"{app.Urls.Single()}/relay"), "web");
    }

    [Fact]
    public async Task A_relay_reports_a_missing_client_or_ledger()
    {
        await using var withoutClient = CreateWebServer(static _ => { });
        Assert.Contains(
            "AddPbftClient",
            Assert.Throws<InvalidOperationException>(() => withoutClient.MapPbftRelay("/")).Message
        );

        var withoutLedger = new Testing.ReplicatedGrainTester(typeof(Deed));
        await using var app = CreateWebServer(services =>
            services.AddSingleton<ICallRelay>(_ => new CallRelay(withoutLedger))
        );
        app.MapPbftRelay("/");
        await app.StartAsync(Cancelled);
        using var http = new HttpClient { Timeout = SafetyNet.Limit };
        var refusal = await Assert.ThrowsAsync<PbftRefusedException>(() =>
            new HttpCallRelay(http, new(app.Urls.Single())).GetIdAsync(Cancelled)
        );
        Assert.Contains("404. This cluster keeps no ledger", refusal.Message);
    }

    [Fact]
    public async Task The_epoch_that_a_client_knows_reaches_the_relay_over_HTTP()
    {
        await using var app = CreateWebServer(static _ => { });
        app.MapPbftRelay("/relay", new EchoRelay());
        await app.StartAsync(Cancelled);
        using var http = new HttpClient { Timeout = SafetyNet.Limit };
        var relay = new HttpCallRelay(http, new($"{app.Urls.Single()}/relay"));

        Assert.Equal("token 0", await relay.SendAsync("token", 0, Cancelled));
        Assert.Equal("token 7", await relay.SendAsync("token", 7, Cancelled));
    }

    [Theory]
    [InlineData("POST", "?epoch=x", SignedCall.MediaType, 400)]
    [InlineData("POST", "?epoch=%FF", SignedCall.MediaType, 400)]
    [InlineData("POST", "", "text/plain", 415)]
    [InlineData("PUT", "", SignedCall.MediaType, 405)]
    public async Task A_web_servers_relay_answers_each_faulty_request_with_a_problem_document(
        string method,
        string query,
        string mediaType,
        int status
    )
    {
        await using var app = CreateWebServer(static _ => { });
        app.MapPbftRelay("/relay", new EchoRelay());
        await app.StartAsync(Cancelled);
        using var http = new HttpClient { Timeout = SafetyNet.Limit };
        using var request = new HttpRequestMessage(new(method), $"{app.Urls.Single()}/relay{query}");
        request.Content = new StringContent("token", encoding: null, mediaType);
        request.Headers.Accept.Add(new("text/plain"));

        using var response = await http.SendAsync(request, Cancelled);

        Assert.Equal(status, (int)response.StatusCode);
        Assert.Contains("\"code\":\"malformed\"", await response.Content.ReadAsStringAsync(Cancelled));
    }

    [Fact]
    public async Task A_relay_with_CORS_answers_a_browsers_preflight()
    {
        await using var app = CreateWebServer(static services => services.AddCors());
        app.UseCors();
        app.MapPbftRelay("/relay", new EchoRelay()).RequireCors(static cors => cors.AllowAnyOrigin().AllowAnyHeader());
        await app.StartAsync(Cancelled);
        using var http = new HttpClient { Timeout = SafetyNet.Limit };
        using var request = new HttpRequestMessage(HttpMethod.Options, $"{app.Urls.Single()}/relay");
        request.Headers.Add("Origin", "https://shop.example");
        request.Headers.Add("Access-Control-Request-Method", "POST");

        using var response = await http.SendAsync(request, Cancelled);

        Assert.Equal(204, (int)response.StatusCode);
    }

    private sealed class EchoRelay : ICallRelay
    {
        public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => Task.FromResult(default(ClientId));

        public Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken) =>
            Task.FromResult($"{token} {knownEpoch}");
    }

    private static WebApplication CreateWebServer(Action<IServiceCollection> addServices)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        addServices(builder.Services.AddRoutingCore());
        return builder.Build();
    }

    private async Task AssertRelaysAsync(Uri address, string domain)
    {
        using var http = new HttpClient { Timeout = SafetyNet.Limit };
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var relay = new HttpCallRelay(http, address);
        var server = await relay.GetIdAsync(Cancelled);
        var user = new SigningClient(key, fixture.Ann.Cluster, relay) { Lifetime = TimeSpan.FromMinutes(4) };
        var deed = user.GetGrain<IDeed>($"signed at {domain}");
        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(deed.Owner);
        Assert.Contains($"403. The client {server} may not relay calls", unknown.Message);
        await fixture.Auditor.SetRolesAsync(server, $"relay@{domain}", [], Cancelled);
        await fixture.Auditor.EnrollSigningUserAsync(
            user.CreateConsent($"ada@{domain}"),
            $"ada@{domain}",
            [],
            Cancelled
        );

        var owners = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => deed.Assign("ada")));

        Assert.Equal(Enumerable.Range(1, 8), owners.Order());
        var read = user.WithReceipt();
        await read.GetGrain<IDeed>($"signed at {domain}").Owner();
        Assert.True((await read.GetReceiptAsync(Cancelled)).Verify(fixture.Ann.Cluster).Entry.Call!.SignedCall!.IsRead);
        await Assert.ThrowsAsync<InvalidOperationException>(() => deed.Assign(""));
        Assert.Contains("400. The signed call is malformed", await RefusalOfAsync("{}"));
        Assert.Contains("413. A signed call", await RefusalOfAsync(new('e', SignedCall.MaxBytes + 1)));
        http.DefaultRequestHeaders.Add("Idempotency-Key", "not in the token");
        Assert.Contains("400. This path does not support the header Idempotency-Key", await RefusalOfAsync("{}"));
        await fixture.Auditor.RemoveRolesAsync(server, Cancelled); // other tests share the silo

        async Task<string> RefusalOfAsync(string token) =>
            (await Assert.ThrowsAsync<PbftRefusedException>(() => relay.SendAsync(token, 0, Cancelled))).Message;
    }

    /// <summary>The calls go through a gateway, so indexes, receipts and refusals are serialized.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task An_orleans_client_gets_receipts()
    {
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(
            static (_, silo) => HostTests.AddGrain(silo.AddPbftLocalCluster(KeepLedger), typeof(Deed))
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(TestContext.Current.CancellationToken);
        using var key = KeyPair.Create();
        await using var own = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = key }.UseOrleans(cluster.Client),
            Cancelled
        );

        await cluster.Client.GetGrain<IDeed>("mill").Assign("through orleans");
        foreach (
            var (client, owner) in new[]
            {
                (cluster.Silos[0].ServiceProvider.GetRequiredService<IPbftClient>(), "a"),
                (own, "b"),
            }
        )
        {
            var call = client.WithReceipt();
            await call.GetGrain<IDeed>("mill").Assign(owner);
            var proven = (await call.GetReceiptAsync(Cancelled)).Verify(own.Cluster);
            Assert.Equal($"Deed[\"mill\"].Assign(owner: \"{owner}\")", proven.Entry.Call!.OperationText);
            await Assert.ThrowsAsync<PbftOperationException>(() => client.GetReceiptAsync(1_000_000, Cancelled));
        }

        var oldest = (await HistoryAsync(own, "Deed", "mill"))[^1];
        var caller = cluster.Silos[0].ServiceProvider.GetRequiredService<IPbftClient>();
        Assert.Null(oldest.Call); // this key may read the history, but not the state
        Assert.Equal(
            """Deed["mill"].Assign(owner: "through orleans")""",
            (await caller.GetReceiptAsync(oldest.Index, Cancelled)).Verify(own.Cluster).Entry.Call!.OperationText
        );
    }

    [Fact]
    public async Task A_history_has_each_call_that_changed_a_field_a_collection_or_a_large_state_once()
    {
        const string Key = "north/7";
        var deed = fixture.Ann.GetGrain<IDeed>(Key);

        await deed.Assign("ann");
        await fixture.Ann.GetGrain<IDeed>("north").Note("another grain");
        await deed.Note("a collection");
        await fixture.Ann.WithReceipt().GetGrain<IDeed>(Key).Owner();
        await Assert.ThrowsAsync<InvalidOperationException>(() => deed.Assign(""));
        await deed.Survey(200_000, "a"); // a state of several parts
        await deed.Survey(200_000, "b");
        await deed.Idle();
        await deed.Cancel();

        Assert.Equal(
            [
                "Cancel()",
                "Survey(length: 200000, mark: \"b\")",
                "Survey(length: 200000, mark: \"a\")",
                "Note(text: \"a collection\")",
                "Assign(owner: \"ann\")",
            ],
            (await HistoryAsync(fixture.Auditor, "Deed", Key)).Select(static entry =>
                entry.Call!.OperationText[$"Deed[\"{Key}\"].".Length..]
            )
        );
    }

    [Fact]
    public async Task A_nested_call_is_in_the_history_unless_it_was_rolled_back()
    {
        var notary = fixture.Ann.GetGrain<INotary>("nested");

        await notary.Convey("farm", "ann");
        await notary.Convey("farm", ""); // catches the deed's refusal

        Assert.Equal(
            """Notary["nested"].Convey(deed: "farm", owner: "ann")""",
            Assert.Single(await HistoryAsync(fixture.Ann, "Deed", "farm")).Call!.OperationText
        );
        Assert.Equal(2, (await HistoryAsync(fixture.Auditor, "Notary", "nested")).Length);
    }

    [Fact]
    public async Task A_reminder_is_in_the_history()
    {
        var deed = fixture.Ann.GetGrain<IDeed>("lease");

        await deed.Lapse();
        await HostTests.EventuallyAsync(async () => await deed.Owner() == "nobody");

        var newest = (await HistoryAsync(fixture.Bob, "Deed", "lease"))[0];
        Assert.StartsWith("Remind(", newest.Call!.OperationText, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_proof_shows_an_outsider_one_entry_with_only_the_selected_parts()
    {
        await fixture.Ann.GetGrain<INotary>("proof").Convey("tower", "first owner");
        await fixture.Ann.GetGrain<IDeed>("tower").Assign("second owner");

        var full = await fixture.Auditor.GetHistoryProofAsync<IDeed>("tower", 1, HistoryParts.Values, Cancelled);
        var bare = await fixture.Auditor.GetHistoryProofAsync<IDeed>("tower", 1, HistoryParts.None, Cancelled);

        var proven = Receipt.Verify($"{full}", fixture.Bob.Cluster);
        Assert.Equal(proven.Cluster, Assert.Single(proven.History!.Entries).Cluster);
        Assert.Contains(
            $"Assign, from Notary/proof, signed by {fixture.Ann.Id}",
            $"{proven}",
            StringComparison.Ordinal
        );
        Assert.Contains("state.owner = \"first owner\"", $"{proven}", StringComparison.Ordinal);
        Assert.DoesNotContain("owner", Encoding.UTF8.GetString(bare.Body.Span), StringComparison.Ordinal);
        Assert.Null((await fixture.Bob.GetReceiptAsync(full.Index, Cancelled)).Verify(fixture.Bob.Cluster).Entry.Call);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            fixture.Bob.GetHistoryProofAsync<IDeed>("tower", 1, HistoryParts.Values, Cancelled)
        );
    }

    [Fact]
    public async Task The_result_of_a_grain_method_is_never_accepted_as_a_history()
    {
        var call = fixture.Ann.WithReceipt();
        await call.GetGrain<IDeed>("forged").ReadHistory();

        Assert.Null((await call.GetReceiptAsync(Cancelled)).Verify(fixture.Ann.Cluster).History);
    }

    [Fact]
    public async Task A_read_that_the_ledger_abridges_is_not_returned_as_a_proof()
    {
        var key = new string('k', 1000);
        await fixture.Ann.GetGrain<IDeed>(key).Assign("ann");

        await Assert.ThrowsAsync<PbftNoReceiptException>(() =>
            fixture.Ann.GetHistoryProofAsync<IDeed>(key, 1, HistoryParts.None, Cancelled)
        );
    }

    [Fact]
    public async Task A_private_call_is_shown_only_to_its_caller_and_to_the_roles_that_its_class_names()
    {
        var call = fixture.Ann.WithReceipt();
        await call.GetGrain<INotary>("private").Convey("villa", "ann");

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            HistoryAsync(fixture.Bob, "Notary", "private")
        );

        Assert.Contains("[AllowRead(GrainData.History)]", refusal.Message, StringComparison.Ordinal);
        foreach (var (reader, isShown) in new[] { (fixture.Ann, true), (fixture.Auditor, true), (fixture.Bob, false) })
        {
            var listed = Assert.Single(await HistoryAsync(reader, "Deed", "villa"));
            var proven = (await reader.GetReceiptAsync(listed.Index, Cancelled)).Verify(reader.Cluster).Entry;
            Assert.Equal((call.LedgerIndex, fixture.Ann.Id), (proven.Index, proven.Client));
            Assert.Equal((isShown, isShown), (listed.Call is not null, proven.Call is not null));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Over_http_a_call_has_a_receipt_and_the_operator_reads_every_history()
    {
        using var http = new HttpClient { BaseAddress = fixture.Address, Timeout = SafetyNet.Limit };
        await fixture.Ann.GetGrain<INotary>("http").Convey("barn", "ann");
        var refused = JsonElement.Parse("""{"grain":"Deed","key":"barn","call":"Assign","args":[""]}""");

        using var response = await http.PostAsJsonAsync("/v1/grains?receipt=true", refused, Cancelled);
        // The operator reads from one replica of this process, the most advanced one.
        var history = await http.GetFromJsonAsync<JsonElement>("/v1/grains/Notary/history?key=http", Cancelled);

        var receipt = (await response.Content.ReadFromJsonAsync<JsonElement>(Cancelled)).GetProperty("receipt");
        var proven = Receipt.Verify(receipt.GetString()!, fixture.Ann.Cluster).Entry.Call!;
        Assert.Equal(
            ("Deed[\"barn\"].Assign(\"\")", ExecutionStatus.Rejected),
            (proven.OperationText, proven.Result.Status)
        );
        var entry = Assert.Single(history.GetProperty("entries").EnumerateArray());
        Assert.Equal("""[{"name":"fees","kind":"Set","value":1}]""", $"{entry.GetProperty("changes")}");
        var call = await http.GetStringAsync(
            $"/v1/receipts/{entry.GetProperty("sequence")}/{entry.GetProperty("operation")}",
            Cancelled
        );
        Assert.Equal(
            """Notary["http"].Convey(deed: "barn", owner: "ann")""",
            Receipt.Verify(call, fixture.Ann.Cluster).Entry.Call!.OperationText
        );

        using var proof = await http.PostAsJsonAsync(
            "/v1/grains/Deed/history/proof",
            new { key = "barn", number = 1 },
            Cancelled
        );
        using var forbidden = await http.PostAsJsonAsync(
            "/v1/grains/Notary/history/proof",
            new { key = "http", number = 1 },
            Cancelled
        );
        var page = Receipt.Verify(await proof.Content.ReadAsStringAsync(Cancelled), fixture.Ann.Cluster).History!;
        Assert.Equal("Notary/http", Assert.Single(page.Entries).CallingGrain);
        Assert.Equal(HttpStatusCode.Forbidden, forbidden.StatusCode);
    }

    private static void KeepLedger(PbftOptions options) => options.Protocol = options.Protocol with { LedgerMiB = 16 };

    /// <summary>Follows each entry of a grain's history to its call in the ledger.</summary>
    internal static async Task<LedgerEntry[]> HistoryAsync(PbftClient reader, string grain, string key)
    {
        List<LedgerEntry> calls = [];
        foreach (var entry in (await new GrainClient(reader).ReadHistoryAsync(grain, key, new(), Cancelled)).Entries)
        {
            var index = await new LedgerClient(reader).FindAsync(entry.Sequence, entry.Operation, Cancelled);
            calls.Add((await reader.GetReceiptAsync(index!.Value, Cancelled)).Verify(reader.Cluster).Entry);
        }

        return [.. calls];
    }

    /// <summary>A silo with a ledger, and three clients. Only the auditor has a role.</summary>
    public sealed class LedgerFixture : IAsyncLifetime
    {
        private IHost _silo = null!;

        public PbftClient Ann { get; private set; } = null!;

        public PbftClient Bob { get; private set; } = null!;

        public PbftClient Auditor { get; private set; } = null!;

        public PbftClient Web { get; private set; } = null!;

        public Uri Address =>
            new(_silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First());

        public async ValueTask InitializeAsync()
        {
            _silo = await HostTests.StartAsync(
                typeof(Deed),
                static options =>
                {
                    KeepLedger(options);
                    options.RoleAuthority = $"{TestMembers.Key("auditor").ClientId}";
                },
                add: static silo =>
                    silo.AddPbftEndpoints("http://127.0.0.1:0")
                        .Services.PostConfigure<TypeManifestOptions>(static types =>
                            types.InterfaceImplementations.Add(typeof(Notary))
                        )
            );
            (Ann, Bob, Auditor) = (await ConnectAsync("ann"), await ConnectAsync("bob"), await ConnectAsync("auditor"));
            Web = await ConnectAsync("web");
            await Auditor.SetRolesAsync(Auditor.Id, "auditor", ["auditor"], Cancelled);

            Task<PbftClient> ConnectAsync(string name) =>
                PbftClient.ConnectAsync(
                    new PbftClientOptions { Key = TestMembers.Key(name), RequestTimeout = SafetyNet.Limit }.UseOrleans(
                        _silo.Services.GetRequiredService<IClusterClient>()
                    ),
                    TestContext.Current.CancellationToken
                );
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var client in new[] { Ann, Bob, Auditor, Web })
                await client.DisposeAsync();
            await _silo.StopAsync(CancellationToken.None);
            _silo.Dispose();
        }
    }

    public interface IDeed : IReplicatedGrain, IGrainWithStringKey
    {
        /// <summary>Returns how many owners it has had.</summary>
        Task<int> Assign(string owner);

        Task Note(string text);

        Task Survey(int length, string mark);

        Task Idle();

        Task<LookalikePage> ReadHistory();

        Task Lapse();

        Task Cancel();

        [ReadOnly]
        Task<string> Owner();
    }

    public interface INotary : IReplicatedGrain, IGrainWithStringKey
    {
        Task<bool> Convey(string deed, string owner);
    }

    [GenerateSerializer]
    public sealed record LookalikePage(string Grain, string Key, int[] Entries);

    public sealed class DeedState
    {
        public string Owner { get; set; } = "";

        public int Owners { get; set; }

        public string Map { get; set; } = "";
    }

    [KeepHistory, AllowRead(GrainData.History), AllowRead(GrainData.State, Roles = "auditor")]
    public sealed class Deed([FromKeyedServices("notes")] IReplicatedDictionary<int, string> notes)
        : ReplicatedGrain<DeedState>,
            IDeed,
            IRemindable
    {
        public Task<int> Assign(string owner)
        {
            (State.Owner, State.Owners) = (owner, State.Owners + 1);
            return owner.Length > 0
                ? Task.FromResult(State.Owners)
                : throw new InvalidOperationException("A deed needs an owner.");
        }

        public Task Note(string text) => Task.FromResult(notes[notes.Count] = text);

        public Task Survey(int length, string mark) => Task.FromResult(State.Map = new string('.', length) + mark);

        public Task Idle() => Task.CompletedTask;

        public Task<LookalikePage> ReadHistory() => Task.FromResult(new LookalikePage("Deed", Key, []));

        public Task Lapse() =>
            RegisterOrUpdateReminder("lapse", TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan);

        public Task Cancel() => ClearStateAsync();

        public Task<string> Owner() => Task.FromResult(State.Owner);

        public Task ReceiveReminder(string reminderName, TickStatus status) => Assign("nobody");
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State, Roles = "auditor")]
    public sealed class Notary : ReplicatedGrain, INotary
    {
        [Id(0)]
        private int _fees;

        public async Task<bool> Convey(string deed, string owner)
        {
            _fees = checked(_fees + 1);
            try
            {
                return await GrainFactory.GetGrain<IDeed>(deed).Assign(owner) > 0;
            }
            catch (InvalidOperationException)
            {
                return false;
            }
        }
    }
}
