using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A command that its silo fails reports what has run. The silo is a stand-in without replicas.</summary>
public sealed class EndedEarlyTests : IAsyncLifetime
{
    private WebApplication _silo = null!;
    private int _answers; // how many more requests succeed
    private RequestDelegate _fail = LoseAsync;

    public async ValueTask InitializeAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        _silo = builder.Build();
        _silo.Use((http, next) => _answers-- > 0 ? next(http) : _fail(http));
        _silo.MapPost(FailedWorkRequest.RetryPath, static (FailedWorkRequest request) =>
            new FailedWorkAnswer([.. request.Ids.Select(static id => new FailedWorkResult(id, HasEnded: true, 0))])
        );
        _silo.MapPost(OutboxEndRequest.Path, static (OutboxEndRequest request) => new OutboxEndAnswer(request.Ids));
        await _silo.StartAsync(TestContext.Current.CancellationToken);
    }

    public ValueTask DisposeAsync() => _silo.DisposeAsync();

    [Fact]
    public async Task A_retry_shows_its_progress_and_reports_the_work_that_has_run()
    {
        string[] retry = ["grains", "failed", "retry", "1.0.1", "2.0.1", "3.0.1", "4.0.1"];
        _answers = 2;
        var error = await ErrorOfAsync(retry);
        _answers = 2;
        var shown = await ConsoleRun.OfAsync(
            [.. retry, "--endpoint", _silo.Urls.Single()],
            TextReader.Null,
            isTerminal: true,
            changeIo: static io => io with { Width = static () => 500 }
        );

        Assert.True(error.GetProperty("mayHaveExecuted").GetBoolean());
        Assert.Equal(
            ["1.0.1", "2.0.1"],
            error.GetProperty("results").EnumerateArray().Select(static result => $"{result.GetProperty("id")}")
        );
        Assert.Matches("(?s)retrying: 2 of 4.*may have run.*Ran 2 of 4.*stopped at 3.0.1", shown.Errors);
    }

    [Fact]
    public async Task Ending_many_requests_reports_the_pages_that_have_ended()
    {
        var ids = Enumerable.Range(0, OutboxDocument.PageSize + 1).Select(static _ => $"{Guid.NewGuid()}");
        (_answers, _fail) = (1, Answer(429, """{"code":"busy","detail":"Busy.","mayHaveExecuted":false}"""));

        var error = await ErrorOfAsync(["grains", "outbox", "end", .. ids, "--reason", "Closed."]);

        Assert.True(error.GetProperty("mayHaveExecuted").GetBoolean());
        Assert.Equal(OutboxDocument.PageSize, error.GetProperty("ended").GetArrayLength());
    }

    [Theory]
    [InlineData(0, "", true)]
    [InlineData(200, "cut", true)]
    [InlineData(502, "Bad gateway", true)]
    [InlineData(500, """{"code":"failure","detail":"Failed."}""", true)]
    [InlineData(503, """{"code":"no-quorum","detail":"Late.","mayHaveExecuted":true}""", true)]
    [InlineData(503, """{"code":"no-quorum","detail":"Not sent.","mayHaveExecuted":false}""", false)]
    [InlineData(400, """{"code":"malformed","detail":"Wrong."}""", false)]
    public async Task Only_a_refusal_proves_that_a_sent_request_has_not_run(int status, string body, bool expected)
    {
        _fail = status == 0 ? LoseAsync : Answer(status, body);

        var error = await ErrorOfAsync(["grains", "failed", "retry", "1.0.1"]);

        Assert.Equal(expected, error.GetProperty("mayHaveExecuted").GetBoolean());
    }

    [Fact]
    public async Task A_request_without_a_connection_has_not_run()
    {
        var address = _silo.Urls.Single();
        await _silo.StopAsync(TestContext.Current.CancellationToken);

        var run = await ConsoleRun.OfAsync(
            "grains",
            "failed",
            "retry",
            "1.0.1",
            "2.0.1",
            "--json",
            "--endpoint",
            address
        );

        Assert.False(run.Json.GetProperty("error").GetProperty("mayHaveExecuted").GetBoolean());
    }

    private static Task LoseAsync(HttpContext http)
    {
        http.Abort();
        return Task.CompletedTask;
    }

    private static RequestDelegate Answer(int status, string body) =>
        Results.Text(body, statusCode: status).ExecuteAsync;

    private async Task<JsonElement> ErrorOfAsync(string[] command)
    {
        var run = await ConsoleRun.OfAsync([.. command, "--json", "--endpoint", _silo.Urls.Single()]);
        Assert.Empty(JsonFields.Problems("error", run.Json));
        return run.Json.GetProperty("error");
    }
}
