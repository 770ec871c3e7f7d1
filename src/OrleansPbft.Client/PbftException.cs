namespace OrleansPbft;

/// <summary>A request to the cluster ended without an accepted answer. The derived types indicate the cause.</summary>
/// <param name="code">See <see cref="Code"/>.</param>
/// <param name="message">A readable description of the failure, with advice on what to do next.</param>
/// <param name="mayHaveExecuted">See <see cref="MayHaveExecuted"/>.</param>
/// <param name="inner">The underlying exception, if any.</param>
/// <example>
/// <code>
/// try
/// {
///     await store.IncrementAsync("visits");
/// }
/// catch (PbftException failure) when (failure.MayHaveExecuted)
/// {
///     // The outcome is unknown. Repeating the call could count the visit twice.
/// }
/// </code>
/// </example>
public abstract class PbftException(string code, string message, bool mayHaveExecuted, Exception? inner = null)
    : Exception(message, inner)
{
    /// <summary>
    /// A machine-readable name for the kind of failure, such as <c>no-quorum</c> or <c>busy</c>. The HTTP API and the
    /// console's JSON output use the same names.
    /// </summary>
    public string Code { get; } = code;

    /// <summary>
    /// Whether the operations may have been executed, or may still be executed. If false, they will never execute. For
    /// a grain call with an id, this covers all attempts with that id (see <c>pbft docs retries</c>).
    /// </summary>
    public bool MayHaveExecuted { get; internal init; } = mayHaveExecuted;

    /// <summary>True if this is the outcome of a call's id, and not only that of one attempt.</summary>
    internal bool IsFinal { get; set; }
}

/// <summary>Fewer than f + 1 replicas sent matching replies in time.</summary>
/// <remarks>
/// If <see cref="PbftException.MayHaveExecuted"/> is true, the outcome is unknown: read the affected state before you
/// repeat the operations.
/// </remarks>
/// <param name="message">Says what the client waited for, and for how long.</param>
/// <param name="mayHaveExecuted">False only if the request never left this client.</param>
/// <param name="inner">An exception that the client caught while handling messages during the wait, if any.</param>
public sealed class PbftTimeoutException(string message, bool mayHaveExecuted, Exception? inner = null)
    : PbftException("no-quorum", message, mayHaveExecuted, inner);

/// <summary>
/// The cluster was too busy until the request timed out, or this client's queue is full. <see cref="RetryAfter"/> says
/// how long to wait.
/// </summary>
/// <param name="message">Says whether the cluster or the client is overloaded.</param>
/// <param name="retryAfter">See <see cref="RetryAfter"/>.</param>
/// <param name="mayHaveExecuted">False if the queue of this client is full.</param>
public sealed class PbftBusyException(string message, TimeSpan retryAfter, bool mayHaveExecuted)
    : PbftException("busy", message, mayHaveExecuted)
{
    /// <summary>How long to wait before the next attempt.</summary>
    public TimeSpan RetryAfter { get; } = retryAfter;
}

/// <summary>The cluster cannot be reached, a different cluster answers at the address, or the client was closed.</summary>
/// <param name="message">The address, what happened there, and what to do.</param>
/// <param name="mayHaveExecuted">Whether the request had been sent before the connection was lost.</param>
/// <param name="inner">The cause.</param>
public sealed class PbftConnectionException(string message, bool mayHaveExecuted, Exception? inner = null)
    : PbftException("unreachable", message, mayHaveExecuted, inner);

/// <summary>The cluster serves only the clients on its access list, and this client is not on that list.</summary>
public sealed class PbftNotListedException : PbftException
{
    /// <summary>Creates the exception, with a message that says how to get the client listed.</summary>
    /// <param name="client">The id of the refused client.</param>
    /// <param name="mayHaveExecuted">Whether the request was sent. Replicas with another list may have executed it.</param>
    public PbftNotListedException(ClientId client, bool mayHaveExecuted)
        : this(
            $"This cluster serves only listed clients, and the client {client} is not on its list. Run 'pbft keys consent FILE NAME@DOMAIN', or give only a member's name. "
                + "Give the result to that organisation, for 'grains roles set' or 'keys allow'. Keep the key file to yourself. Or use a listed key with --config.",
            mayHaveExecuted
        ) { }

    internal PbftNotListedException(string message, bool mayHaveExecuted)
        : base("not-listed", message, mayHaveExecuted) { }
}

