using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What <see cref="RequestGuard"/> logs. <c>OperatorAccessTests</c> tests it in a silo.</summary>
public sealed class OperatorLogTests : IDisposable
{
    private const string Ada = "the-token/of-ada";
    private const string Bob = "the-token-of-bob";
    private const string Application = "the-applications-token";
    private const string Wrong = "a-token-of-another-silo";

    private readonly ManualTime _time = new();
    private readonly FakeLoggerProvider _log = new();
    private readonly ServiceProvider _services;

    public OperatorLogTests()
    {
        var services = new ServiceCollection().AddLogging(logs => logs.AddProvider(_log));
        Gateway.EscapingLogger.AddTo(services);
        _services = services
            .AddOptions()
            .AddProblemDetails()
            .AddSingleton<TimeProvider>(_time)
            .AddSingleton(new HttpAccess($"ada {Ada}\r\n\n{Bob}") { ApplicationToken = Application })
            .AddSingleton<OperatorLog>()
            .BuildServiceProvider();
    }

    public void Dispose() => _services.Dispose();

    [Fact]
    public async Task Each_change_is_logged_before_it_is_made_and_again_with_its_status()
    {
        for (var i = 0; i < 100; i++)
        {
            await RequestGuard.InvokeAsync(Request(Ada, "POST /v1/backup"), context =>
            {
                Assert.Equal(["Request 7 of ada from 192.0.2.1: POST /v1/backup"], TakeLines());
                OperatorLog.SetSubject(context, "a\nb");
                context.Response.StatusCode = StatusCodes.Status409Conflict;
                return Task.CompletedTask;
            });
            Assert.Equal([@"Request 7 of ada has ended with status 409: a\nb"], TakeLines());
        }
    }

    [Fact]
    public async Task A_repeated_read_is_logged_once_in_each_interval_and_counted()
    {
        for (var i = 0; i < 300; i++)
        {
            await SendAsync(Request(Ada, "GET /state?key=a"));
            await SendAsync(Request(Ada, $"GET /traces/n{i}", OperatorLog.Polled));
        }

        await SendAsync(Request(Ada, "GET /state?key=b"));
        await SendAsync(Request(Bob, "GET /state?key=a"));
        await EndIntervalAsync();
        await SendAsync(Request(Ada, "GET /state?key=a"));

        Assert.Equal(
            [
                "Request 7 of ada from 192.0.2.1: GET /state?key=a",
                "Request 7 of ada from 192.0.2.1: GET /{route}",
                "Request 7 of ada from 192.0.2.1: GET /state?key=b",
                "Request 7 of operator from 192.0.2.1: GET /state?key=a",
                "299 more of ada from 192.0.2.1: GET /state?key=a",
                "299 more of ada from 192.0.2.1: GET /{route}",
                "Request 7 of ada from 192.0.2.1: GET /state?key=a",
            ],
            TakeLines()
        );
    }

    [Fact]
    public async Task A_token_that_floods_the_log_waits_and_delays_no_other_token()
    {
        var flood = Enumerable
            .Range(0, 4 * OperatorLog.CharsPerSecond / 7000)
            .Select(i => SendAsync(Request(Ada, $"GET /{i}{new string('a', 7000)}")))
            .ToArray();
        var backup = SendAsync(Request(Ada, "POST /v1/backup"));
        await SendAsync(Request(Bob, "GET /a"));
        var (early, hadWaited) = (TakeLines(), !backup.IsCompleted);

        _time.Advance(TimeSpan.FromMinutes(1));
        await Task.WhenAll([backup, .. flood]);

        Assert.True(hadWaited);
        Assert.InRange(early.Sum(static line => line.Length), 1, 2 * OperatorLog.CharsPerSecond);
        Assert.Contains("Request 7 of ada from 192.0.2.1: POST /v1/backup", TakeLines());
    }

    [Fact]
    public async Task Long_subjects_are_cut_and_charged_until_their_token_is_refused()
    {
        List<Task> flood = [];
        var last = Request(Ada, "POST /v1/grains");
        while (flood is [] || flood[^1].IsCompleted)
            flood.Add(RequestGuard.InvokeAsync(Request(Ada, "POST /v1/grains"), static context =>
                {
                    OperatorLog.SetSubject(context, new('z', 20_000));
                    return Task.CompletedTask;
                }));
        var logged = TakeLines().Sum(static line => line.Length);
        while (last.Response.StatusCode == StatusCodes.Status200OK)
            flood.Add(SendAsync(last = Request(Ada, $"POST /{new string('a', 7000)}")));

        _time.Advance(TimeSpan.FromMinutes(1));
        await Task.WhenAll(flood);

        Assert.InRange(logged, 1, (2 * OperatorLog.CharsPerSecond) + 4096);
        Assert.Equal(StatusCodes.Status429TooManyRequests, last.Response.StatusCode);
    }

