using System.Buffers.Text;
using System.Net;
using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Tests;
using static System.Net.HttpStatusCode;
using static OrleansPbft.ReplicatedGrains.Tests.CallerEchoSilo;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The API follows RFC 9110, and a faulty request gets a short problem document.</summary>
public sealed partial class HttpCallerTests
{
    private const string Echo = "grains/CallerEchoGrain";

    [Theory]
    [InlineData("Content-Type", "application/json; charset=\"utf-8\"", OK)]
    [InlineData("Content-Type", "Application/JSON;CHARSET=UTF-8", OK)]
    [InlineData("Content-Type", "application/json", OK)]
    [InlineData("Content-Type", "application/json; charset=utf8", UnsupportedMediaType)]
    [InlineData("Content-Type", "application/json; charset=us-ascii", UnsupportedMediaType)]
    [InlineData("Content-Type", "application/merge-patch+json; charset=\"iso-8859-1\"", UnsupportedMediaType)]
    [InlineData("Content-Encoding", "gzip", UnsupportedMediaType)]
    public async Task A_body_is_read_as_UTF8_or_refused(string header, string value, HttpStatusCode status)
    {
        var key = $"caf\u00E9-{Guid.NewGuid()}";

        await AnswerAsync(
            $$"""POST grains {"grain":"CallerEchoGrain","key":"{{key}}","call":"Note","args":[]}""",
            status,
            (header, value)
        );

        Assert.Equal(status == OK ? 1 : 0, (await SeenByAsync(key)).Length);
    }

    [Theory]
    [InlineData("GET grains/Nope/events", "text/event-stream", BadRequest, "rejected")]
    [InlineData("GET receipts/99999999", "text/plain", BadRequest, "rejected")]
    [InlineData("GET events?after=-5", "text/event-stream", BadRequest, "malformed")]
    [InlineData($"GET {Echo}/entries?key=a&collection=%00", "*/*", BadRequest, "malformed")]
    [InlineData("GET /openapi/v2.json", "*/*", NotFound, "not-found")]
    [InlineData("GET nowhere", "text/html", NotFound, "not-found")]
    [InlineData("PATCH status", "text/html", MethodNotAllowed, "malformed")]
    [InlineData("POST relay {}", "text/plain", UnsupportedMediaType, "malformed")]
    public async Task An_error_has_its_problem_document_whatever_the_caller_accepts(
        string line,
        string accept,
        HttpStatusCode status,
        string code
    ) => Assert.Equal(code, $"{JsonNode.Parse(await AnswerAsync(line, status, ("Accept", accept)))!["code"]}");

    [Fact]
    public async Task A_caller_that_accepts_no_JSON_also_learns_that_a_call_id_may_have_run() =>
        Assert.Contains(
            "\"mayHaveExecuted\":true",
            await AnswerAsync($"POST {Echo}/Note?key=a&b=c", BadRequest, (IdHeader, "a"), ("Accept", "text/plain"))
        );

    [Theory]
    [InlineData("caf%E9")]
    [InlineData("%ED%A0%80")]
    [InlineData("100%")]
    [InlineData("%u00E9")]
    public async Task A_bad_escape_in_a_query_names_no_grain(string key)
    {
        Assert.Contains("percent-encoding", await SendLinesAsync($"POST {Echo}/Note?key={key}", "Content-Length: 0"));

        Assert.Empty(await SeenByAsync(key));
    }

    [Fact]
    public async Task The_longest_keys_and_their_cursors_fit_into_a_request()
    {
        string[] keys = [new('\u9F98', GrainInterface.MaxKeyChars), new('\u9F99', GrainInterface.MaxKeyChars)];
        var (first, second) = (Uri.EscapeDataString(keys[0]), Uri.EscapeDataString(keys[1]));
        await AnswerAsync($"POST {Echo}/Note?key={first}", OK);
        await AnswerAsync($"POST {Echo}/Note?key={second}", OK);

        Assert.NotNull(JsonNode.Parse(await AnswerAsync($"GET {Echo}/state?key={first}", OK)));
        var page = JsonNode.Parse(await AnswerAsync($"GET {Echo}/keys?limit=1&after={first}", OK))!;
        Assert.Equal(keys[1], $"{page["keys"]![0]}");

        // A cursor is a row's key in base64. A query of an index has up to eight parts, and two bounds for the last.
        const int Names = 1024;
        const int OfEntries = (4 * 9 * GrainInterface.MaxKeyChars) + (4 * GrainInterface.MaxKeyChars);
        const int OfIndex = (10 * 9 * GrainIndex.MaxQueryChars) + (Row.MaxKeyBytes * 4 / 3);
        Assert.InRange(Names + Math.Max(OfEntries, OfIndex), 0, HttpApi.MaxRequestLineBytes);
        await AnswerAsync($"GET {Echo}/keys?after={new string('a', HttpApi.MaxRequestLineBytes - Names)}", OK);
    }

    [Theory]
    [InlineData("GET failed-work?after=")]
    [InlineData("GET outbox?after=")]
    public Task An_empty_cursor_asks_for_the_first_page(string line) => AnswerAsync(line, OK);

