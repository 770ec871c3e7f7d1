using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Client.Tests;

/// <summary>C-2: a client with a wrong clock is told the agreed time, and uses that from then on.</summary>
public sealed class ClockBehindTests : IAsyncDisposable
{
    private readonly ClientUnderTest _test = new();

    [Fact]
    public async Task A_client_whose_clock_is_an_hour_behind_opens_a_session()
    {
        var agreed = (_test.Time.GetUtcNow() + TimeSpan.FromHours(1) - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMinute;
        var told = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(told, agreed);
        var task = _test.Submit();

        // The replicas do what ReplicatedState.Answer does. They refuse an opening that is more than ten minutes old, and send the agreed time.
        for (var attempt = 1; attempt <= 1000; attempt++)
        {
            var open = await _test.Transport.NextAsync();
            Assert.Equal(SessionId.None, open.Request.Session);
            if (agreed - (open.Request.Number >> 37) <= 10)
            {
                _test.Reply(open, ReplyStatus.SessionOpened, replicas: [0, 1]);
                _test.Reply(await _test.Transport.NextAsync(), ReplyStatus.Executed, replicas: [0, 1]);
                await task;
                return;
            }

            _test.Reply(open, ReplyStatus.SessionUnknown, replicas: [0, 1], results: told, session: 0, sequence: 0);
        }

        Assert.Fail("After 1000 refusals, each with the agreed time, the client still draws its nonces an hour ago.");
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();
}
