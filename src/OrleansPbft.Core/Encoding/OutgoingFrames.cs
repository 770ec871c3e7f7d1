namespace OrleansPbft.Core;

/// <summary>
/// Queues envelopes for one connection, up to a number of bytes. It writes many of them, each as a
/// <see cref="LinkFrame"/>, into one transport message. Not thread-safe.
/// </summary>
/// <param name="maxBytes">The maximum number of queued bytes, headers included.</param>
internal sealed class OutgoingFrames(int maxBytes)
{
    private readonly Queue<(ReplicaId Replica, ReadOnlyMemory<byte> Envelope)> _frames = [];

    public int Count => _frames.Count;

    /// <summary>How many bytes the waiting frames take, headers included.</summary>
    public int Bytes { get; private set; }

    /// <summary>Returns true when an envelope of this length fits without dropping another.</summary>
    public bool HasRoom(int envelopeBytes) => LinkFrame.BytesOf(envelopeBytes) <= maxBytes - Bytes;

    /// <summary>
    /// Queues an envelope, whose bytes must not change any more. Returns false, and does nothing, if there is no room.
    /// </summary>
    public bool TryAdd(ReplicaId replica, ReadOnlyMemory<byte> envelope)
    {
        if (!HasRoom(envelope.Length))
            return false;
        _frames.Enqueue((replica, envelope));
        Bytes += LinkFrame.BytesOf(envelope.Length);
        return true;
    }

    /// <summary>
    /// Queues a <see cref="LinkNotice"/> and then the envelope. If there is no room for both, queues neither and
    /// returns false.
    /// </summary>
    public bool TryAdd(ReplicaId replica, ReadOnlyMemory<byte> envelope, byte[] notice)
    {
        if (!HasRoom(envelope.Length + LinkFrame.BytesOf(notice.Length)))
            return false;
        TryAdd(new(LinkNotice.Replica), notice);
        return TryAdd(replica, envelope);
    }

    /// <summary>Queues an envelope. If there is no room, drops as many of the oldest ones as needed.</summary>
    /// <returns>
    /// The number of dropped envelopes. If the new envelope exceeds the queue's whole capacity, only that envelope is
    /// dropped.
    /// </returns>
    public int AddDroppingOldest(ReplicaId replica, ReadOnlyMemory<byte> envelope)
    {
        if (LinkFrame.BytesOf(envelope.Length) > maxBytes)
            return 1;
        var dropped = 0;
        for (; !TryAdd(replica, envelope); dropped++)
            Bytes -= LinkFrame.BytesOf(_frames.Dequeue().Envelope.Length);
        return dropped;
    }

    /// <summary>Drops the oldest envelopes until at most <paramref name="bytes"/> bytes wait.</summary>
    /// <returns>How many were dropped.</returns>
    public int DropOldest(int bytes)
    {
        var dropped = 0;
        for (; Bytes > bytes; dropped++)
            Bytes -= LinkFrame.BytesOf(_frames.Dequeue().Envelope.Length);
        return dropped;
    }

    /// <summary>
    /// How many bytes the next message takes: all waiting frames that fit into <paramref name="messageBytes"/>, but at
    /// least one. A trace's notice stays with the frame behind it, because a silo refuses a message that ends in one.
    /// </summary>
    public int NextMessageBytes(int messageBytes)
    {
        var (whole, bytes) = (0, 0);
        foreach (var (replica, envelope) in _frames)
        {
            bytes += LinkFrame.BytesOf(envelope.Length);
            if (whole > 0 && bytes > messageBytes)
                return whole;
            if (replica != new ReplicaId(LinkNotice.Replica) || !LinkNotice.IsTrace(envelope.Span))
                whole = bytes;
        }

        return bytes;
    }

    /// <summary>Removes the oldest frames and writes them until <paramref name="message"/> is exactly full.</summary>
    /// <param name="message">A buffer of the length that <see cref="NextMessageBytes"/> returned.</param>
    public void TakeMessage(Span<byte> message)
    {
        var writer = new WireWriter(message);
        while (writer.Position < message.Length)
        {
            var (replica, envelope) = _frames.Dequeue();
            LinkFrame.Write(ref writer, replica, envelope.Span);
            Bytes -= LinkFrame.BytesOf(envelope.Length);
        }
    }
}
