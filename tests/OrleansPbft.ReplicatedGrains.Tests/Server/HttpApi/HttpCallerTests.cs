using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Server;
using static System.Net.HttpStatusCode;
using static OrleansPbft.ReplicatedGrains.Tests.CallerEchoSilo;
using static OrleansPbft.ReplicatedGrains.Tests.CallerTests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The rights of those who call through a silo: its operator, its application, and their users.</summary>
[Trait("Category", "Long")]
public sealed partial class HttpCallerTests(CallerEchoSilo silo) : IClassFixture<CallerEchoSilo>, IAsyncLifetime
{
    private const string Ada = $$"""{"name":"{{AdaName}}","roles":["teller","admin"]}""";
    private const string Bob = """{"name":"bob@bank","roles":["teller"]}""";
    private const string Eve = """{"name":"\u00e8ve@bank","roles":[]}""";
    private const string Who = "POST grains/CallerEchoGrain/Who?key=a";
    private const string EventsOfBob = "GET grains/CallerEchoGrain/events?key=bob@bank";

    /// <summary>The class allows these reads only to Bob.</summary>
    private static readonly string[] ReadsOfBob =
    [
        "GET grains/CallerEchoGrain/state?key=bob@bank",
        "GET grains/CallerEchoGrain/history?key=bob@bank",
        """POST grains/CallerEchoGrain/history/proof {"key":"bob@bank","number":1}""",
        "GET grains/CallerEchoGrain/indexes/Notes?value=bob@bank",
        "GET grains/CallerEchoGrain/indexes/Notes/states?value=bob@bank",
        EventsOfBob,
    ];

    private static readonly string[] ProtectedReads =
    [
        .. ReadsOfBob,
        "GET grains/CallerEchoGrain/keys",
        "GET grains/CallerEchoGrain/states",
        "GET grains/CallerEchoGrain/entries?key=bob@bank&collection=any",
        "GET grains/CallerEchoGrain/indexes/Notes/unindexed",
        "GET grains/CallerEchoGrain/migration",
    ];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await silo.Web.SetRolesAsync(silo.Id, "silo", [], Cancelled);
        await silo.Web.AllowUsersAsync(silo.Id, Grant, Cancelled);
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task A_silo_calls_with_its_own_keys_and_a_user_sees_only_its_own_part_of_the_ledger()
    {
        var orleans = silo.Services.GetRequiredService<IClusterClient>();
        var web = silo.Web;
        await web.SetRolesAsync(web.Id, "web", ["admin"], Cancelled);
        await web.AllowUsersAsync(web.Id, Grant, Cancelled);

        RequestContext.Set("user", AdaName);
        Assert.Equal("silo by silo []", await orleans.GetGrain<ICallerEchoGrain>("a").Who());
        Assert.Equal("silo by silo []", await orleans.GetGrain<ICallerEchoGrain>("a").WithCallId("id").Who());
        Assert.Equal(
            "silo by silo []",
            await silo.Services.GetRequiredService<IPbftClient>().GetGrain<ICallerEchoGrain>("a").Who()
        );

        var ada = ForUser(web, "ada");
        var call = ada.WithReceipt();
        Assert.Equal(AsAda, await call.GetGrain<ICallerEchoGrain>("a").Who());
        var index = call.LedgerIndex!.Value;
        Assert.NotNull((await ada.GetReceiptAsync(index, Cancelled)).Verify(web.Cluster).Entry.Call);
        Assert.Null((await ForUser(web, "eve").GetReceiptAsync(index, Cancelled)).Verify(web.Cluster).Entry.Call);
        await Assert.ThrowsAsync<NotSupportedException>(() => new LedgerClient(ada).EraseAsync(index, Cancelled));
        var ofOtherKey = new LedgerClient(silo.Services.GetRequiredService<IPbftClient>());
        Assert.False(await ofOtherKey.IsErasedAsync(index, Cancelled));
        await new LedgerClient(web).EraseAsync(index, Cancelled);
        Assert.True(await ofOtherKey.IsErasedAsync(index, Cancelled));
    }