/// <summary>
/// The cluster cannot say whether the request was executed. Usually the request's session, by which the replicas detect
/// duplicates, expired long ago, or this machine's clock is wrong by several minutes.
/// </summary>
/// <remarks>
/// The client opens a new session for later requests. The failed request is not repeated, because the cluster may have
/// executed it.
/// </remarks>
/// <param name="message">Describes the replicas' reply.</param>
public sealed class PbftSessionLostException(string message)
    : PbftException("session-lost", message, mayHaveExecuted: true);

/// <summary>
/// The cluster executed the operations once, but no longer keeps their results. Do not send them again. A repeated call
/// with an id throws this if the user's space for large results was full.
/// </summary>
/// <remarks>That space is full once the user's results above 1 KiB occupy 16 MiB.</remarks>
public sealed class PbftResultDroppedException : PbftException
{
    /// <summary>Creates the exception, with a message that says what to do.</summary>
    /// <param name="sequence">See <see cref="Sequence"/>.</param>
    public PbftResultDroppedException(SequenceNumber sequence)
        : this(
            $"The operations were executed at {sequence}, but the cluster no longer keeps their results. Read what they changed.",
            sequence
        ) { }

    internal PbftResultDroppedException(string message, SequenceNumber sequence)
        : base("result-dropped", message, mayHaveExecuted: true) => Sequence = sequence;

    /// <summary>
    /// The sequence number of the batch in which the operations were executed; zero for the repetition of a call with an id.
    /// </summary>
    public SequenceNumber Sequence { get; }
}

/// <summary>
/// A grain call was executed, but this program cannot read its result, or an event, a stream item or an observer's call
/// that it caused. Usually the replicas have another version of a type. Do not repeat the call, except with its call id.
/// </summary>
/// <param name="message">Names the part of the value that cannot be deserialized.</param>
/// <param name="inner">The cause.</param>
public sealed class PbftResultUnreadableException(string message, Exception? inner = null)
    : PbftException("result-unreadable", message, mayHaveExecuted: true, inner)
{
    /// <param name="call">The subject of the message, such as <c>IAccount.Deposit</c>.</param>
    internal static PbftResultUnreadableException Of(string call, Exception cause) =>
        new(
            $"{call} was executed, so do not repeat it. But the data that it returned does not match this program's types. Update the program to the replicas' version. {cause.Message}",
            cause
        );
}

/// <summary>
/// A call with this call id exists, but for another grain or method, or with other arguments. That call has succeeded
/// or failed, and the new call was not executed. <see cref="PbftException.MayHaveExecuted"/> is true, because the first
/// call may have been an attempt at the same work, by another version of the program.
/// </summary>
/// <param name="message">Explains how to proceed.</param>
public sealed class PbftCallIdConflictException(string message)
    : PbftException("call-id-conflict", message, mayHaveExecuted: true)
{
    internal static PbftCallIdConflictException Of(string id, CallIdStatus first = CallIdStatus.NotRecorded) =>
        new(
            $"A call with the id {id} exists, but differs in its grain, its method, or the spelling of its arguments. "
                + first switch
                {
                    CallIdStatus.Done =>
                        "That call is done, and may be an earlier attempt at the same work. Ask for its outcome.",
                    CallIdStatus.Failed =>
                        "That call has failed, and has changed nothing. Take another id for this one.",
                    _ => "It may be an earlier attempt at the same work, so ask for its outcome.",
                }
        )
        {
            IsFinal = true,
        };
}

/// <summary>
/// A query needs an index that is still being filled or that lacks grains, or a read needs a grain's owners, which are
/// still being computed. Nothing changed. Try again later.
/// </summary>
/// <param name="message">Names the index or the grain type, and says what is missing.</param>
public sealed class PbftIndexNotReadyException(string message)
    : PbftException("index-not-ready", message, mayHaveExecuted: false);

/// <summary>
/// A call or a read needs a grain whose migration has failed or is still under way. Nothing changed, and the call's id
/// has no outcome yet. Try again later.
/// </summary>
/// <param name="message">Names the grain and the migration.</param>
/// <param name="inner">At a replica, why the migration has failed in this call; otherwise null.</param>
public sealed class PbftMigrationPendingException(string message, Exception? inner = null)
    : PbftException("migration-pending", message, mayHaveExecuted: false, inner);

