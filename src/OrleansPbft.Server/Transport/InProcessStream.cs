namespace OrleansPbft.Server;

/// <summary>
/// One end of a connection inside the process. As with a socket, a writer waits for a slow reader, and any thread may
/// dispose of an end. The other end then reads the remaining bytes.
/// </summary>
internal sealed class InProcessStream(Channel<byte[]> incoming, Channel<byte[]> outgoing) : AsyncOnlyStream
{
    private const int MaxUnreadWrites = 16;

    private ReadOnlyMemory<byte> _unread;

    public static (Stream Near, Stream Far) CreatePair()
    {
        var there = Channel.CreateBounded<byte[]>(MaxUnreadWrites);
        var back = Channel.CreateBounded<byte[]>(MaxUnreadWrites);
        return (new InProcessStream(back, there), new InProcessStream(there, back));
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (_unread.IsEmpty && await incoming.Reader.WaitToReadAsync(cancellationToken))
            _unread = incoming.Reader.TryRead(out var next) ? next : default;
        var length = Math.Min(buffer.Length, _unread.Length);
        _unread[..length].CopyTo(buffer);
        _unread = _unread[length..];
        return length;
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        var copy = buffer.ToArray();
        while (!outgoing.Writer.TryWrite(copy))
        {
            if (!await outgoing.Writer.WaitToWriteAsync(cancellationToken))
                throw new IOException("The connection is closed.");
        }
    }

    protected override void Dispose(bool disposing)
    {
        incoming.Writer.TryComplete();
        outgoing.Writer.TryComplete();
        base.Dispose(disposing);
    }
}
