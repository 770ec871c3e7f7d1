using System.Net.WebSockets;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>One open link from a peer. This side only reads, until it closes the link or the peer does.</summary>
internal sealed class IncomingLink(
    ReplicaId peer,
    WebSocket socket,
    LinkIdentity self,
    IPeerInbox inbox,
    ReplicaLinkOptions options,
    ReplicaLinkMetrics metrics,
    TimeProvider time
) : IDisposable
{
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(2);

    // After the close message, this much is still read: what the peer may have sent before it saw the message.
    private const long MaxUnreadBytes = 1 << 20;

    // If there is no room for what a peer sends, its link is not read for this long. Then the room is checked again.
    private static readonly TimeSpan HoldUp = TimeSpan.FromMilliseconds(2);

    private readonly CancellationTokenSource _abort = new();
    private readonly Lock _gate = new();
    private LinkEnd? _end; // gate
    private Task _goodBye = Task.CompletedTask; // gate
    private int _rejects;

    /// <summary>
    /// Notes that an envelope from this link was rejected, for a reason that a correct peer never gives.
    /// </summary>
    public void OnRejected()
    {
        if (Interlocked.Increment(ref _rejects) > options.MaxRejects)
            BeginClose(LinkEnd.TooManyRejects);
    }

    /// <summary>
    /// Starts to close the link. It ends when the peer answers or the time-out expires. Only the first cause counts.
    /// </summary>
    public void BeginClose(LinkEnd end)
    {
        lock (_gate)
        {
            if (_end is not null)
                return;
            _end = end;
            _goodBye = end is LinkEnd.Lost or LinkEnd.ByPeer
                ? Task.CompletedTask
                : Task.Run(() => SayGoodByeAsync(end));
        }

        if (end == LinkEnd.TooManyRejects)
            inbox.Forget(peer);
    }

    /// <summary>Reads until the link ends, and returns the cause.</summary>
    public async Task<LinkEnd> RunAsync()
    {
        using var reader = new MessageReader(Math.Max(1 << 20, LinkFrame.BytesOf(self.Limits.MaxEnvelopeBytes)));
        try
        {
            BeginClose(await ReceiveAllAsync(reader));
            if (!await reader.TryDrainAsync(socket, MaxUnreadBytes, _abort.Token))
                await _abort.CancelAsync();
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            BeginClose(LinkEnd.Lost); // no effect if another cause came first
        }

        Task goodBye;
        lock (_gate)
            goodBye = _goodBye;
        await goodBye;
        lock (_gate)
            return _end!.Value;
    }

    public void Dispose() => _abort.Dispose();

    private async Task SayGoodByeAsync(LinkEnd end)
    {
        _abort.CancelAfter(CloseTimeout);
        try
        {
            await socket.CloseOutputAsync(end.Status(), end.ToString(), _abort.Token);
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            await _abort.CancelAsync(); // the connection is gone, so nothing more can come
        }
    }

    private async Task<LinkEnd> ReceiveAllAsync(MessageReader reader)
    {
        while (true)
        {
            switch (await reader.ReadAsync(socket, _abort.Token))
            {
                case MessageReadResult.Closed:
                    return LinkEnd.ByPeer;
                case MessageReadResult.NotBinary:
                    return LinkEnd.NotBinary;
                case MessageReadResult.TooLarge:
                    return LinkEnd.MessageTooLarge;
            }

            lock (_gate)
            {
                if (_end is { } end)
                    return end; // closed meanwhile: ignore the rest
            }

            var rest = reader.Message;
            do
            {
                if (!TryDeliver(ref rest))
                    return LinkEnd.BadFrame;
                // Also within a message: it may have 200,000 tiny envelopes.
                while (!inbox.HasRoom(peer))
                    await Task.Delay(HoldUp, time, _abort.Token);
            } while (!rest.IsEmpty);
        }
    }

    /// <summary>
    /// Delivers the next envelope of a message, and leaves the rest. Returns false at something that is none.
    /// </summary>
    private bool TryDeliver(ref ReadOnlyMemory<byte> message)
    {
        var frames = new WireReader(message);
        LinkNotice.TryReadTrace(ref frames, out var traceParent);
        var reason = LinkFrame.TryRead(
            ref frames,
            self.Limits.Replicas,
            self.Limits.MaxEnvelopeBytes,
            out var to,
            out var envelope
        );
        if (reason != RejectReason.None || to != self.Replica)
            return false;
        // A copy, because the replica keeps it and the buffer is reused.
        inbox.Deliver(peer, envelope.ToArray(), traceParent);
        metrics.OnReceived(frames.Position);
        message = message[frames.Position..];
        return true;
    }
}