/// <summary>
/// The replicated service refused the operation or failed, or the replicas did not agree on its outcome. Nothing
/// changed. The status <c>NotAgreed</c> means different outcomes, <c>NotFinished</c> that a later attempt may succeed,
/// and <c>NotExecuted</c> that the request stopped before this operation.
/// </summary>
/// <param name="status">See <see cref="Status"/>.</param>
/// <param name="message">The service's reason.</param>
public sealed class PbftOperationException(ExecutionStatus status, string message)
    : PbftException(
        status switch
        {
            ExecutionStatus.Rejected => "rejected",
            ExecutionStatus.NotAgreed => "not-agreed",
            ExecutionStatus.NotExecuted => "not-executed",
            ExecutionStatus.NotFinished => "not-finished",
            _ => "failed",
        },
        message,
        mayHaveExecuted: false
    )
{
    /// <summary>The reason why the operation has no result.</summary>
    public ExecutionStatus Status { get; } = status;

    /// <summary>The exception that a replicated grain threw; null if none did.</summary>
    internal ExceptionDetails? Details { get; init; }

    /// <param name="call">What has failed, such as <c>Account/alice.Deposit</c>.</param>
    internal static PbftOperationException WithoutOutcome(ExecutionStatus status, string call) =>
        new(
            status,
            status == ExecutionStatus.NotAgreed
                ? $"The replicas did not agree on the outcome of {call}, so nothing changed. The code is probably not deterministic, for example because it reads its machine's clock. 'pbft doctor' and the silos' logs say what differed."
                : $"The replicas could not finish {call}, so nothing changed. Try again later. If it fails again, the code may hang or end its process, and 'pbft doctor' says more."
        );

    /// <summary>Returns the data of a result that is <see cref="ExecutionStatus.Done"/>.</summary>
    /// <exception cref="PbftOperationException">The result has any other status.</exception>
    internal static ReadOnlyMemory<byte> ThrowUnlessDone(in OperationResult result) =>
        result.Status switch
        {
            ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished => throw WithoutOutcome(
                result.Status,
                "this operation"
            ),
            ExecutionStatus.NotExecuted => throw new PbftOperationException(
                result.Status,
                "The bundle ended before this operation, so nothing changed. Send the operation again."
            ),
            ExecutionStatus.Done => result.Data,
            var status
                when status == ExecutionStatus.Rejected || status == ExecutionStatus.Failed && !result.Data.IsEmpty =>
                throw new PbftOperationException(result.Status, BuiltInError.Describe(result.Data.Span)),
            ExecutionStatus.ResultTooLarge => throw new PbftOperationException(
                result.Status,
                result.Data.IsEmpty
                    ? "The result is larger than MaxResultBytes, which is 128 KiB by default. Nothing changed. Ask for less."
                    : $"{System.Text.Encoding.UTF8.GetString(result.Data.Span)} Nothing changed. Ask for less, or raise MaxResultBytes."
            ),
            _ => throw new PbftOperationException(
                result.Status,
                "The service failed on this operation; nothing changed."
            ),
        };
}

/// <summary>
/// f + 1 replicas agreed on an invalid result, or more than f replicas disagree with the rest. Either more than f
/// replicas are faulty, or the replicas run different versions.
/// </summary>
/// <param name="message">Describes the replicas' answers.</param>
public sealed class PbftFaultyClusterException(string message)
    : PbftException("faulty-cluster", message, mayHaveExecuted: true);

/// <summary>A silo rejected a request to its HTTP API. Nothing changed.</summary>
/// <param name="statusCode">See <see cref="StatusCode"/>.</param>
/// <param name="code">The machine-readable error code that the silo returned.</param>
/// <param name="message">The silo's error message.</param>
public sealed class PbftRefusedException(int statusCode, string code, string message)
    : PbftException(code, message, mayHaveExecuted: false)
{
    /// <summary>The HTTP status that the silo answered with.</summary>
    public int StatusCode { get; } = statusCode;
}

/// <summary>
/// A call was executed, but the client could not get its <see cref="Receipt"/>. Do not repeat the call. Request the
/// receipt again with <see cref="LedgerIndex"/>. That is null if the ledger had no space for the call.
/// </summary>
/// <param name="ledgerIndex">See <see cref="LedgerIndex"/>.</param>
/// <param name="message">Says why there is no receipt.</param>
/// <param name="inner">The cause.</param>
public sealed class PbftNoReceiptException(long? ledgerIndex, string message, Exception? inner = null)
    : PbftException("no-receipt", message, mayHaveExecuted: true, inner)
{
    /// <summary>The index of the call's ledger entry, to pass to <see cref="IPbftClient.GetReceiptAsync"/>.</summary>
    /// <value>
    /// Null if the call changed nothing and the ledger had no space for an entry. No receipt exists for such a call.
    /// </value>
    public long? LedgerIndex { get; } = ledgerIndex;
}

