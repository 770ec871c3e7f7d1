namespace OrleansPbft.Core;

/// <summary>
/// The ledger, as the replicated state uses it. Its size does not count against
/// <see cref="ProtocolOptions.MaxStateMiB"/>.
/// </summary>
internal interface ILedger
{
    /// <summary>The ledger's name in a cluster's list of services, where it follows the application's services.</summary>
    const string ServiceName = "TransparencyLog";

    const string TableName = ServiceName + "/1";

    /// <summary>Appends the ledger to a comma-separated list of services, if the options enable the ledger.</summary>
    static string AddTo(string services, ProtocolOptions options) =>
        options.LedgerMiB > 0 ? $"{services},{ServiceName}" : services;

    /// <summary>The size limit of the ledger, in bytes. It may change only between two batches.</summary>
    long Retention { get; set; }

    /// <summary>
    /// Returns true if the cluster has grains, and the request only reads ledger entries. The grain classes decide what
    /// such a read returns, and a replay may use another build. Its results are therefore not stored.
    /// </summary>
    bool DependsOnProgram(Request request);

    /// <summary>Begins to record the operations of <paramref name="request"/>. Returns the index of the next ledger entry.</summary>
    long Begin(Request request);

    /// <summary>Records the operation that has just ended.</summary>
    /// <param name="operation">
    /// The operation's bytes, including the prefix that selects a service (<see cref="ServiceAddress"/>).
    /// </param>
    /// <param name="isPrivileged">
    /// True if the operation succeeded, and needed a permission to change the state
    /// (<see cref="IReplicatedService.WasLastPrivileged"/>).
    /// </param>
    /// <returns>False if the operation gets no entry. A privileged operation always gets an entry.</returns>
    bool TryAppend(
        in OperationContext context,
        ReadOnlySpan<byte> operation,
        OperationResult result,
        bool isPrivileged
    );
}

/// <summary>An operation that the ledger has recorded.</summary>
/// <param name="Position">See <see cref="OperationContext.Position"/>.</param>
internal readonly record struct RecordedCall(
    ReadOnlyMemory<byte> Operation,
    ClientId Client,
    SequenceNumber Sequence,
    int Position,
    Instant Time,
    OperationResult Result
);

/// <summary>A service that tells the ledger who may read its operations.</summary>
internal interface ILedgerAccess
{
    /// <summary>Returns true if <paramref name="reader"/> may read an operation and its result. It may be the reader's own.</summary>
    /// <exception cref="OperationRejectedException">That cannot be decided yet.</exception>
    bool MayRead(ClientId reader, RecordedCall call);

    /// <summary>
    /// Returns true if the application knows the client by name. Only the clients that the configuration allows to
    /// assign roles can give names, so a stranger cannot get a name.
    /// </summary>
    bool IsNamed(ClientId client) => false;
}
