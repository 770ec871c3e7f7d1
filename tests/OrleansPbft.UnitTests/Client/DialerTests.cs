using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Happy Eyeballs (RFC 8305), in virtual time. The test decides how each attempt ends.</summary>
public sealed class DialerTests : IDisposable
{
    private const string Six = "2001:db8::1";
    private const string Four = "192.0.2.1";

    private readonly ManualTime _time = new();
    private readonly CancellationTokenSource _late = new();
    private readonly Channel<Attempt> _attempts = Channel.CreateUnbounded<Attempt>();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silent_address_delays_the_next_by_250_ms_and_is_then_given_up()
    {
        var race = RaceAsync(Six, Four);
        var silent = await NextAsync(Six);
        _time.Advance(TimeSpan.FromMilliseconds(249));
        Assert.Equal(1, _time.Armed);
        _time.Advance(TimeSpan.FromMilliseconds(1));

        var stream = (await NextAsync(Four)).Accept();

        Assert.Same(stream, await race);
        Assert.True(silent.End.Task.IsCanceled);
    }

    [Fact]
    public async Task A_slow_address_can_still_win()
    {
        var race = RaceAsync(Six, Four);
        var slow = await NextAsync(Six);
        _time.Advance(Dialer.AttemptDelay);
        (await NextAsync(Four)).Fail(SocketError.ConnectionRefused);

        Assert.Same(slow.Accept(), await race);
    }

    [Fact]
    public async Task The_families_take_turns_and_a_failure_starts_the_next_attempt_at_once()
    {
        var race = RaceAsync(Six, "2001:db8::2", "2001:db8::3", Four);
        foreach (var address in new[] { Six, Four, "2001:db8::2" })
            (await NextAsync(address)).Fail(SocketError.NetworkUnreachable);

        Assert.Same((await NextAsync("2001:db8::3")).Accept(), await race);
    }

    [Fact]
    public async Task A_connection_that_loses_the_race_is_closed()
    {
        var race = RaceAsync(Six, Four);
        var loser = await NextAsync(Six);
        MemoryStream? lost = null;
        using var connectsAnyway = loser.Over.Register(() => lost = loser.Accept()); // the last callback runs first
        _time.Advance(Dialer.AttemptDelay);

        var won = (await NextAsync(Four)).Accept();

        Assert.Same(won, await race);
        Assert.Equal((true, false), (won.CanRead, lost!.CanRead));
    }

    /// <summary>A link takes a refusal to mean that its peer's process is gone.</summary>
    [Theory]
    [InlineData(SocketError.TimedOut, SocketError.TimedOut)]
    [InlineData(SocketError.NetworkUnreachable, SocketError.ConnectionRefused)]
    public async Task The_error_names_each_address_and_is_no_refusal_while_one_is_silent(
        SocketError other,
        SocketError expected
    )
    {
        var race = RaceAsync(Six, Four);
        (await NextAsync(Six)).Fail(SocketError.ConnectionRefused);
        var second = await NextAsync(Four);
        if (other == SocketError.TimedOut)
            await _late.CancelAsync();
        else
            second.Fail(other);

        var failure = await Assert.ThrowsAsync<SocketException>(() => race);

        Assert.Equal(expected, failure.SocketErrorCode);
        Assert.Contains($"{TextOf(SocketError.ConnectionRefused)} ({Six})", failure.Message, StringComparison.Ordinal);
        Assert.Contains($"{TextOf(other)} ({Four})", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_error_of_an_http_request_names_the_addresses_of_a_real_name()
    {
        using var http = new HttpClient(SiloHttp.CreateHandler(SafetyNet.Limit));

        var failure = await Assert.ThrowsAsync<HttpRequestException>(() =>
            http.GetAsync(new Uri($"http://localhost:{TestPorts.Reserve()}"), Cancelled)
        );

        Assert.Contains(
            $"{TextOf(SocketError.ConnectionRefused)} (127.0.0.1)",
            failure.Message,
            StringComparison.Ordinal
        );
    }

    public void Dispose() => _late.Dispose();

    private static string TextOf(SocketError error) => new SocketException((int)error).Message.TrimEnd('.');

    private Task<Stream> RaceAsync(params string[] addresses) =>
        Dialer.RaceAsync("a.example", Array.ConvertAll(addresses, IPAddress.Parse), Begin, _time, _late.Token).InTime();

    private Task<Stream> Begin(IPAddress address, CancellationToken over)
    {
        var attempt = new Attempt($"{address}", new(), over);
        over.Register(() => attempt.End.TrySetCanceled(over));
        Assert.True(_attempts.Writer.TryWrite(attempt));
        return attempt.End.Task;
    }

    private async Task<Attempt> NextAsync(string address)
    {
        var attempt = await _attempts.Reader.ReadAsync(Cancelled).AsTask().InTime();
        Assert.Equal(address, attempt.Address);
        return attempt;
    }

    private sealed record Attempt(string Address, TaskCompletionSource<Stream> End, CancellationToken Over)
    {
        public MemoryStream Accept()
        {
            var stream = new MemoryStream();
            End.SetResult(stream);
            return stream;
        }

        public void Fail(SocketError error) => End.SetException(new SocketException((int)error));
    }
}
