using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// Tests a connection that a <see cref="SocketPoller"/> serves, and on which thread its reads continue.
/// </summary>
public sealed class PolledStreamTests : IAsyncLifetime
{
    private PolledStream _near = null!;
    private PolledStream _far = null!;
    private int _port;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private static TokenBucket Unlimited => new(int.MaxValue, 1e6, Stopwatch.Frequency);

    public async ValueTask InitializeAsync()
    {
        Assert.SkipUnless(SocketPoller.IsSupported, "There are polled streams only on Linux.");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        _port = ((IPEndPoint)listener.LocalEndpoint).Port;
        _near = (PolledStream)await PolledStream.ConnectAsync(new(IPAddress.Loopback, _port), Cancelled);
        _far = new(await listener.AcceptSocketAsync(Cancelled));
    }

    [Fact]
    public async Task Bytes_keep_their_order_when_the_writer_must_wait()
    {
        var (sent, received) = (new byte[32 << 20], new byte[32 << 20]);
        new Random(1).NextBytes(sent);

        var writing = _near.WriteAsync(sent, Cancelled).AsTask();
        Assert.False(writing.IsCompleted);
        await _far.ReadExactlyAsync(received, Cancelled).AsTask().InTime();

        await writing.InTime();
        Assert.True(sent.AsSpan().SequenceEqual(received));
    }

