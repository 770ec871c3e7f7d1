namespace OrleansPbft.Core;

/// <summary>
/// The status of a request as a whole. Only <see cref="Executed"/> carries results. See <see cref="Session"/> for a
/// session's expiry and window.
/// </summary>
internal enum ReplyStatus : byte
{
    /// <summary>Ordered and executed; <see cref="Reply.Results"/> has one result for each operation.</summary>
    Executed = 1,

    /// <summary>
    /// The session has expired. The request was not executed and never will be, so it can be sent in a new session. The
    /// results hold the agreed time (<see cref="AgreedTimeEncoding"/>).
    /// </summary>
    SessionExpired = 2,

    /// <summary>
    /// The session expired so long ago that the replicas may have deleted it, so they cannot tell whether the request
    /// was executed. The results hold the agreed time (<see cref="AgreedTimeEncoding"/>).
    /// </summary>
    SessionUnknown = 3,

    /// <summary>The number is below the session's window and its result is no longer kept. Nothing was executed now.</summary>
    BelowWindow = 4,

    /// <summary>The number is beyond the session's window. Nothing was executed.</summary>
    AboveWindow = 5,

    /// <summary>
    /// There is no room now, for the request or for its session. <see cref="Reply.Results"/> holds the suggested delay
    /// (<see cref="RetryHint"/>).
    /// </summary>
    Busy = 6,

    /// <summary>
    /// The request was executed, but its results were dropped to keep the session's reply cache within its size limit.
    /// </summary>
    ResultDropped = 7,

    /// <summary>
    /// The sender is a backup. It keeps and forwards the request, but sending the request directly to the primary of
    /// <see cref="Reply.View"/> is faster.
    /// </summary>
    NotPrimary = 8,

    /// <summary>
    /// The session expires too far in the future. The request was not executed, but could be if somebody replays it
    /// closer to the expiry. The results hold the agreed time (<see cref="AgreedTimeEncoding"/>).
    /// </summary>
    ExpiryTooFar = 9,

    /// <summary>
    /// The client is not on the list of clients that may use the cluster. The request was not executed, but could be if
    /// somebody replays it after the client is added to the list.
    /// </summary>
    NotListed = 10,
}

/// <summary>A REPLY message: one replica's answer to a request. A client accepts an answer once f + 1 replicas return it.</summary>
/// <param name="View">The sender's last active view, which tells the client who the primary is.</param>
/// <param name="Sequence">The sequence number at which the request was executed, or zero if it was not.</param>
/// <param name="Results">
/// The results in their canonical encoding (<see cref="OperationResults"/>), or the data that <see cref="ReplyStatus"/>
/// describes for a refusal.
/// </param>
internal sealed record Reply(
    View View,
    RequestId Request,
    SequenceNumber Sequence,
    ReplyStatus Status,
    ReadOnlyMemory<byte> Results,
    ReplicaId Sender
)
{
    /// <summary>Creates the reply to a request that was not executed.</summary>
    public static Reply Refuse(
        Request request,
        View view,
        ReplyStatus status,
        ReadOnlyMemory<byte> hint,
        ReplicaId sender
    ) => new(view, request.Id, SequenceNumber.Zero, status, hint, sender) { KeyGeneration = request.KeyGeneration };

    /// <summary>
    /// True for a status which says that a request was executed. Only such a reply has a <see cref="RequestDigest"/>.
    /// </summary>
    public static bool IsExecution(ReplyStatus status) => status is ReplyStatus.Executed or ReplyStatus.ResultDropped;

    /// <summary>
    /// The <see cref="Core.Request.ComputeDigest">digest</see> of the request that was executed under this id; zero if
    /// none was.
    /// </summary>
    public Digest RequestDigest { get; init; }

    public int BodyBytes =>
        MessageEncoding.MinReplyBodyBytes + Results.Length + (IsExecution(Status) ? Digest.Bytes : 0);

    /// <summary>
    /// Identifies the client's session key from which this reply's MAC key is derived, or is 0 if the reply must be
    /// signed. Not part of the message (<see cref="Request.KeyGeneration"/>).
    /// </summary>
    public long KeyGeneration { get; init; }

    public override string ToString() => $"REPLY {Request} {Sequence} {Status} from {Sender}";
}
