namespace OrleansPbft.Core;

/// <summary>
/// ⟨READ-REPLY, v, m, e, p, r, i⟩: replica i's answer to a read. <see cref="QuorumRead"/> says what a client makes of q
/// of them.
/// </summary>
internal sealed class ReadReply
{
    /// <summary>Describes a reply.</summary>
    public ReadReply(
        View view,
        ClientId client,
        long number,
        SequenceNumber executed,
        SequenceNumber prepared,
        ReadStatus status,
        ReadOnlyMemory<byte> results,
        ReplicaId sender
    )
    {
        View = view;
        Client = client;
        Number = number;
        Executed = executed;
        Prepared = prepared;
        Status = status;
        Results = results;
        Sender = sender;
    }

    /// <summary>The view replica i is in: a hint, believed when f + 1 replicas give it.</summary>
    public View View { get; }

    /// <summary>Who asked.</summary>
    public ClientId Client { get; }

    /// <summary>The read's number.</summary>
    public long Number { get; }

    /// <summary>e: the results come from the state right after executing e.</summary>
    public SequenceNumber Executed { get; }

    /// <summary>
    /// p: the highest sequence number that replica i had prepared, in any view, when the read arrived. It is below e if
    /// the replica executed more before it answered.
    /// </summary>
    public SequenceNumber Prepared { get; }

    /// <summary>Whether the read was answered.</summary>
    public ReadStatus Status { get; }

    /// <summary>
    /// The results in their canonical encoding (<c>OperationResults</c>), or the retry hint of a busy replica.
    /// </summary>
    public ReadOnlyMemory<byte> Results { get; }

    /// <summary>i.</summary>
    public ReplicaId Sender { get; }

    /// <summary>
    /// The generation of the client's session key for authenticating this reply, or 0 if it must be signed. Not part of
    /// the message (<see cref="Read.KeyGeneration"/>).
    /// </summary>
    public long KeyGeneration { get; init; }

    /// <inheritdoc/>
    public override string ToString() =>
        $"READ-REPLY {Client.ToString()[..8]}/{Number} e:{Executed} p:{Prepared} {Status} from {Sender}";
}

/// <summary>Whether a replica answered a read. Only <see cref="Answered"/> has results.</summary>
internal enum ReadStatus : byte
{
    /// <summary><see cref="ReadReply.Results"/> has one result for each operation.</summary>
    Answered = 1,

    /// <summary>
    /// The replica has too many reads to answer. <see cref="ReadReply.Results"/> holds the retry hint.
    /// </summary>
    Busy = 2,
}