/// <summary>
/// A <see cref="Receipt"/> is intact, but too many of the keys that signed it have been retired, and may have been stolen
/// since. Ask for a new proof. If you know that the receipt is older than any theft, pass <c>trustRetiredKeys</c>.
/// </summary>
/// <param name="message">States the epochs, and how many of the signing keys are still current.</param>
public sealed class PbftRetiredKeysException(string message)
    : PbftException("retired-keys", message, mayHaveExecuted: true);

/// <summary>
/// A subscriber can never resume from its position. Either the replicas no longer retain the next events, or the
/// position belongs to another cluster, or to an event that was lost in a recovery or a restore.
/// </summary>
/// <remarks>Rebuild what you have derived from the events, and resume after <see cref="ResumeAfter"/>.</remarks>
public sealed class PbftEventsExpiredException : PbftException
{
    /// <summary>Creates the exception, with a message that says how to resume the subscription.</summary>
    /// <param name="grain">The name of the grain type.</param>
    /// <param name="resumeAfter">See <see cref="ResumeAfter"/>.</param>
    public PbftEventsExpiredException(string grain, EventPosition resumeAfter)
        : this(
            resumeAfter,
            $"The events of {grain} up to {resumeAfter} are no longer kept, so this subscriber may have missed some. Read the grains' current state, and go on after that position or a later one."
        ) { }

    internal PbftEventsExpiredException(EventPosition resumeAfter, string message)
        : base("events-expired", message, mayHaveExecuted: false) => ResumeAfter = resumeAfter;

    /// <summary>
    /// A position after which a subscription can resume. If the rejected position is older than all retained events,
    /// this position precedes those events. Otherwise this position is the newest one.
    /// </summary>
    public EventPosition ResumeAfter { get; }

    /// <summary>Creates the exception for a page that refuses the subscriber's position.</summary>
    internal static PbftEventsExpiredException Of(string log, EventPage refusal) =>
        refusal.IsForeign
            ? new(
                refusal.Position,
                $"The events of {log} have never had this subscriber's position. The position comes from another cluster or grain type, or from before a recovery, a restore or an import. Read the grains' current state, and go on after {refusal.Position}."
            )
            : new(log, refusal.Position);
}

/// <summary>
/// The outcome of a signed call, or of a grain call with an id, is unknown. The call may have run, and may still run.
/// Repeat it with the same <see cref="CallId"/>, and never with a new one (see <c>pbft docs retries</c>). For such
/// calls, it replaces every exception that describes only one attempt.
/// </summary>
/// <remarks>The inner exception describes only the last attempt, and implies nothing about other attempts.</remarks>
public class PbftOutcomeUnknownException : PbftException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="callId">See <see cref="CallId"/>.</param>
    /// <param name="message">Says how the last attempt ended, and what to do.</param>
    /// <param name="inner">The failure of the last attempt.</param>
    public PbftOutcomeUnknownException(string callId, string message, Exception? inner = null)
        : this("outcome-unknown", callId, message, inner) { }

    private protected PbftOutcomeUnknownException(string code, string callId, string message, Exception? inner)
        : base(code, message, mayHaveExecuted: true, inner) => CallId = callId;

    /// <summary>The call's id, for <c>WithCallId</c>. A signed call uses a random id by default.</summary>
    public string CallId { get; }

    /// <summary>
    /// The last attempt of a signed call, as a compact JWS for <c>SigningClient.ResendAsync</c>; null for other calls.
    /// Anybody who holds the token can read the arguments, and fetch the result.
    /// </summary>
    public string? Token { get; init; }
}

/// <summary>
/// A signed call's token has expired by the agreed time, and will never run. This applies only to the token that was
/// sent: another token with the same id may still run. Make the call again with the same
/// <see cref="PbftOutcomeUnknownException.CallId"/>.
/// </summary>
/// <param name="callId">See <see cref="PbftOutcomeUnknownException.CallId"/>.</param>
/// <param name="message">Explains how to proceed.</param>
public sealed class PbftCallExpiredException(string callId, string message)
    : PbftOutcomeUnknownException("call-expired", callId, message, inner: null);
