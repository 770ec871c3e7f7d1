using System.Net;
using System.Text.Json;
using OrleansPbft.Admin;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>The history that a real silo process reports: traces, events and rates.</summary>
public sealed class HistoryApiTests(PatientFaultySiloFixture fixture) : IClassFixture<PatientFaultySiloFixture>
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private SiloProcess Silo => fixture.Silo;

    [Fact]
    public async Task The_trace_of_a_new_request_has_the_messages_of_the_paper()
    {
        var (_, put) = await Silo.SendAsync(HttpMethod.Put, "/v1/kv/traced", """{"value":"x"}""");
        var id = $"n{put.GetProperty("sequence").GetInt64()}";

        var trace = await DrawnAsync(id, static trace =>
            trace.Complete
            && trace.Messages.Count(static message => message is { From: >= 0, To: >= 0, ArrivedUs: not null })
                >= 3 + 9 + 12
            && trace.Messages.Count(static message => message is { Kind: "reply", SentUs: not null }) == 4
        );

        Assert.Equal((4, 1, 3), (trace.Replicas, trace.Tolerated, trace.Quorum));
        Assert.Equal([0, 1, 2, 3], trace.Hosted);
        Assert.True(trace.Complete);
        Assert.Equal(1, trace.Requests);
        var (_, list) = await Silo.SendAsync(HttpMethod.Get, "/v1/traces?kind=request&limit=5");
        Assert.InRange(list.GetProperty("items").GetArrayLength(), 1, 5);
        Assert.Contains(list.GetProperty("items").EnumerateArray(), item => item.GetProperty("id").GetString() == id);
        Assert.All(list.GetProperty("items").EnumerateArray(), static item =>
            Assert.EndsWith("Z", item.GetProperty("start").GetString(), StringComparison.Ordinal)
        );
        Assert.Equal(200, (await Silo.SendAsync(HttpMethod.Get, "/v1/traces/last")).Status);
    }

    [Theory]
    [InlineData("/v1/traces/n999999", 404, "not-found")]
    [InlineData("/v1/traces/v7", 404, "not-found")]
    [InlineData("/v1/traces/nonsense", 404, "not-found")]
    [InlineData("/v1/traces?limit=0", 400, "malformed")]
    [InlineData("/v1/traces?limit=many", 400, "malformed")]
    [InlineData("/v1/traces?kind=lunch", 400, "malformed")]
    [InlineData("/v1/events?limit=5000", 400, "malformed")]
    public async Task An_invalid_history_request_is_refused_with_the_reason(string path, int status, string code)
    {
        var (answered, problem) = await Silo.SendAsync(HttpMethod.Get, path);

        Assert.Equal((status, code), (answered, problem.GetProperty("code").GetString()));
        Assert.NotEmpty(problem.GetProperty("detail").GetString()!);
    }

    [Fact]
    public async Task Rates_are_reported_and_a_silo_without_durability_has_no_journal()
    {
        await Silo.SendAsync(HttpMethod.Put, "/v1/kv/rated", """{"value":"x"}""");

        var (_, live) = await Silo.SendAsync(HttpMethod.Get, "/v1/live");
        var (_, journal) = await Silo.SendAsync(HttpMethod.Get, "/v1/journal");

        Assert.Equal(120, live.GetProperty("history").GetArrayLength());
        Assert.True(live.GetProperty("latency").GetProperty("p99Us").GetInt64() > 0);
        Assert.NotEqual(0, live.GetProperty("phases").GetArrayLength());
        Assert.Equal(0, journal.GetProperty("items").GetArrayLength());
    }

    [Fact]
    public async Task An_event_stream_begins_with_the_status_and_resumes_after_the_last_known_event()
    {
        using var listening = CancellationTokenSource.CreateLinkedTokenSource(Cancelled);
        using var stream = await OpenAsync(lastEventId: null, listening.Token);
        var lines = Lines(stream, listening.Token);
        Assert.Equal("event: status", await NextAsync(lines, "event: "));
        Assert.Equal("event: live", await NextAsync(lines, "event: "));

        await Silo.SendAsync(HttpMethod.Post, "/v1/replicas/1/fault", """{"mode":"slow"}""");
        await Silo.SendAsync(HttpMethod.Delete, "/v1/replicas/1/fault");
        var made = JsonElement.Parse(await DataOfAsync(lines, "MadeFaulty"));

        Assert.Equal(
            (1, "fault", "replica 1 has an injected fault: slow"),
            (
                made.GetProperty("replica").GetInt32(),
                made.GetProperty("severity").GetString(),
                made.GetProperty("text").GetString()
            )
        );
        using var again = await OpenAsync(made.GetProperty("id").GetInt64(), listening.Token);
        Assert.Contains(
            "was healed",
            await DataOfAsync(Lines(again, listening.Token), "Healed"),
            StringComparison.Ordinal
        );
        var known = await EventListDocument.FetchAsync(Silo.Address, 1000, Cancelled);
        Assert.Contains(known.Items, static what => what.Kind == "Healed");
        Assert.Equal(known.Items.Select(static what => what.Id).Order(), known.Items.Select(static what => what.Id));
        await listening.CancelAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Streams_are_bounded_and_end_when_the_silo_stops()
    {
        await using var silo = await SiloProcess.StartAsync("--Pbft:Http:MaxEventStreams=2");
        using var one = await OpenAsync(silo, null, Cancelled);
        using var two = await OpenAsync(silo, null, Cancelled);
        using var three = await OpenAsync(silo, null, Cancelled);

        Assert.Equal(
            (HttpStatusCode.OK, HttpStatusCode.OK, HttpStatusCode.TooManyRequests),
            (one.StatusCode, two.StatusCode, three.StatusCode)
        );
        Assert.Contains("MaxEventStreams", await three.Content.ReadAsStringAsync(Cancelled), StringComparison.Ordinal);
        one.Dispose();
        await Poll.UntilNoneAsync(async () =>
        {
            using var next = await OpenAsync(silo, null, Cancelled);
            return next.StatusCode == HttpStatusCode.OK ? null : "a place is free again";
        });
        silo.Process.Signal(ProgramProcess.Terminate);
        Assert.Equal(0, await silo.Process.ExitAsync()); // although a client still listens
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_without_a_recorder_names_the_setting_that_enables_it()
    {
        await using var silo = await SiloProcess.StartAsync("--Pbft:Telemetry:Recorder=false");

        foreach (var path in (string[])["/v1/traces", "/v1/traces/last", "/v1/events", "/v1/live"])
        {
            var (status, problem) = await silo.SendAsync(HttpMethod.Get, path);
            Assert.Equal(404, status);
            Assert.Contains(
                "Pbft:Telemetry:Recorder",
                problem.GetProperty("detail").GetString(),
                StringComparison.Ordinal
            );
        }
    }

    private async Task<TraceDocument> DrawnAsync(string id, Predicate<TraceDocument> isDrawn)
    {
        TraceDocument? trace = null;
        await Poll.UntilNoneAsync(async () =>
            isDrawn(trace = await TraceDocument.FetchAsync(Silo.Address, id, Cancelled))
                ? null
                : $"{id} is drawn: {trace}"
        );
        return trace!;
    }

    private Task<HttpResponseMessage> OpenAsync(long? lastEventId, CancellationToken cancelled) =>
        OpenAsync(Silo, lastEventId, cancelled);

    private static async Task<HttpResponseMessage> OpenAsync(
        SiloProcess silo,
        long? lastEventId,
        CancellationToken cancelled
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, "/v1/events")
        {
            Headers = { Accept = { new("text/event-stream") } },
        };
        if (lastEventId is { } id)
            request.Headers.Add("Last-Event-ID", $"{id}");
        return await silo.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancelled).InTime();
    }

    private static async IAsyncEnumerator<string> Lines(HttpResponseMessage response, CancellationToken cancelled)
    {
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync(cancelled));
        while (await reader.ReadLineAsync(cancelled) is { } line)
            yield return line;
    }

    /// <summary>The next line with this beginning.</summary>
    private static async Task<string> NextAsync(IAsyncEnumerator<string> lines, string beginning)
    {
        while (await lines.MoveNextAsync().InTime())
        {
            if (lines.Current.StartsWith(beginning, StringComparison.Ordinal))
                return lines.Current;
        }

        throw new EndOfStreamException($"No line begins with '{beginning}'.");
    }

    /// <summary>The data of the next protocol event of this kind.</summary>
    private static async Task<string> DataOfAsync(IAsyncEnumerator<string> lines, string kind)
    {
        while (true)
        {
            await NextAsync(lines, "event: protocol");
            var data = await NextAsync(lines, "data: ");
            if (data.Contains($"\"kind\":\"{kind}\"", StringComparison.Ordinal))
                return data["data: ".Length..];
        }
    }
}
