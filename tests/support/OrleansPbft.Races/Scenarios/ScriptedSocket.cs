using System.Net.WebSockets;
using OrleansPbft.Core;

namespace OrleansPbft.Races;

/// <summary>A client that sends one message, or the start of one. It reads all replies, and answers a close.</summary>
internal sealed class ScriptedSocket(byte[] message, bool isFinished) : WebSocket
{
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private WebSocketState _state = WebSocketState.Open;
    private string? _closeReason;
    private int _received;

    /// <summary>The replicas whose replies have arrived, in order.</summary>
    public List<int> Replies { get; } = [];

    /// <summary>True once the other side has read everything, and waits for more.</summary>
    public bool IsReceiving { get; private set; }

    public override WebSocketState State => _state;

    public override WebSocketCloseStatus? CloseStatus => null;

    public override string? CloseStatusDescription => _closeReason;

    public override string? SubProtocol => null;

    public override async ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(
        Memory<byte> buffer,
        CancellationToken cancellationToken
    )
    {
        await TransferAsync(cancellationToken);
        if (_received < message.Length)
        {
            var count = Math.Min(buffer.Length, message.Length - _received);
            message.AsSpan(_received, count).CopyTo(buffer.Span);
            _received += count;
            return new(count, WebSocketMessageType.Binary, isFinished && _received == message.Length);
        }

        IsReceiving = true;
        await _ended.Task.WaitAsync(cancellationToken);
        await TransferAsync(cancellationToken);
        _state = WebSocketState.Closed;
        return new(0, WebSocketMessageType.Close, endOfMessage: true);
    }

    public override async ValueTask SendAsync(
        ReadOnlyMemory<byte> buffer,
        WebSocketMessageType messageType,
        bool endOfMessage,
        CancellationToken cancellationToken
    )
    {
        await TransferAsync(cancellationToken);
        Assert(_closeReason is null, "A message was sent after the close.");
        Receive(buffer);
    }

    public override async Task CloseOutputAsync(
        WebSocketCloseStatus closeStatus,
        string? statusDescription,
        CancellationToken cancellationToken
    )
    {
        await TransferAsync(cancellationToken);
        (_state, _closeReason) = (WebSocketState.CloseSent, statusDescription);
        _ended.TrySetResult();
    }

    public override Task<WebSocketReceiveResult> ReceiveAsync(
        ArraySegment<byte> buffer,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    public override Task SendAsync(
        ArraySegment<byte> buffer,
        WebSocketMessageType messageType,
        bool endOfMessage,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    public override Task CloseAsync(
        WebSocketCloseStatus closeStatus,
        string? statusDescription,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    public override void Abort()
    {
        _state = WebSocketState.Aborted;
        _ended.TrySetResult();
    }

    public override void Dispose() => Abort();

    private async Task TransferAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();
        cancellationToken.ThrowIfCancellationRequested();
        if (_state == WebSocketState.Aborted)
            throw new WebSocketException();
    }

    private void Receive(ReadOnlyMemory<byte> frames)
    {
        for (var reader = new WireReader(frames); reader.Remaining > 0; )
        {
            var reason = LinkFrame.TryRead(ref reader, replicas: 4, int.MaxValue, out var from, out _);
            Assert(reason == RejectReason.None, "A frame is malformed.");
            Replies.Add(from.Index);
        }
    }
}