    [Fact]
    public async Task A_stream_ends_after_the_last_bytes_of_a_closed_peer_are_read()
    {
        await _near.WriteAsync(new byte[3], Cancelled);
        await _near.DisposeAsync();

        Assert.Equal(3, await _far.ReadAsync(new byte[10], Cancelled).InTime());
        Assert.Equal(0, await _far.ReadAsync(new byte[10], Cancelled).InTime());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_close_by_either_side_ends_a_waiting_writer(bool isOwn)
    {
        var writing = _near.WriteAsync(new byte[32 << 20], Cancelled).AsTask();

        await (isOwn ? _near : _far).DisposeAsync();

        await Assert.ThrowsAsync<IOException>(() => writing.InTime());
    }

    [Fact]
    public async Task A_close_ends_the_waiting_reader_and_all_later_calls()
    {
        var reading = _near.ReadAsync(new byte[1], Cancelled).AsTask();

        await _near.DisposeAsync();

        await Assert.ThrowsAsync<IOException>(() => reading.InTime());
        await Assert.ThrowsAsync<IOException>(() => _near.ReadAsync(new byte[1], Cancelled).AsTask());
        await Assert.ThrowsAsync<IOException>(() => _near.WriteAsync(new byte[1], Cancelled).AsTask());
    }

    [Fact]
    public async Task A_cancelled_read_loses_no_bytes()
    {
        using var cancel = new CancellationTokenSource();
        var reading = _near.ReadAsync(new byte[1], cancel.Token).AsTask();

        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.InTime());
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            _near.ReadAsync(new byte[1], cancel.Token).InTime()
        );
        await _far.WriteAsync(new byte[1], Cancelled);
        Assert.Equal(1, await _near.ReadAsync(new byte[1], Cancelled).InTime());
    }

    [Fact]
    public async Task A_connection_to_a_port_without_a_listener_is_refused()
    {
        var failure = await Assert.ThrowsAsync<SocketException>(() =>
            PolledStream.ConnectAsync(new(IPAddress.Loopback, _port), Cancelled).InTime()
        );

        Assert.Equal(SocketError.ConnectionRefused, failure.SocketErrorCode);
    }

    [Fact]
    public async Task A_waiting_reader_moves_between_pollers()
    {
        using PollingThread one = new(),
            two = new();
        PolledStream.Visit visit = null!;

        Assert.True(await ContinuesOnAsync(one, () => _near.ContinueOn(one.Poller, Unlimited)));
        Assert.True(await ContinuesOnAsync(two, () => visit = _near.ContinueOn(two.Poller, Unlimited)));
        await visit.DisposeAsync();
        Assert.False(await ContinuesOnAsync(two));
    }

    /// <summary>
    /// The code after a connection's end can be the application's. If it blocked on the poller's thread, all sockets of
    /// the process would stall.
    /// </summary>
    [Fact]
    public async Task A_reader_that_leaves_its_poller_continues_on_the_thread_pool_even_if_preempted()
    {
        using var thread = new PollingThread();
        var leaving = LeaveAsync();

        await _far.WriteAsync(new byte[1], Cancelled);

        Assert.False(await leaving.InTime());

        async Task<bool> LeaveAsync()
        {
            var visit = _near.ContinueOn(thread.Poller, Unlimited);
            await _near.ReadExactlyAsync(new byte[1], Cancelled).ConfigureAwait(false);
            Assert.True(thread.IsCurrent);
            var disposal = visit.DisposeAsync();
            Thread.Sleep(50); // simulates a preemption
            await disposal;
            var hasStayed = thread.IsCurrent;
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // leaves the polling thread
            return hasStayed;
        }
    }

    [Fact]
    public async Task A_reader_survives_the_end_of_its_poller()
    {
        using var thread = new PollingThread();
        _near.ContinueOn(thread.Poller, Unlimited);

        Assert.False(await ContinuesOnAsync(thread, thread.Dispose));
    }

    [Fact]
    public async Task A_reader_that_has_used_up_its_share_continues_on_the_thread_pool()
    {
        using var thread = new PollingThread();
        var share = new TokenBucket(burst: 1, perSecond: 0.001, Stopwatch.Frequency);
        _near.ContinueOn(thread.Poller, share);

        Assert.True(await ContinuesOnAsync(thread));
        Assert.False(await ContinuesOnAsync(thread));
    }

    [Fact]
    public async Task A_reader_that_has_blocked_the_polling_thread_waits_for_the_next_poll()
    {
        using var thread = new PollingThread();
        _near.ContinueOn(thread.Poller, Unlimited);
        var reading = ReadTwiceAsync();

        await _far.WriteAsync(new byte[2], Cancelled);

        Assert.True(await reading.InTime());

        async Task<bool> ReadTwiceAsync()
        {
            await _near.ReadExactlyAsync(new byte[1], Cancelled).ConfigureAwait(false);
            Thread.Sleep(5); // simulates the reader's work
            var second = _near.ReadAsync(new byte[1], Cancelled).AsTask();
            var hasWaited = !second.IsCompleted;
            await second.ConfigureAwait(false);
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // leaves the polling thread
            return hasWaited;
        }
    }

    /// <summary>
    /// Each wake-up races with the polling thread entering its next wait. That wait has no time-out, so a lost wake-up
    /// would block the thread for ever.
    /// </summary>
    [Fact]
    public void A_wake_up_is_never_lost()
    {
        using var stepped = new SemaphoreSlim(0);
        var pending = 0;
        using var thread = new PollingThread(() =>
        {
            if (Interlocked.Exchange(ref pending, 0) == 1)
                stepped.Release();
        });

        for (var i = 0; i < 5000; i++)
        {
            Volatile.Write(ref pending, 1);
            thread.Poller.Wake();
            Assert.True(stepped.Wait(SafetyNet.Limit, Cancelled));
        }
    }

    public ValueTask DisposeAsync()
    {
        _near?.Dispose();
        _far?.Dispose();
        return default;
    }

    /// <summary>
    /// Starts a read, runs <paramref name="meanwhile"/>, and sends a byte. Returns true if the read continues on
    /// <paramref name="thread"/>.
    /// </summary>
    private async Task<bool> ContinuesOnAsync(PollingThread thread, Action? meanwhile = null)
    {
        var reading = ReadAsync();
        meanwhile?.Invoke();
        await _far.WriteAsync(new byte[1], Cancelled);
        var isOnThread = await reading.InTime();
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // leaves the polling thread
        return isOnThread;

        async Task<bool> ReadAsync()
        {
            Assert.Equal(1, await _near.ReadAsync(new byte[2], Cancelled).ConfigureAwait(false));
            return thread.IsCurrent;
        }
    }
}
