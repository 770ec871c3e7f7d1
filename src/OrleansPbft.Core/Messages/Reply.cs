namespace OrleansPbft.Core;

/// <summary>What became of a request as a whole. Only <see cref="Executed"/> has results.</summary>
internal enum ReplyStatus : byte
{
    /// <summary>Ordered and executed; <see cref="Reply.Results"/> has one result for each operation.</summary>
    Executed = 1,

    /// <summary>A session was opened; <see cref="Reply.Session"/> is its number.</summary>
    SessionOpened = 2,

    /// <summary>No such session of this client exists, or it has ended. Nothing was executed. Open a new one (C-2).</summary>
    SessionUnknown = 3,

    /// <summary>The number is below the session's window and its result is no longer kept. Nothing was executed now (C-3).</summary>
    BelowWindow = 4,

    /// <summary>The number is beyond the session's window. Nothing was executed, and the session has ended (C-3).</summary>
    AboveWindow = 5,

    /// <summary>This replica did not admit the request, because too many are waiting. <see cref="Reply.Results"/> holds the retry hint (C-6).</summary>
    Busy = 6,

    /// <summary>It was executed, but its results were dropped to keep the session's reply cache within its bytes (C-3).</summary>
    ResultDropped = 7,
}

/// <summary>⟨REPLY, v, s, m, n, r, i⟩: replica i's answer. A client believes it once f + 1 replicas give the same (rule C-4).</summary>
internal sealed class Reply
{
    /// <summary>Describes a reply.</summary>
    public Reply(
        View view, RequestId request, SessionId session, SequenceNumber sequence, ReplyStatus status, ReadOnlyMemory<byte> results, ReplicaId sender)
    {
        View = view;
        Request = request;
        Session = session;
        Sequence = sequence;
        Status = status;
        Results = results;
        Sender = sender;
    }

    /// <summary>Answers a request. The request's <see cref="KeyEpoch"/> says how the answer can be sealed.</summary>
    internal static Reply To(
        Request request, View view, SessionId session, SequenceNumber sequence, ReplyStatus status, ReadOnlyMemory<byte> results, ReplicaId sender,
        Digest executed = default) =>
        new(view, request.Id, session, sequence, status, results, sender) { KeyEpoch = request.KeyEpoch, RequestDigest = executed };

    /// <summary>True for a status which says that a request was executed. Only such a reply has a <see cref="RequestDigest"/>.</summary>
    public static bool IsExecution(ReplyStatus status) => status is ReplyStatus.Executed or ReplyStatus.ResultDropped;

    /// <summary>The <see cref="Core.Request.ComputeDigest">digest</see> of the request that was executed under this id; zero if none was.</summary>
    public Digest RequestDigest { get; init; }

    /// <summary>The length of its body on the wire.</summary>
    public int BodyBytes => MessageEncoding.ReplyBodyBytesMin + Results.Length + (IsExecution(Status) ? Digest.Bytes : 0);

    /// <summary>The view that replica i is in. It hints at the primary, and is believed once f + 1 replicas give it.</summary>
    public View View { get; }

    /// <summary>The request answered, as the client named it.</summary>
    public RequestId Request { get; }

    /// <summary>The request's session. If the request opened one, the new session.</summary>
    public SessionId Session { get; }

    /// <summary>n at which the request was executed, or <see cref="SequenceNumber.Zero"/> if it was not.</summary>
    public SequenceNumber Sequence { get; }

    /// <summary>What became of it.</summary>
    public ReplyStatus Status { get; }

    /// <summary>The results in their canonical encoding (<c>OperationResults</c>), or the retry hint of a busy replica.</summary>
    public ReadOnlyMemory<byte> Results { get; }

    /// <summary>i.</summary>
    public ReplicaId Sender { get; }

    /// <summary>The epoch of the client's session key for sealing this reply, or 0 if it must be signed. Not part of the message
    /// (<see cref="Request.KeyEpoch"/>).</summary>
    public long KeyEpoch { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"REPLY {Request} {Sequence} {Status} from {Sender}";
}