    [Fact]
    public async Task A_busy_tokens_puts_share_entries_and_none_is_served_before_it_is_logged()
    {
        const int Puts = 4000;
        var puts = Enumerable
            .Range(0, Puts)
            .Select(i => RequestGuard.InvokeAsync(Request(Ada, $"PUT /k{i}.", OperatorLog.Frequent), context =>
                {
                    if (i % 500 == 499)
                        Assert.Contains(_log.Collector.GetSnapshot(), record =>
                            record.Message.Contains($"PUT /k{i}.", StringComparison.Ordinal)
                        );
                    context.Response.StatusCode =
                        i == Puts - 1 ? StatusCodes.Status409Conflict : StatusCodes.Status200OK;
                    return Task.CompletedTask;
                }));

        var all = Task.WhenAll(puts);
        while (!all.IsCompleted)
        {
            _time.Advance(TimeSpan.FromMilliseconds(10));
            await Task.Yield();
        }

        await all;
        var lines = TakeLines();
        Assert.Equal(Puts + 1, lines.Sum(static line => line.AsSpan().Count("PUT /k")));
        Assert.Contains($"Request 7 of ada has ended with status 409: PUT /k{Puts - 1}.", lines);
        Assert.Contains(lines, static line =>
            line.StartsWith("Requests of ada from 192.0.2.1: PUT /k", StringComparison.Ordinal)
            && line.Contains(", PUT /k", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_header_cannot_add_a_request_to_a_shared_entry()
    {
        for (var i = 0; i < 1.5 * OperatorLog.CharsPerSecond / 7000; i++)
            await SendAsync(Request(Ada, $"GET /{i}{new string('a', 7000)}"));
        var forged = Request(Ada, "GET /a", OperatorLog.Frequent);
        forged.Request.Headers[GrainCaller.Header] = "x, DELETE /b";

        var sent = Task.WhenAll(SendAsync(Request(Ada, "GET /c", OperatorLog.Frequent)), SendAsync(forged));
        _time.Advance(TimeSpan.FromSeconds(1));
        await sent;

        Assert.Equal(
            ["Request 7 of ada from 192.0.2.1: GET /a for x, DELETE /b", "Requests of ada from 192.0.2.1: GET /c"],
            TakeLines()[^2..].Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Padding_hides_no_part_of_a_read()
    {
        foreach (var prefix in (string[])["one", "two"])
            await SendAsync(Request(Ada, $"GET /kv?{new string('&', 2000)}prefix={prefix}"));

        Assert.Equal(["one", "two"], TakeLines().Select(static line => line[^3..]));
    }

    [Fact]
    public async Task Reads_that_are_too_many_to_count_are_logged_each_time()
    {
        string[] reads =
        [
            .. Enumerable.Range(0, OperatorLog.MaxCounted).Select(static i => $"GET /{i}"),
            "GET /a",
            "GET /a",
        ];

        foreach (var read in reads)
            await SendAsync(Request(Ada, read));

        Assert.Equal(reads.Length, TakeLines().Length);
    }

    [Fact]
    public async Task A_flood_of_wrong_tokens_is_counted_and_suppresses_no_other_entry()
    {
        const string Refused = "Refused an unknown token from 192.0.2.1 for GET /{route}.";
        await FloodAsync();
        await SendAsync(Request(Application, "GET /a"));
        await SendAsync(Request(Ada, "GET /a"));
        _time.Advance(TimeSpan.FromSeconds(10));
        await FloodAsync();
        await EndIntervalAsync();
        await EndIntervalAsync();

        Assert.Equal(
            [
                Refused,
                Refused,
                Refused,
                "Refused the application's token from 192.0.2.1 for GET /{route}.",
                "Request 7 of ada from 192.0.2.1: GET /a",
                $"{Refused} Similar entries left out: 997.",
                "Refused 999 more requests with an unknown token",
            ],
            TakeLines()
        );

        async Task FloodAsync()
        {
            for (var i = 0; i < 1000; i++)
                await SendAsync(Request(Wrong, $"GET /{Wrong}?{i}"));
        }
    }

    [Fact]
    public async Task An_entry_names_the_user_but_no_token_and_no_control_character()
    {
        var request = Request(Ada, $"GET /{Bob}?a={Uri.EscapeDataString(Ada)}&b={Application}&raw={Ada}&c=\e");
        request.Request.Headers["Pbft-User"] = """{"name":"eve@bank"}""";

        await SendAsync(request);

        var line = Assert.Single(TakeLines());
        Assert.Contains("GET /***?a=***&b=***&raw=***&c=", line, StringComparison.Ordinal);
        Assert.EndsWith(""" for {"name":"eve@bank"}""", line, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', line);
    }

    [Theory]
    [InlineData("203.0.113.7", "192.0.2.1", " (forwarded for 203.0.113.7)")]
    [InlineData("10.6.6.6, [2001:db8::7]:4711", "::ffff:192.0.2.1", " (forwarded for 2001:db8::7)")]
    [InlineData("10.6.6.6", "203.0.113.7", " (forwarded for 203.0.113.7)")] // ASP.NET Core has applied the last entry
    [InlineData("any text", "192.0.2.1", "")]
    public async Task The_origin_is_the_connection_and_the_address_that_the_nearest_proxy_names(
        string header,
        string remote,
        string expected
    )
    {
        var request = Request(Ada, "GET /a");
        request.Request.Headers["X-Forwarded-For"] = header;
        request.Connection.RemoteIpAddress = IPAddress.Parse(remote);

        await SendAsync(request);

        Assert.Equal([$"Request 7 of ada from 192.0.2.1{expected}: GET /a"], TakeLines());
    }

    [Fact]
    public async Task A_withdrawal_aborts_the_open_requests_of_that_token_alone()
    {
        var (ofAda, ofBob, end) = (new Lifetime(), new Lifetime(), new TaskCompletionSource());
        Task[] open = [Open(Ada, ofAda), Open(Bob, ofBob)];

        await _services.GetRequiredService<HttpAccess>().ReplaceAsync(OperatorToken.Parse(Bob));
        end.SetResult();
        await Task.WhenAll(open);

        Assert.Equal((true, false), (ofAda.IsAborted, ofBob.IsAborted));

        Task Open(string token, IHttpRequestLifetimeFeature lifetime)
        {
            var request = Request(token, "GET /events");
            request.Features.Set(lifetime);
            return RequestGuard.InvokeAsync(request, _ => end.Task);
        }
    }

    [Fact]
    public async Task A_local_program_is_no_operator_after_the_last_withdrawal()
    {
        var (request, loopback) = (Request(token: "", "GET /a"), IPEndPoint.Parse("127.0.0.1:1"));
        request.Features.Set(
            ConnectionIdentity.Of(new DefaultConnectionContext { LocalEndPoint = loopback, RemoteEndPoint = loopback })
        );

        await _services.GetRequiredService<HttpAccess>().ReplaceAsync([]);
        await SendAsync(request);

        Assert.Equal(StatusCodes.Status401Unauthorized, request.Response.StatusCode);
    }

    [Theory]
    [InlineData($"ada {Ada}\nbob {Ada}", "on two lines")]
    [InlineData($"ada {Ada}\nbob {Application}", "must differ")]
    [InlineData($"ada {Ada}\nbob", "16 to 256")]
    [InlineData($"{Ada} {Bob}", "name first")]
    [InlineData(" ", "16 to 256")]
    public void Unsafe_lists_of_tokens_are_refused(string tokens, string expected)
    {
        var problem = Assert.Single(new HttpOptions { Token = tokens, ApplicationToken = Application }.Problems());

        Assert.Contains(expected, problem, StringComparison.Ordinal);
        Assert.DoesNotContain(Ada, problem, StringComparison.Ordinal);
    }

    private static Task SendAsync(HttpContext request) =>
        RequestGuard.InvokeAsync(request, static _ => Task.CompletedTask);

    private DefaultHttpContext Request(string token, string line, params object[] metadata)
    {
        var parts = line.Split(' ', '?');
        var context = new DefaultHttpContext { RequestServices = _services, TraceIdentifier = "7" };
        (context.Request.Method, context.Request.Path) = (parts[0], parts[1]);
        context.Request.QueryString = new(parts is [_, _, var query] ? $"?{query}" : "");
        context.Request.Headers.Authorization = $"Bearer {token}";
        var connection = new DefaultConnectionContext { RemoteEndPoint = IPEndPoint.Parse("192.0.2.1:1") };
        context.Features.Set(ConnectionIdentity.Of(connection));
        context.SetEndpoint(
            new RouteEndpoint(
                static _ => Task.CompletedTask,
                RoutePatternFactory.Parse("/{route}"),
                order: 0,
                new(metadata),
                displayName: null
            )
        );
        return context;
    }

    private Task EndIntervalAsync() => _services.GetRequiredService<OperatorLog>().StopAsync(CancellationToken.None);

    private string[] TakeLines() => [.. _log.Collector.GetSnapshot(true).Select(static record => record.Message)];

    private sealed class Lifetime : IHttpRequestLifetimeFeature
    {
        public bool IsAborted { get; private set; }

        public CancellationToken RequestAborted { get; set; }

        public void Abort() => IsAborted = true;
    }
}