    [Fact]
    public async Task The_operator_has_only_the_rights_of_the_user_that_it_names()
    {
        await silo.Web.AllowUsersAsync(silo.Id, users: null, Cancelled);

        await ExpectAsync(Who, user: null, OK, "silo by silo []");
        await ExpectAsync(Who, Ada, Forbidden, "is not allowed to call on behalf of users");
        await silo.Web.AllowUsersAsync(silo.Id, Grant, Cancelled);
        await ExpectAsync(Who, Ada, OK, "ada@bank by silo [teller]");
        await ExpectAsync(Who, Eve, OK, "ève@bank by silo []");
        await ExpectAsync(Who, """{"name":"ada@bank"}""", OK, "ada@bank by silo []");
        await ExpectAsync(Who, """{"name":"ada@rival","roles":[]}""", Forbidden, "@bank");
        await ExpectAsync("POST grains/CallerEchoGrain/Recur?key=a", Eve, Forbidden, "the role teller");

        await ExpectAsync($"POST grains/CallerEchoGrain/Note?key={AdaName}", Ada, OK, "ledgerIndex");
        await ExpectAsync($"GET grains/CallerEchoGrain/state?key={AdaName}", Ada, OK, "by silo");
        await ExpectAsync("GET grains/CallerEchoGrain/keys", user: null, OK, AdaName);
        await ExpectAsync("GET grains/CallerEchoGrain/keys", Eve, Forbidden, "may not read");
        foreach (var read in new[] { "state?", "events?", "entries?collection=any&" })
            await ExpectAsync($"GET grains/CallerEchoGrain/{read}key={AdaName}", Eve, Forbidden, "may not read");
        await ExpectAsync("GET grains/CallerEchoGrain/state?key=a", Ada, Forbidden, "The user ada@bank of");
        await ExpectAsync("GET grains/CallerEchoGrain/state?key=a", Ada, Forbidden, "the State of CallerEchoGrain/a.");

        const string Find = $"GET grains/CallerEchoGrain/indexes/Notes?value={AdaName}";
        await ExpectAsync($"{Find}&value=1", Ada, OK, AdaName);
        await ExpectAsync($"{Find}&from=2", Ada, OK, "[]");
        await ExpectAsync($"{Find}&before=two", Ada, BadRequest, "Int32");
        await ExpectAsync($"{Find}&local=true", Ada, BadRequest, "only for the operator");
        await ExpectAsync(Find, Eve, Forbidden, "may not query");
        await ExpectAsync("GET grains/CallerEchoGrain/indexes/Notes?value=@bank", Eve, OK, "[]");
        await ExpectAsync("GET grains/CallerEchoGrain/history?key=@bank", Eve, OK, "[]");
        await ExpectAsync("GET grains/CallerEchoGrain/history?key=@rival", Eve, Forbidden, "must be an owner");
        await ExpectAsync(Find, user: null, Forbidden, "may not query");
        await ExpectAsync($"{Find}&local=true", user: null, OK, AdaName);
        await ExpectAsync(Find, user: null, Forbidden, "The client silo (");
        await ExpectAsync(Find, Ada, OK, "\"next\":null");
        const string State = $$"""{"key":"{{AdaName}}","state":{"$fields":{"seen":[""";
        await ExpectAsync($"GET grains/CallerEchoGrain/indexes/Notes/states?value={AdaName}", Ada, OK, State);
        await ExpectAsync($"GET grains/CallerEchoGrain/indexes/Notes/states?value={AdaName}", user: null, OK, State);
        await ExpectAsync("GET grains/CallerEchoGrain/states", user: null, OK, State);
        await ExpectAsync("GET grains/CallerEchoGrain/indexes", Ada, OK, "Ready");
        await ExpectAsync("GET grains/CallerEchoGrain/indexes/Notes/unindexed", user: null, OK, "[]");
        await ExpectAsync("GET grains/CallerEchoGrain/migration?after=a", user: null, OK, "\"isScanning\":false");
        await ExpectAsync($"GET {HttpApi.OpenApiPath}", user: null, OK, nameof(FailedMigration));
        await ExpectAsync($"GET {HttpApi.OpenApiPath}", user: null, OK, "Notes(String Owner, Int32 Count)");
        await ExpectAsync("GET grains/caller", Ada, OK, "[\"teller\"]");
        await ExpectAsync("GET grains/CallerEchoGrain/methods", Eve, OK, "clients with the role teller");

        await ExpectAsync(Who, """{"name":"a@b.org@bank"}""", Forbidden, "%40");
        await ExpectAsync("POST relay {}", user: null, UnsupportedMediaType, SignedCall.MediaType);

        // None of these may fall back on the rights of the silo or its operator.
        foreach (var malformed in new[] { "", "null", AdaName, $"{Eve},{Ada}", """{"name":null,"roles":[]}""" })
            await ExpectAsync(Who, malformed, BadRequest, "must be JSON");
        var inBody = ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Who)) with
        {
            User = new(AdaName, []),
        };
        await ExpectAsync(Untyped(inBody), user: null, BadRequest, "not in the body");

        Task ExpectAsync(string line, string? user, HttpStatusCode status, string part) =>
            silo.ExpectAsync(Operator, line, user, status, part);
    }

    [Fact]
    public async Task A_user_and_the_operator_look_up_a_call_by_its_id()
    {
        const string Ask = "GET grains/outcome?id=deal-77";
        var note = new GrainCall("CallerEchoGrain", "ida@bank", "Note", [], "deal-77");
        const string Ida = """{"name":"ida@bank","roles":["teller"]}""";
        await silo.ExpectAsync(Application, Untyped(note), Ida, OK, "sequence");

        await silo.ExpectAsync(Application, Ask, Ida, OK, "\"status\":\"Done\"");
        await silo.ExpectAsync(Application, Ask, Eve, OK, "\"status\":\"NotRecorded\"");
        await silo.ExpectAsync(Application, $"{Ask}&user=ida@bank", Eve, Forbidden, "may not ask");
        await silo.ExpectAsync(Operator, $"{Ask}&client=nobody", user: null, BadRequest, "No key has that name");
        await silo.ExpectAsync(
            Application,
            "GET grains/CallerEchoGrain/history?key=ida@bank",
            Ida,
            OK,
            "\"callId\":\"deal-77\""
        );
        await HostTests.EventuallyAsync(async () =>
        {
            using var outcome = await silo.SendAsync(Operator, $"{Ask}&user=ida@bank");
            using var calls = await silo.SendAsync(Operator, "GET grains/calls");
            return (await outcome.Content.ReadAsStringAsync(Cancelled)).Contains("\"status\":\"Done\"")
                && (await calls.Content.ReadAsStringAsync(Cancelled)).Contains("\"callId\":\"deal-77\"");
        });
    }

    /// <summary>Asks every endpoint with each of its methods, so a new one is tested as soon as it exists.</summary>
    [Fact]
    public async Task The_application_token_reaches_only_grains_and_public_endpoints()
    {
        var reached = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var endpoint in silo.Server.Endpoints.OfType<RouteEndpoint>())
        {
            var route = endpoint.RoutePattern.RawText!;
            foreach (var method in endpoint.Metadata.GetMetadata<IHttpMethodMetadata>()?.HttpMethods ?? ["GET"])
            {
                var line = $"{method} {Regex.Replace(route, "{.*?}", "0")}";
                if (await StatusOfAsync("a-strangers-token", line) != Unauthorized)
                    continue; // OwnHostTests lists what is open to everybody
                using var answer = await silo.SendAsync(Application, line);
                if (answer.StatusCode == Unauthorized)
                    continue; // this route wants the code of a link
                if (
                    answer.IsSuccessStatusCode
                    || !(await answer.Content.ReadAsStringAsync(Cancelled)).Contains(
                        "\"operator-only\"",
                        StringComparison.Ordinal
                    )
                )
                    reached.Add($"{method} {route.TrimEnd('/')}");
            }
        }

        Assert.Equal(
            [
                "GET /openapi/{documentName}.json",
                "GET /v1/grains",
                "GET /v1/grains/caller",
                "GET /v1/grains/outcome",
                "GET /v1/grains/{grain}/entries",
                "GET /v1/grains/{grain}/entries/{collection}",
                "GET /v1/grains/{grain}/events",
                "GET /v1/grains/{grain}/history",
                "GET /v1/grains/{grain}/indexes",
                "GET /v1/grains/{grain}/indexes/{index}",
                "GET /v1/grains/{grain}/indexes/{index}/states",
                "GET /v1/grains/{grain}/indexes/{index}/unindexed",
                "GET /v1/grains/{grain}/keys",
                "GET /v1/grains/{grain}/methods",
                "GET /v1/grains/{grain}/migration",
                "GET /v1/grains/{grain}/state",
                "GET /v1/grains/{grain}/states",
                "GET /v1/relay",
                "POST /v1/grains",
                "POST /v1/grains/{grain}/history/proof",
                "POST /v1/grains/{grain}/{method}",
                "POST /v1/relay",
                "POST /v1/relay/files",
            ],
            reached
        );
        Assert.Equal(MethodNotAllowed, await StatusOfAsync(Application, "GET grains/CallerEchoGrain/Who?key=a"));
    }

    [Fact]
    public async Task The_application_calls_and_reads_under_the_rules_of_the_grain()
    {
        await silo.ExpectAsync(Application, Who, Bob, OK, "bob@bank by silo [teller]");
        await silo.ExpectAsync(Application, Who, user: null, OK, "silo by silo []");
        await silo.ExpectAsync(
            Application,
            "POST grains/CallerEchoGrain/Note?key=bob@bank&receipt=true",
            Bob,
            OK,
            "ledgerIndex"
        );

        foreach (var read in ReadsOfBob)
            Assert.Equal((read, OK), (read, await StatusOfAsync(Application, read, Bob)));
        foreach (var user in new[] { Eve, null })
        {
            await silo.ExpectAsync(
                Application,
                "POST grains/CallerEchoGrain/Recur?key=a",
                user,
                Forbidden,
                "the role teller"
            );
            foreach (var read in ProtectedReads)
                await silo.ExpectAsync(Application, read, user, Forbidden, "\"forbidden\"");
        }
    }

    [Fact]
    public async Task The_application_cannot_use_the_silos_key_for_anything_but_grains()
    {
        string[] ofTheKey =
        [
            $"GET grains/{HistoryText.Names}/history?key={HistoryText.NoDomain}",
            $$"""POST grains/{{HistoryText.Names}}/history/proof {"key":"{{HistoryText.NoDomain}}","number":1}""",
            $"GET grains/{ObserverCall.Log}/events",
            """POST grains/CallerEchoGrain/Greet?key=a {"observer":"/any"}""",
        ];
        GrainCall[] builtIn =
        [
            GrainCall.ListClients(""),
            GrainCall.SetRoles($"{silo.Id}", "silo", ["admin"]),
            GrainCall.AllowUsers($"{silo.Id}", Grant),
            GrainCall.Answer(Guid.Empty, "", []),
            GrainCall.Remind,
        ];

        foreach (var line in ofTheKey)
        {
            Assert.Equal((line, OK), (line, await StatusOfAsync(Operator, line)));
            Assert.Equal((line, BadRequest), (line, await StatusOfAsync(Application, line)));
        }

        foreach (var call in builtIn)
        {
            await silo.ExpectAsync(Application, Untyped(call), user: null, BadRequest, "There is no grain");
            await silo.ExpectAsync(
                Application,
                Untyped(call with { Grain = "CallerEchoGrain" }),
                user: null,
                BadRequest,
                "has no method"
            );
        }
    }

    [Fact]
    public async Task Only_the_operator_gets_the_consents_of_the_silos_key()
    {
        await silo.Web.RemoveRolesAsync(silo.Id, Cancelled);

        await silo.ExpectAsync(Operator, "GET grains/caller", user: null, OK, "consents");
        Assert.DoesNotContain(
            "consents",
            await silo.ExpectAsync(Application, "GET grains/caller", user: null, OK, $"{silo.Id}")
        );
    }

    [Fact]
    public async Task Each_read_counts_as_an_operation_but_an_open_stream_does_not()
    {
        var (one, others) = (new TaskCompletionSource(), new TaskCompletionSource());
        List<Task> held = [];
        try
        {
            while (held.Count < MaxOperations)
                await TryHoldAsync(held is [] ? one.Task : others.Task);
            foreach (
                var line in ProtectedReads.Concat([Who, "GET grains/caller", "GET grains/CallerEchoGrain/methods"])
            )
                await silo.ExpectAsync(Application, line, Bob, TooManyRequests, "MaxOperationsInFlight");

            one.SetResult();
            await held[0];
            using var stream = await silo.SendAsync(Application, EventsOfBob, Bob);

            Assert.Equal((OK, OK), (stream.StatusCode, await StatusOfAsync(Application, Who, Bob)));
        }
        finally
        {
            one.TrySetResult();
            others.SetResult();
            await Task.WhenAll(held);
        }

        // A request of an earlier test may still count, although its answer has arrived.
        async Task TryHoldAsync(Task end)
        {
            var request = new DefaultHttpContext { RequestServices = silo.Server.Services };
            request.SetEndpoint(new(requestDelegate: null, new(OperationLimiter.Marker), "held"));
            var served = silo.Server.Services.GetRequiredService<OperationLimiter>().ServeAsync(request, _ => end);
            if (request.Response.StatusCode == StatusCodes.Status200OK)
                held.Add(served);
            await Task.Yield();
        }
    }

    [Fact]
    public async Task OpenAPI_names_the_tokens_and_the_user_of_each_operation()
    {
        var document = JsonElement.Parse(
            await silo.ExpectAsync(
                Application,
                $"GET {HttpApi.OpenApiPath}",
                user: null,
                OK,
                "CallerEchoGrainEventAnnounced"
            )
        );
        var schemes = document.GetProperty("components").GetProperty("securitySchemes");
        var paths = document.GetProperty("paths");

        Assert.Equal("bearer", schemes.GetProperty("applicationToken").GetProperty("scheme").GetString());
        Assert.Equal(["operatorToken"], TokensOf(paths.GetProperty("/v1/backup").GetProperty("post")));
        Assert.True(paths.TryGetProperty("/v1/grains/CallerEchoGrain/events", out _));
        foreach (
            var path in paths.EnumerateObject().Where(static path => path.Name.Split('/') is [_, _, "grains", _, _, ..])
        )
        {
            var operation = Assert.Single(path.Value.EnumerateObject()).Value;
            Assert.Equal(["applicationToken", "operatorToken"], TokensOf(operation));
            Assert.Contains(GrainCaller.Header, $"{operation.GetProperty("parameters")}");
            Assert.True(operation.GetProperty("responses").TryGetProperty("403", out _));
        }

        static IEnumerable<string> TokensOf(JsonElement operation) =>
            operation
                .GetProperty("security")
                .EnumerateArray()
                .Select(static scheme => scheme.EnumerateObject().Single().Name);
    }

    private static string Untyped(GrainCall call) => $"POST grains {Encoding.UTF8.GetString(call.Encode())}";

    private async Task<HttpStatusCode> StatusOfAsync(string token, string line, string? user = null)
    {
        using var response = await silo.SendAsync(token, line, user);
        return response.StatusCode;
    }
}
