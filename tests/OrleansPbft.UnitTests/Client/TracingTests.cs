using System.Collections.Concurrent;
using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// Listeners and the sampling of requests belong to the whole process, so these tests run while no others do.
/// </summary>
[CollectionDefinition(nameof(TracingTests), DisableParallelization = true)]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1711", Justification = "It is one.")]
public sealed class TracingTestCollection;

/// <summary>The spans of clients (docs/reference/telemetry.md).</summary>
[Collection(nameof(TracingTests))]
public sealed class TracingTests : IDisposable
{
    private readonly ConcurrentQueue<Activity> _spans = [];
    private readonly ActivityListener _listener;
    private readonly ActivitySource _app = new("an app of the client library");
    private readonly double? _before = TraceSampling.Ratio;

    public TracingTests()
    {
        _listener = new()
        {
            ShouldListenTo = source => source.Name == PbftTelemetry.Name || source == _app,
            Sample = static (ref ActivityCreationOptions<ActivityContext> options) =>
                options.Parent == default || options.Parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
                    ? ActivitySamplingResult.AllDataAndRecorded
                    : ActivitySamplingResult.None,
            ActivityStopped = span =>
            {
                if (span.Source.Name == PbftTelemetry.Name)
                    _spans.Enqueue(span);
            },
        };
        ActivitySource.AddActivityListener(_listener);
    }

    public void Dispose()
    {
        TraceSampling.Ratio = _before;
        _listener.Dispose();
        _app.Dispose();
    }

    [Fact]
    public async Task A_request_has_a_span_and_sends_its_trace_context()
    {
        TraceSampling.Ratio = 1;
        await using var test = new ClientUnderTest();
        var task = test.Submit();
        var sent = await test.Transport.NextAsync();
        test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1], sequence: 7);
        await task.InTime();

        var request = Assert.Single(_spans, static span => span.OperationName == "client");
        Assert.Equal(request.Context, sent.Trace);
        Assert.Equal(
            (default, 7L, 0L, 1),
            (
                request.ParentSpanId,
                request.GetTagItem("pbft.sequence"),
                request.GetTagItem("pbft.view"),
                request.GetTagItem("pbft.operations")
            )
        );
        Assert.Null(Activity.Current);
    }

    [Fact]
    public async Task A_request_joins_its_callers_trace_and_does_not_change_the_current_activity()
    {
        TraceSampling.Ratio = 0;
        await using var test = new ClientUnderTest();
        using var outer = _app.StartActivity("caller")!;
        var (task, sent) = await test.SubmitNextAsync();
        Assert.Same(outer, Activity.Current);
        test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await task.InTime();

        var request = Assert.Single(_spans, static span => span.OperationName == "client");
        Assert.Equal((outer.TraceId, outer.SpanId), (request.TraceId, request.ParentSpanId));
    }

    /// <summary>
    /// A web server creates an activity for every HTTP request, even if no listener records it. The client's span must
    /// skip that activity, and become a child of the remote caller's span.
    /// </summary>
    [Fact]
    public async Task A_request_span_skips_an_activity_that_no_listener_sees()
    {
        TraceSampling.Ratio = 0;
        await using var test = new ClientUnderTest();
        using var inner = new Activity("HttpRequestIn")
            .SetParentId("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
            .Start();
        var (task, sent) = await test.SubmitNextAsync();
        test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await task.InTime();

        var request = Assert.Single(_spans, static span => span.OperationName == "client");
        Assert.Equal(
            ("0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"),
            (request.TraceId.ToString(), request.ParentSpanId.ToString())
        );
    }

    [Fact]
    public async Task A_request_that_is_not_sampled_has_no_span_and_tells_the_replicas_so()
    {
        TraceSampling.Ratio = 0;
        await using var test = new ClientUnderTest();
        var (task, sent) = await test.SubmitNextAsync();
        test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await task.InTime();

        Assert.Equal(TraceSampling.NotSampled, sent.Trace);
        Assert.Empty(_spans);
    }

    [Fact]
    public async Task A_client_that_nobody_listens_to_passes_its_callers_context_on()
    {
        await using var test = new ClientUnderTest();
        using var outer = _app.StartActivity("caller")!;
        _listener.Dispose();

        var (_, sent) = await test.SubmitNextAsync();

        Assert.Equal(outer.Context, sent.Trace);
    }

    [Fact]
    public async Task The_span_of_a_request_records_its_retransmission()
    {
        TraceSampling.Ratio = 1;
        await using var test = new ClientUnderTest();
        var (task, sent) = await test.SubmitNextAsync();
        test.Time.Advance(new PbftClientOptions().RetransmitAfter);
        var again = await test.Transport.NextAsync();
        test.Reply(again, ReplyStatus.Executed, replicas: [2, 3]);
        await task.InTime();

        var request = Assert.Single(_spans, static span => span.OperationName == "client");
        Assert.Equal(sent.Trace, again.Trace);
        var happened = Assert.Single(request.Events);
        Assert.Equal(
            ("retransmission", "0,1,2,3"),
            (happened.Name, happened.Tags.Single(static tag => tag.Key == "pbft.peer").Value)
        );
    }

    /// <summary>
    /// Errors are always recorded. Without sampling the request has only this span, because nobody knew that it would
    /// fail.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_failed_request_has_a_span_whether_it_was_sampled_or_not(double ratio)
    {
        TraceSampling.Ratio = ratio;
        await using var test = new ClientUnderTest();
        var (task, _) = await test.SubmitNextAsync();

        test.Time.Advance(TimeSpan.FromSeconds(11));

        await Assert.ThrowsAsync<PbftTimeoutException>(() => task.InTime());
        var request = Assert.Single(_spans, static span => span.OperationName == "client");
        Assert.Equal(
            (ActivityStatusCode.Error, typeof(PbftTimeoutException).FullName),
            (request.Status, request.GetTagItem("error.type"))
        );
        Assert.True(request.Recorded);
        // The span of an unsampled request is created after the failure, with times from the client's manual clock.
        Assert.Equal(ratio == 0, request.Duration >= TimeSpan.FromSeconds(10));
    }

    [Theory]
    [InlineData(ExecutionStatus.Done, null)]
    [InlineData(ExecutionStatus.Rejected, "Rejected")]
    public void An_agreed_refusal_makes_the_span_an_error(ExecutionStatus status, string? error)
    {
        using var span = _app.StartActivity("call")!;

        CallSpans.SetOutcome(span, new([new(status, default)], default, default, default));

        Assert.Equal(
            (error, error is not null),
            (span.GetTagItem("error.type"), span.Status == ActivityStatusCode.Error)
        );
    }

    [Fact]
    public async Task Only_a_few_of_many_failures_get_a_span()
    {
        TraceSampling.Ratio = 0;
        await using var test = new ClientUnderTest();
        test.Transport.Close("gone");

        for (var i = 0; i < 1000; i++)
            await Assert.ThrowsAsync<PbftConnectionException>(() => test.Submit());

        Assert.Equal(10, _spans.Count);
    }

    [Fact]
    public async Task The_span_of_a_read_records_its_outcome()
    {
        TraceSampling.Ratio = 1;
        await using var test = new ClientUnderTest();
        var (task, sent) = await test.QueryAsync();
        test.ReplyToRead(sent, replicas: [0, 1, 2]);
        await task.InTime();

        var read = Assert.Single(_spans);
        Assert.Equal(("read", "accepted"), (read.OperationName, read.GetTagItem("pbft.outcome")));
    }
}
