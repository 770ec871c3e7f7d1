using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using OrleansPbft.Server;
using static System.Net.HttpStatusCode;
using static OrleansPbft.ReplicatedGrains.Tests.CallerEchoSilo;
using static OrleansPbft.ReplicatedGrains.Tests.CallerTests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Each route honours an input, or refuses it.</summary>
public sealed partial class HttpCallerTests
{
    private const string IdHeader = "Idempotency-Key";

    private static readonly string[] Preconditions =
    [
        "If-Match",
        "If-None-Match",
        "If-Modified-Since",
        "If-Unmodified-Since",
        "If-Range",
    ];

    [Fact]
    public async Task Each_operation_refuses_the_inputs_that_the_OpenAPI_document_does_not_give_it()
    {
        var document = JsonNode.Parse(await AnswerAsync($"GET {HttpApi.OpenApiPath}", OK))!;
        List<string> walked = [];
        foreach (var (path, item) in document["paths"]!.AsObject())
        {
            foreach (var (method, operation) in item!.AsObject())
            {
                walked.Add($"{method.ToUpperInvariant()} {Regex.Replace(path, "{.*?}", "0")}");
                await AssertRefusesOtherInputsAsync(walked[^1], operation!);
            }
        }

        Assert.Contains("DELETE /v1/kv/0", walked);
        Assert.Contains("POST /v1/relay", walked);
        Assert.Contains("POST /v1/grains/CallerEchoGrain/Note", walked);
    }

    [Fact]
    public async Task Both_routes_of_calls_take_the_same_id_from_the_header_or_the_body()
    {
        await AnswerAsync(NoteOf("once"), OK, (IdHeader, "invoice"));
        await AnswerAsync(NoteOf("once"), OK, (IdHeader, "invoice"));
        await AnswerAsync(NoteOf("once"), OK, (IdHeader, "\"invoice\""));
        await AnswerAsync(NoteOf("once", id: "invoice"), OK);
        await AnswerAsync(NoteOf("once", id: "invoice"), OK, (IdHeader, "invoice"));
        await AnswerAsync("POST grains/CallerEchoGrain/Note?key=once", OK, (IdHeader, "invoice"));
        await AnswerAsync(NoteOf("once", id: @"2027\1"), OK);
        await AnswerAsync(NoteOf("once"), OK, (IdHeader, @"2027\1"));

        Assert.Equal(2, (await SeenByAsync("once")).Length);
    }

    [Fact]
    public async Task Only_the_outcome_of_an_id_says_that_the_call_has_not_run()
    {
        const string Recur = "POST grains/CallerEchoGrain/Recur?key=settled";
        var stranger = (GrainCaller.Header, """{"name":"eve@rival","roles":[]}""");

        Assert.Equal(("forbidden", false), await ProblemAsync(Recur, Forbidden, (GrainCaller.Header, Eve)));
        Assert.Equal(("outcome-unknown", true), await ProblemAsync(Recur, ServiceUnavailable, stranger));
        Assert.Equal(("malformed", true), await ProblemAsync("POST grains/CallerEchoGrain/Gone?key=a", BadRequest));

        async Task<(string, bool)> ProblemAsync(string line, HttpStatusCode status, params (string, string)[] headers)
        {
            var problem = JsonNode.Parse(await AnswerAsync(line, status, [(IdHeader, "settled"), .. headers]))!;
            return ($"{problem["code"]}", (bool)problem["mayHaveExecuted"]!);
        }
    }

    [Fact]
    public async Task The_operator_finds_a_call_by_its_id_alone_and_that_of_a_user_with_her_name()
    {
        const string Note = "POST grains/CallerEchoGrain/Note?key=sought";
        var eve = $"{JsonNode.Parse(Eve)!["name"]}";
        await AnswerAsync(Note, OK, (IdHeader, "sought"));
        await AnswerAsync(
            "POST grains/CallerEchoGrain/Recur?key=sought",
            Forbidden,
            (IdHeader, "sought"),
            (GrainCaller.Header, Eve)
        );

        Assert.Equal(["Done "], await FindAsync("sought"));
        Assert.Equal(["Done ", $"Failed {eve}"], await FindAsync($"sought&caller={eve}"));
        Assert.Empty(await FindAsync("unused"));
        await silo.ExpectAsync(Application, "GET grains/outcomes?id=sought", user: null, Forbidden, "operator-only");

        async Task<IEnumerable<string>> FindAsync(string query) =>
            JsonNode
                .Parse(await AnswerAsync($"GET grains/outcomes?id={query}", OK))!
                .AsArray()
                .Select(static found => $"{found!["outcome"]!["status"]} {found["user"]}");
    }

    [Fact]
    public async Task A_refused_request_executes_nothing()
    {
        const string Note = "POST grains/CallerEchoGrain/Note?key=refused";

        Assert.Contains("differs", await AnswerAsync(NoteOf("refused", id: "a"), BadRequest, (IdHeader, "b")));
        await AnswerAsync(NoteOf("refused"), BadRequest, (IdHeader, ""));
        await AnswerAsync($"{Note}&id=a", BadRequest);
        await AnswerAsync($"{Note}&receipt=true&Receipt=false", BadRequest);
        await AnswerAsync(Note, BadRequest, ("If-Match", "\"1\""));
        Assert.Contains("occurs 2 times", await SendLinesAsync(Note, $"{IdHeader}: a\r\n{IdHeader}: b"));
        Assert.Contains("Content-Range", await SendLinesAsync(Note, "Content-Range: bytes 0-1/4"));
        Assert.Empty(await SeenByAsync("refused"));

        await AnswerAsync(Note, OK);
        Assert.Single(await SeenByAsync("refused"));
    }

