using System.Net;

namespace OrleansPbft.Services.Tests.SignedCalls;

public sealed class HttpCallRelayTests
{
    [Fact]
    public async Task A_refusal_is_quoted_in_one_short_line()
    {
        var refusal = await Assert.ThrowsAsync<PbftConnectionException>(() =>
            SendAsync($$"""{"detail":"a\n{{new string('b', 9000)}}"}""", length: null)
        );

        Assert.Matches("400. a b{498}$", refusal.Message);
    }

    [Fact]
    public Task A_huge_answer_is_not_read() =>
        Assert.ThrowsAsync<HttpRequestException>(() => SendAsync("", length: 65 << 20));

    private static async Task SendAsync(string answer, long? length)
    {
        using var handler = new RefusingHandler(answer, length);
        using var http = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
        await new HttpCallRelay(http, new("http://relay.invalid")).SendAsync("", TestContext.Current.CancellationToken);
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
