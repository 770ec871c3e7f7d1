namespace OrleansPbft.Core;

/// <summary>
/// A READ-REPLY message: one replica's answer to a READ. <see cref="QuorumRead"/> explains when a client accepts the
/// answers.
/// </summary>
/// <param name="View">The sender's last active view. A client believes a view once f + 1 replicas have reached it.</param>
/// <param name="Executed">The results come from the state right after the batch with this sequence number.</param>
/// <param name="Prepared">
/// The highest sequence number that the sender had prepared, in any view, when the read arrived. It is below
/// <see cref="Executed"/> if the sender executed further batches before it answered.
/// </param>
/// <param name="Results">
/// The results in their canonical encoding (<c>OperationResults</c>), or a busy replica's suggested delay
/// (<see cref="RetryHint"/>).
/// </param>
internal sealed record ReadReply(
    View View,
    ClientId Client,
    long Number,
    SequenceNumber Executed,
    SequenceNumber Prepared,
    ReadStatus Status,
    ReadOnlyMemory<byte> Results,
    ReplicaId Sender
)
{
    /// <summary>
    /// Identifies the client's session key from which this reply's MAC key is derived, or is 0 if the reply must be
    /// signed. Not part of the message (<see cref="Read.KeyGeneration"/>).
    /// </summary>
    public long KeyGeneration { get; init; }

    public int BodyBytes => MessageEncoding.MinReadReplyBodyBytes + Results.Length;

    public override string ToString() =>
        $"READ-REPLY {Client.ToString()[..8]}/{Number} e:{Executed} p:{Prepared} {Status} from {Sender}";
}

/// <summary>Whether a replica answered a read. Only <see cref="Answered"/> has results.</summary>
internal enum ReadStatus : byte
{
    /// <summary><see cref="ReadReply.Results"/> has one result for each operation.</summary>
    Answered = 1,

    /// <summary>The replica has too many reads to answer. <see cref="ReadReply.Results"/> holds the retry hint.</summary>
    Busy = 2,

    /// <summary>The answer to a probe (<see cref="Read.IsProbe"/>), which has only the sequence numbers.</summary>
    Probed = 3,
}