    [Fact]
    public async Task A_name_is_honoured_in_any_case_and_a_read_may_have_a_precondition()
    {
        await AnswerAsync("POST grains/CallerEchoGrain/Note?KEY=upper", OK);

        Assert.Single(await SeenByAsync("upper"));
        await AnswerAsync("GET status", OK, ("If-None-Match", "\"cached\""));
    }

    [Fact]
    public async Task An_empty_version_and_a_wrong_position_or_limit_of_a_stream_are_refused()
    {
        await AnswerAsync("GET events", BadRequest, ("Accept", "text/event-stream, */*"), ("Last-Event-ID", "x"));
        Assert.Contains("ifVersion", await AnswerAsync("DELETE kv/a?ifVersion=", BadRequest));
        Assert.Contains(
            "no limit",
            await AnswerAsync("GET events?limit=1", BadRequest, ("Accept", "text/event-stream, */*"))
        );
    }

    [Theory]
    [InlineData("""PUT kv/null {"value":"a","ifVersion":null}""")]
    [InlineData("""PUT kv/null {"value":"a","valueBase64":null}""")]
    [InlineData("""PUT kv/null {"value":null,"valueBase64":"YQ=="}""")]
    [InlineData("""POST kv/null/increment {"by":null}""")]
    [InlineData("""POST grains {"grain":"CallerEchoGrain","key":"null","call":"Note","args":[],"id":null}""")]
    [InlineData("POST grains/CallerEchoGrain/Note?key=null null")]
    public async Task Null_never_stands_for_an_input_that_is_left_out(string line)
    {
        Assert.Contains("Send a", await DetailAsync(line));
        Assert.Empty(await SeenByAsync("null"));
    }

    [Theory]
    [InlineData("""{"name":"eve@web","roles":null}""")]
    [InlineData("""{"name":"eve@web","roles":[null]}""")]
    public async Task A_users_roles_are_never_null(string user) =>
        Assert.Contains("must be JSON", await DetailAsync("GET grains/caller", (GrainCaller.Header, user)));

    private static string NoteOf(string key, string? id = null) =>
        Untyped(ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Note)) with { Key = key, Id = id });

    /// <remarks>Each request has an input that is refused, so none changes the shared silo.</remarks>
    private async Task AssertRefusesOtherInputsAsync(string line, JsonNode operation)
    {
        var parameters = (operation["parameters"]?.AsArray() ?? []).ToLookup(static one => $"{one!["in"]}");
        var query = parameters["query"]
            .ToDictionary(static one => $"{one!["name"]}", static one => $"{one!["schema"]!["type"]}");
        var known = query.Count == 0 ? "none" : string.Join(", ", query.Keys);
        Assert.Equal(
            (line, $"This path has no parameter 'other'. It has: {known}."),
            (line, await DetailAsync($"{line}?other=1"))
        );

        // The query is checked in its order, so a later unknown parameter shows that a repetition has passed.
        foreach (var (name, type) in query)
            Assert.Contains(
                type is "array" ? "'other'" : $"'{name}' occurs 2 times",
                await DetailAsync($"{line}?{name}=1&{name}=2&other=1")
            );

        var headers = parameters["header"].Select(static one => $"{one!["name"]}").ToArray();
        string[] meaningful =
        [
            IdHeader,
            GrainCaller.Header,
            .. line.StartsWith("GET", StringComparison.Ordinal) ? [] : Preconditions,
        ];
        foreach (var header in meaningful.Except(headers))
            Assert.Contains($"does not support the header {header},", await DetailAsync(line, (header, "1")));
        if (headers.Contains(GrainCaller.Header))
            Assert.DoesNotContain("does not support", await DetailAsync(line, (GrainCaller.Header, "malformed")));

        // A method without parameters takes an empty object, as all methods share one route.
        if (operation["requestBody"] is null && !headers.Contains(IdHeader))
            Assert.Contains("accepts no body", await DetailAsync($$"""{{line}} {"ifVersion":1}"""));
    }

    private async Task<string> DetailAsync(string line, params (string, string)[] headers)
    {
        var problem = JsonNode.Parse(await AnswerAsync(line, BadRequest, headers))!;
        Assert.Equal("malformed", $"{problem["code"]}");
        return $"{problem["detail"]}";
    }

    private async Task<string> AnswerAsync(string line, HttpStatusCode status, params (string, string)[] headers)
    {
        using var response = await silo.SendAsync(Operator, line, headers);
        Assert.Equal((line, status), (line, response.StatusCode));
        return await response.Content.ReadAsStringAsync(Cancelled);
    }

    /// <summary>Sends headers as they are written. HttpClient would join the values of one name.</summary>
    private async Task<string> SendLinesAsync(string line, string headers)
    {
        var address = new Uri(silo.Server.Urls.First());
        using var client = new TcpClient(address.Host, address.Port);
        var request =
            $"{line.Replace(" ", " /v1/", StringComparison.Ordinal)} HTTP/1.1\r\nHost: {address.Authority}\r\nAuthorization: Bearer {Operator}\r\nConnection: close\r\n{headers}\r\n\r\n";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), Cancelled);
        using var response = new StreamReader(client.GetStream());
        return await response.ReadToEndAsync(Cancelled);
    }

    private Task<string[]> SeenByAsync(string key) => silo.Web.GetGrain<ICallerEchoGrain>(key).Seen();
}
