namespace OrleansPbft.Core;

/// <summary>
/// A service with the application's code, which replicas do not trust to be deterministic
/// (docs/internals/endorsement.md#from-draft-to-outcome).
/// </summary>
/// <remarks>
/// Before ordering, an <see cref="ICallRunner"/> computes each call's outcome. After ordering, the replica writes the
/// rows of the endorsed outcome, and notifies the <see cref="IOutcomeApplier"/>.
/// </remarks>
internal interface IEndorsedService : IReplicatedService
{
    IOutcomeApplier Applier { get; }

    /// <param name="onFailed">Receives each exception with which a call fails, for the operator.</param>
    ICallRunner CreateRunner(ProtocolOptions options, OperationFailureHandler onFailed);

    /// <summary>Returns a sentence for each kind of data in a saved table that this build cannot read.</summary>
    IReadOnlyList<string> FindLosses(StateTable saved);

    /// <summary>Shows the value of a row as text in UTF-8, or returns null. The bytes may be hostile.</summary>
    byte[]? ToText(ReadOnlyMemory<byte> value) => null;

    /// <summary>Names an operation for people, such as <c>Account/alice.Deposit</c>. It never throws.</summary>
    string Describe(ReadOnlySpan<byte> operation);
}

/// <summary>Runs calls on a snapshot, on the thread of a <see cref="ServiceJob"/>. It changes no replicated state.</summary>
/// <remarks>A call that fails has a result too. An exception means that this replica could not finish the call.</remarks>
internal interface ICallRunner
{
    /// <summary>Sets the table of the following calls. The table's writes are private, and are never committed.</summary>
    void Open(StateTable snapshot);

    /// <summary>
    /// Computes a call's outcome, of at most <see cref="ProtocolOptions.MaxOutcomeBytes"/>. The outcome depends on
    /// earlier calls only through the table, in which the call's writes stay for the next call.
    /// </summary>
    TriedCall Run(ReadOnlySpan<byte> operation, in OperationContext context, ICallMonitor? monitor);

    /// <summary>Answers a call that is not ordered, and leaves the table as it was.</summary>
    AnsweredCall Query(ReadOnlySpan<byte> operation, ClientId client, ICallMonitor? monitor);
}

/// <summary>Is notified of agreed outcomes on the replica's thread. Runs no application code.</summary>
internal interface IOutcomeApplier
{
    /// <summary>The replica's table of the service.</summary>
    StateTable State { get; }

    /// <summary>The replica has written an outcome's rows and header. The ledger will record the call next.</summary>
    /// <param name="trace">The <see cref="TriedCall.Trace"/>, if this replica has computed the same outcome.</param>
    void OnApplied(in OperationContext context, RowChange[] changes, ReadOnlyMemory<byte> notes, object? trace);

    /// <summary>
    /// A call has failed without an outcome. The applier may change its table, deterministically, so that scheduled work
    /// does not fail in the same way for ever.
    /// </summary>
    void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context);

    /// <summary>False for an operation that gets no entry in the ledger, however it ends.</summary>
    bool IsRecorded(ReadOnlySpan<byte> operation, in OperationContext context) => true;
}

/// <summary>What a replica has computed for one call of a <see cref="Trial"/>.</summary>
/// <param name="Outcome">The encoded <see cref="CallOutcome"/>; empty if the call was skipped.</param>
/// <param name="Changes">The rows from which the outcome was encoded.</param>
internal readonly record struct TriedCall(OperationResult Result, ReadOnlyMemory<byte> Outcome, RowChange[] Changes)
{
    public static TriedCall Skipped => new(new(ExecutionStatus.NotExecuted, default), default, []);

    public bool IsSkipped => Outcome.IsEmpty;

    /// <summary>What the call has cost, in steps. Replicas need not agree on this.</summary>
    public long Work { get; init; }

    /// <summary>Details for this replica's operator; null for none.</summary>
    public object? Trace { get; init; }

    /// <summary>True if the call was a poll that found no work. Its request ends there.</summary>
    public bool IsIdle { get; init; }
}

/// <summary>What a replica has computed for one call of a read.</summary>
/// <param name="Work">See <see cref="TriedCall.Work"/>.</param>
/// <param name="Awaited">
/// The topics of the <see cref="IWatchedService"/> for whose change the answer waits; null to answer at once. The result
/// of a waiting call is sent later, so it must not depend on the state.
/// </param>
internal readonly record struct AnsweredCall(OperationResult Result, long Work = 0, string[]? Awaited = null);
