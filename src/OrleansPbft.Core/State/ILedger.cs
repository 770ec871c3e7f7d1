namespace OrleansPbft.Core;

/// <summary>Records ordered operations in a Merkle log (ADR 0055). It is exempt from the quota.</summary>
internal interface ILedger
{
    /// <summary>The name under which a cluster has it, behind the services of the application.</summary>
    const string ServiceName = "TransparencyLog";

    /// <summary>The name of its table in the state.</summary>
    const string TableName = ServiceName + "/1";

    /// <summary>Adds it to the names of an application's services, if the options ask for it.</summary>
    static string AddTo(string services, ProtocolOptions options) =>
        options.LedgerMiB > 0 ? $"{services},{ServiceName}" : services;

    /// <summary>The operations that follow are those of this request. Returns the index of the next entry.</summary>
    long Begin(Request request);

    /// <summary>Records the operation that has just ended.</summary>
    /// <param name="operation">The operation, with its <see cref="ServiceAddress"/>.</param>
    /// <param name="isPrivileged">True if the operation succeeded with <see cref="IStateMachine.WasLastPrivileged"/>.</param>
    /// <returns>False if the operation gets no entry. A privileged operation always gets an entry.</returns>
    bool TryAppend(
        in OperationContext context,
        ReadOnlySpan<byte> operation,
        OperationResult result,
        bool isPrivileged
    );
}

/// <summary>A service that tells the ledger what its operations change, and who may read them.</summary>
internal interface IHistorySource
{
    /// <summary>The keys or grains that the last operation changed if it succeeded, each once, in UTF-8.</summary>
    IEnumerable<ReadOnlyMemory<byte>> LastChanged { get; }

    /// <summary>Returns a key or grain as <see cref="LastChanged"/> spells it.</summary>
    /// <param name="reader">Who wants its history; null for this replica's operator.</param>
    /// <exception cref="OperationRejectedException">The name is invalid, or the reader has no access.</exception>
    string ResolveForHistory(string name, ClientId? reader);

    /// <summary>True if a client may read an operation of another one, and its result.</summary>
    bool MayRead(ClientId reader, ReadOnlySpan<byte> operation);

    /// <summary>True if the role authority has given the client a name.</summary>
    bool IsNamed(ClientId client) => false;
}