    [Theory]
    [InlineData(ServiceJson.MaxArgumentDepth, false)]
    [InlineData(ServiceJson.MaxArgumentDepth + 1, true)]
    [InlineData(100, true)]
    public async Task An_argument_that_nests_too_deeply_is_refused_for_that(int levels, bool isTooDeep)
    {
        var arguments = $$"""{"other":{{new string('[', levels)}}{{new string(']', levels)}}}""";
        string[] lines =
        [
            $"POST {Echo}/Tell?key=deep {arguments}",
            $$"""POST grains {"grain":"CallerEchoGrain","key":"deep","call":"Tell","args":{{arguments}}}""",
        ];

        foreach (var line in lines)
        {
            var detail = $"{JsonNode.Parse(await AnswerAsync(line, BadRequest))!["detail"]}";
            Assert.Equal(isTooDeep, detail == ServiceJson.TooDeep);
            Assert.DoesNotContain("not valid JSON", detail);
        }
    }

    [Theory]
    [InlineData("""POST grains {"grain":"CallerEchoGrain","key":"a","call":"LONG","args":[]}""")]
    [InlineData("""POST grains {"grain":"LONG","key":"a","call":"Note","args":[]}""")]
    [InlineData("""POST failed-work/retry {"LONG":1}""")]
    [InlineData($"POST {Echo}/LONG?key=a")]
    [InlineData($"GET {Echo}/keys?limit=LONG")]
    [InlineData("GET status?LONG=1")]
    [InlineData("GET traces/LONG")]
    [InlineData("GET grains/LONG/events")]
    [InlineData($"GET {Echo}/indexes/LONG")]
    [InlineData("GET grains/LONG/state?key=a")]
    public async Task An_error_does_not_grow_with_its_input(string line)
    {
        using var response = await silo.SendAsync(
            Operator,
            line.Replace("LONG", new('x', 40_000), StringComparison.Ordinal)
        );

        Assert.Contains(response.StatusCode, new[] { BadRequest, NotFound });
        Assert.InRange((await response.Content.ReadAsStringAsync(Cancelled)).Length, 100, 1000);
    }

    [Theory]
    [InlineData($$"""POST {{Echo}}/history/proof {"key":"LONG","number":1}""")]
    [InlineData($$"""POST {{Echo}}/Tell?key=a {"other":"LONG"}""")]
    public async Task An_operation_that_fits_no_request_is_too_large(string line)
    {
        var text = new string('x', silo.Services.GetRequiredService<CurrentEpoch>().Cluster.Options.MaxRequestBytes);

        Assert.Contains(
            "too-large",
            await AnswerAsync(line.Replace("LONG", text, StringComparison.Ordinal), RequestEntityTooLarge)
        );
    }

    [Fact]
    public async Task A_signed_call_that_nests_too_deeply_is_refused_for_that()
    {
        const int Levels = ServiceJson.MaxArgumentDepth + 1;
        var zero = Base64Url.EncodeToString(new byte[32]);
        string[] parts =
        [
            $$$"""{"alg":"ES256","typ":"pbft-call+jwt","jwk":{"kty":"EC","crv":"P-256","x":"{{{zero}}}","y":"{{{zero}}}"}}""",
            $$$"""{"call":{"args":[{{{new string('[', Levels)}}}{{{new string(']', Levels)}}}]}}""",
            "",
        ];
        var token = string.Join(
            '.',
            parts.Select(static part => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(part)))
        );

        Assert.EndsWith(
            ServiceJson.TooDeep,
            await DetailAsync($"POST relay {token}", ("Content-Type", "application/jose"))
        );
    }

    [Fact]
    public async Task Head_gets_the_headers_of_get_and_blocks_no_later_request()
    {
        using HttpClient http = new(new SocketsHttpHandler { MaxConnectionsPerServer = 1 });
        foreach (
            var (path, status, type) in new[]
            {
                ("status", OK, "application/json"),
                ("events", OK, "text/event-stream"),
                ("grains/CallerEchoGrain/events?key=bob@bank", OK, "text/event-stream"),
                ("nothing", NotFound, "application/problem+json"),
                ("status", OK, "application/json"),
            }
        )
        {
            using HttpRequestMessage request = new(HttpMethod.Head, $"{silo.Server.Urls.First()}/v1/{path}");
            request.Headers.Authorization = new("Bearer", Operator);
            request.Headers.Accept.ParseAdd("text/event-stream, */*");
            if (path.Contains("bob", StringComparison.Ordinal))
                request.Headers.Add(GrainCaller.Header, Bob);
            using var response = await http.SendAsync(request, Cancelled).InTime();

            Assert.Equal((status, type), (response.StatusCode, response.Content.Headers.ContentType?.MediaType));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_quiet_stream_repeats_its_position()
    {
        using var response = await silo.SendAsync(Application, $"{EventsOfBob}&after=", Bob);
        response.EnsureSuccessStatusCode();
        var items = SseParser.Create(await response.Content.ReadAsStreamAsync(Cancelled)).EnumerateAsync(Cancelled);

        HashSet<string> positions = [];

        Assert.True(
            await items
                .AnyAsync(item => item.EventType == "position" && !positions.Add(item.Data), Cancelled)
                .AsTask()
                .InTime()
        );
    }
}
