using System.Net.WebSockets;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>The sending half of a link: which frames are sent together, and which do not wait.</summary>
public sealed class FramePumpTests : IDisposable
{
    private readonly RecordedSocket _socket = new();
    private readonly CancellationTokenSource _stop = new();

    [Fact]
    public async Task Frames_added_within_two_yields_are_sent_together()
    {
        var asked = 0;
        FramePump pump = null!;
        pump = new(1 << 20, 64 << 10, isMoreLikely: () =>
        {
            Add(pump, (byte)++asked); // frames that other work of the process adds meanwhile
            return true;
        });
        var running = Run(pump);

        Add(pump, 0);

        Assert.Equal("0 1 2 3", Frames(await _socket.NextAsync())); // one frame for the wake-up, two for the turns
        await EndAsync(running);
    }

    [Fact]
    public async Task A_frame_is_sent_at_once_if_no_more_are_likely()
    {
        var pump = new FramePump(1 << 20, 64 << 10, isMoreLikely: static () => false);
        var running = Run(pump);

        Add(pump, 1);
        Assert.Equal("1", Frames(await _socket.NextAsync()));
        Add(pump, 2);

        Assert.Equal("2", Frames(await _socket.NextAsync()));
        await EndAsync(running);
    }

    [Fact]
    public async Task A_large_frame_does_not_wait_for_more()
    {
        var asked = 0;
        var pump = new FramePump(1 << 20, 64 << 10, isMoreLikely: () => ++asked > 0);
        var running = Run(pump);

        Assert.True(pump.TryAdd(ReplicaSet.Empty.With(new(1)), new byte[4 << 10]));

        await _socket.NextAsync();
        Assert.Equal(1, asked); // isMoreLikely was called only to choose the thread
        await EndAsync(running);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(100, false)]
    public async Task A_polling_thread_sends_its_frames_itself_unless_they_exceed_one_message(int frames, bool isInline)
    {
        var pump = new FramePump(1 << 20, messageBytes: LinkFrame.BytesOf(1) * 10);
        var sent = new TaskCompletionSource<(string, Thread)>(TaskCreationOptions.RunContinuationsAsynchronously);
        Task running = null!;
        var thread = new Thread(() =>
        {
            using var poller = new SocketPoller();
            running = pump.RunAsync(
                message => Task.FromResult(sent.TrySetResult((Frames(message), Thread.CurrentThread))),
                _stop.Token
            );
            poller.Poll(TimeSpan.Zero);
            for (var i = 0; i <= frames; i++)
                Add(pump, (byte)i);
            poller.Poll(TimeSpan.Zero);
        });
        thread.Start();
        thread.Join();

        var (first, sender) = await sent.Task.InTime();
        Assert.Equal((isInline ? "0 1" : "0 1 2 3 4 5 6 7 8 9", isInline), (first, sender == thread));
        pump.Complete();
        await running.InTime();
    }

    public void Dispose()
    {
        _socket.Dispose();
        _stop.Dispose();
    }

    private static void Add(FramePump pump, byte content) =>
        Assert.True(pump.TryAdd(ReplicaSet.Empty.With(new(1)), new[] { content }));

    private static string Frames(ReadOnlyMemory<byte> message)
    {
        var reader = new WireReader(message);
        var contents = new List<byte>();
        while (reader.Remaining > 0)
        {
            Assert.Equal(RejectReason.None, LinkFrame.TryRead(ref reader, 4, 1 << 20, out _, out var envelope));
            contents.Add(envelope.Span[0]);
        }

        return string.Join(' ', contents);
    }

    /// <summary>
    /// Runs the pump until it sleeps. This happens before the call returns, so the first frame wakes the pump.
    /// </summary>
    private Task Run(FramePump pump) =>
        pump.RunAsync(_socket, TimeSpan.FromMinutes(1), TimeProvider.System, static () => { }, _stop.Token);

    private async Task EndAsync(Task running)
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    /// <summary>A socket that accepts everything, and shows it to the test.</summary>
    private sealed class RecordedSocket : WebSocket
    {
        private readonly System.Threading.Channels.Channel<byte[]> _messages =
            System.Threading.Channels.Channel.CreateUnbounded<byte[]>();

        public override WebSocketCloseStatus? CloseStatus => null;

        public override string? CloseStatusDescription => null;

        public override WebSocketState State => WebSocketState.Open;

        public override string? SubProtocol => null;

        public Task<byte[]> NextAsync() =>
            _messages.Reader.ReadAsync(TestContext.Current.CancellationToken).AsTask().InTime();

        public override Task SendAsync(
            ArraySegment<byte> buffer,
            WebSocketMessageType messageType,
            bool endOfMessage,
            CancellationToken cancellationToken
        )
        {
            Assert.True(_messages.Writer.TryWrite([.. buffer]));
            return Task.CompletedTask;
        }

        public override Task<WebSocketReceiveResult> ReceiveAsync(
            ArraySegment<byte> buffer,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException();

        public override Task CloseAsync(
            WebSocketCloseStatus closeStatus,
            string? statusDescription,
            CancellationToken cancellationToken
        ) => Task.CompletedTask;

        public override Task CloseOutputAsync(
            WebSocketCloseStatus closeStatus,
            string? statusDescription,
            CancellationToken cancellationToken
        ) => Task.CompletedTask;

        public override void Abort()
        {
            // Nothing is in flight.
        }

        public override void Dispose() => _messages.Writer.TryComplete();
    }
}
