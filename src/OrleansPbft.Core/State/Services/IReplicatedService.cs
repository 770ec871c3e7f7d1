namespace OrleansPbft.Core;

/// <summary>
/// Owns one table of the replicated state. A service is either an <see cref="IStateMachine"/> or an
/// <see cref="IEndorsedService"/>. One thread at a time calls an instance.
/// </summary>
internal interface IReplicatedService
{
    /// <summary>The name of the table, with the version of its format. It must be equal at all replicas.</summary>
    string Name { get; }

    /// <summary>The service's whole state, with the effects of every operation so far.</summary>
    StateTable State { get; }

    /// <summary>
    /// False if the last successful operation needed no permission to change anything. Any client can send such
    /// operations, so the ledger limits the space that they take.
    /// </summary>
    bool WasLastPrivileged => true;

    /// <summary>
    /// What the current batch has added for each member, if the service counts that itself. Null to count all growth for
    /// the member of the request's client.
    /// </summary>
    GrowthCounters? Growth => null;

    /// <summary>Returns true if the operation only runs work that earlier calls have scheduled.</summary>
    bool IsPoll(ReadOnlySpan<byte> operation) => false;

    /// <summary>
    /// True for an operation for which no caller waits, such as a poll or a subscriber's read. It gets its turn like any
    /// other, but no client is throttled for its sake. The answer never affects a result.
    /// </summary>
    bool IsBackground(ReadOnlySpan<byte> operation) => IsPoll(operation);

    /// <summary>Is called after each batch with requests, and may delete a limited amount of unneeded data.</summary>
    void EndBatch() { }

    /// <summary>Replaces the whole state. From then on the table belongs to the service.</summary>
    /// <returns>False if the table is not a valid state of this service, which must then be unchanged.</returns>
    bool Restore(StateTable state);
}

/// <summary>A built-in service. It is deterministic, so replicas execute its operations after ordering them.</summary>
internal interface IStateMachine : IReplicatedService
{
    /// <summary>Executes one operation. If this throws, the service must have rolled its table back.</summary>
    /// <param name="operation">The bytes that the client sent. The client may be faulty, so validate them.</param>
    /// <param name="result">Receives the result. It throws if the result is too large.</param>
    /// <exception cref="OperationRejectedException">
    /// The operation is malformed, is not allowed, or violates the <see cref="StateQuota"/>.
    /// </exception>
    void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result);

    /// <summary>Answers a read-only operation. It must not change the state.</summary>
    /// <exception cref="OperationRejectedException">The operation is malformed or not read-only.</exception>
    void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result);

    /// <summary>Answers a read-only operation whose result depends on who asks.</summary>
    void Query(ReadOnlySpan<byte> operation, ClientId client, IBufferWriter<byte> result) => Query(operation, result);
}
