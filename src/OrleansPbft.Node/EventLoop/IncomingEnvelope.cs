namespace OrleansPbft.Node;

/// <summary>An envelope that has reached a replica, with the transport's information about it.</summary>
/// <param name="Bytes">The whole envelope. The bytes must not be modified afterwards.</param>
/// <param name="Origin">The id of the replica that delivered the envelope, or <see cref="FromClients"/>.</param>
/// <param name="Trace">The envelope's W3C trace context, if any.</param>
/// <param name="Verified">
/// The decoded message, if this process has already verified the envelope for this replica; otherwise null.
/// </param>
internal readonly record struct IncomingEnvelope(
    ReadOnlyMemory<byte> Bytes,
    int Origin,
    ActivityContext Trace = default,
    IMessage? Verified = null
)
{
    public const int FromClients = -1;

    /// <summary>
    /// True for a <see cref="Verified"/> message that the replica's loop has put back into its inbox, where the message
    /// waits until its sender is next in the round-robin order and is not throttled.
    /// </summary>
    public bool IsRequeued { get; init; }
}

/// <summary>The input of one step of a replica: an authenticated message, or a notification from the replica's host.</summary>
/// <param name="Trace">The trace context that came with the message.</param>
/// <param name="At">When the message was verified, which is also the time of the step.</param>
/// <param name="Origin">The message's <see cref="IncomingEnvelope.Origin"/>; 0 for a notification from the host.</param>
internal readonly record struct Arrival(Input Input, ActivityContext Trace, Instant At, int Origin = 0);
