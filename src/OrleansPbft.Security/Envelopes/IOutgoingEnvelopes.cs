namespace OrleansPbft.Security;

/// <summary>Authenticates and sends the messages of a correct replica. One caller at a time.</summary>
/// <remarks>Processes use <see cref="OutgoingEnvelopes"/>, most simulations a cheaper implementation.</remarks>
internal interface IOutgoingEnvelopes
{
    /// <summary>Sends a vote or a message to each of <paramref name="to"/>.</summary>
    void Send(ReplicaSet to, in Effect effect, ActivityContext trace = default);

    /// <summary>Passes on another party's envelope, unchanged, after everything that was sent before.</summary>
    void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace = default);

    /// <summary>Sends replies to clients.</summary>
    void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads);

    /// <summary>
    /// Sends the buffered messages. They were held back so that the messages for one receiver can share an envelope and
    /// its MAC.
    /// </summary>
    void Flush();
}
