using System.Net;
using System.Threading.Channels;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests.SignedCalls;

public sealed class HttpCallRelayTests
{
    [Fact]
    public async Task A_refusal_is_quoted_in_one_short_line()
    {
        var refusal = await Assert.ThrowsAsync<PbftRefusedException>(() =>
            SendAsync($$"""{"detail":"a\n{{new string('b', 9000)}}"}""", length: null)
        );

        Assert.Matches("400. a b{498}$", refusal.Message);
    }

    [Fact]
    public Task A_huge_answer_is_not_read() =>
        Assert.ThrowsAsync<HttpRequestException>(() => SendAsync("", length: 65 << 20));

    /// <summary>The first request answers if the call was slow, and a copy if the first connection was dead.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task An_unanswered_request_is_copied_every_3_s_and_the_first_answer_counts(int answering)
    {
        var time = new ManualTime();
        using var handler = new WaitingHandler();
        using var http = new HttpClient(handler);
        var relay = new HttpCallRelay(http, new("http://relay.invalid")) { Time = time };

        var call = relay.SendAsync("token", 0, TestContext.Current.CancellationToken);
        List<Exchange> sent = [await handler.NextAsync()];
        for (var i = 0; i < 2; i++)
        {
            time.Advance(TimeSpan.FromSeconds(3));
            sent.Add(await handler.NextAsync());
        }

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sent[1].Answer.Task.InTime());
        sent[answering].Answer.SetResult("receipt");

        Assert.Equal("receipt", await call.InTime());
        Assert.Equal(["token", "token", "token"], sent.Select(static exchange => exchange.Body));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sent[2 - answering].Answer.Task.InTime());
        Assert.Equal(0, time.Armed);
    }

    [Fact]
    public async Task A_large_request_is_copied_later_and_outlasts_a_copy_that_fails()
    {
        var time = new ManualTime();
        using var handler = new WaitingHandler();
        using var http = new HttpClient(handler);
        var relay = new HttpCallRelay(http, new("http://relay.invalid")) { Time = time };

        var call = relay.SendAsync(new('t', 40_000), 0, TestContext.Current.CancellationToken);
        var first = await handler.NextAsync();
        time.Advance(TimeSpan.FromSeconds(12));
        Assert.False(handler.HasNext);
        time.Advance(TimeSpan.FromSeconds(1));
        (await handler.NextAsync()).Answer.SetException(new HttpRequestException());
        time.Advance(TimeSpan.FromSeconds(13));
        await handler.NextAsync();
        first.Answer.SetResult("receipt");

        Assert.Equal("receipt", await call.InTime());
    }

    private static async Task SendAsync(string answer, long? length)
    {
        using var handler = new RefusingHandler(answer, length);
        using var http = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
        await new HttpCallRelay(http, new("http://relay.invalid")).SendAsync(
            "",
            0,
            TestContext.Current.CancellationToken
        );
    }

    private sealed record Exchange(string Body, TaskCompletionSource<string> Answer);

    private sealed class WaitingHandler : HttpMessageHandler
    {
        private readonly Channel<Exchange> _sent = Channel.CreateUnbounded<Exchange>();

        public bool HasNext => _sent.Reader.Count > 0;

        public Task<Exchange> NextAsync() => _sent.Reader.ReadAsync().AsTask().InTime();

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var answer = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
            await using var cancellation = cancellationToken.Register(() => answer.TrySetCanceled(cancellationToken));
            _sent.Writer.TryWrite(new(await request.Content!.ReadAsStringAsync(cancellationToken), answer));
            return new(HttpStatusCode.OK) { Content = new StringContent(await answer.Task) };
        }
    }

    private sealed class RefusingHandler(string answer, long? length) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        ) =>
            Task.FromResult(
                new HttpResponseMessage(HttpStatusCode.BadRequest)
                {
                    Content = new StringContent(answer) { Headers = { ContentLength = length } },
                }
            );
    }
}
