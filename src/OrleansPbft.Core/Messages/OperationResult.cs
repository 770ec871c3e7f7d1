using System.Text.Unicode;

namespace OrleansPbft;

/// <summary>The execution status of one operation of a request.</summary>
public enum ExecutionStatus : byte
{
    /// <summary>The service executed the operation. The data is the service's result.</summary>
    Done = 0,

    /// <summary>The service threw. Nothing changed, and every replica returns the same error.</summary>
    Failed = 1,

    /// <summary>The service rejected the operation as malformed or not allowed. The data is a UTF-8 reason. Nothing changed.</summary>
    Rejected = 2,

    /// <summary>
    /// The result exceeds <see cref="ProtocolOptions.MaxResultBytes"/>. Nothing changed. The data may be a sentence with
    /// the size of the result and its limit, in UTF-8.
    /// </summary>
    ResultTooLarge = 3,

    /// <summary>The replicas computed different outcomes, so the call is probably not deterministic. Nothing changed.</summary>
    NotAgreed = 4,

    /// <summary>
    /// The request ended before this operation, which can safely be sent again. All later operations of the request
    /// have this status too. Only the sender of a bundle sees this status, because the client resends single calls
    /// automatically.
    /// </summary>
    NotExecuted = 5,

    /// <summary>
    /// Too few replicas could finish the call. The call hangs, crashes the process or is quarantined, or the replicas'
    /// machines had problems. Nothing changed, and a later attempt may succeed.
    /// </summary>
    NotFinished = 6,
}

/// <summary>One operation's result.</summary>
public readonly record struct OperationResult
{
    internal OperationResult(ExecutionStatus status, ReadOnlyMemory<byte> data)
    {
        Status = status;
        Data = data;
    }

    /// <summary>The execution status of the operation.</summary>
    public ExecutionStatus Status { get; internal init; }

    /// <summary>
    /// The service's result if the operation was done. Otherwise a reason, which may be empty: text in UTF-8, or a
    /// built-in service's error code (see <c>pbft docs errors</c>). <see cref="ToString"/> shows both as text.
    /// </summary>
    public ReadOnlyMemory<byte> Data { get; internal init; }

    /// <summary>
    /// The operation's zero-based index in the ledger, the cluster's tamper-evident log of operations. The index is
    /// needed to ask for a receipt, a signed proof that the ledger contains the operation. Null if the operation was
    /// not ordered, if the cluster keeps no ledger, or if the operation changed nothing and the ledger had no space for
    /// it (see <c>pbft docs receipts</c>).
    /// </summary>
    public long? LedgerIndex { get; internal init; }

    internal void Deconstruct(out ExecutionStatus status, out ReadOnlyMemory<byte> data) =>
        (status, data) = (Status, Data);

    /// <summary>Formats the result for display.</summary>
    /// <returns>
    /// The data as text, or in hexadecimal digits if it is not UTF-8. Any status but <see cref="ExecutionStatus.Done"/>
    /// precedes the data.
    /// </returns>
    public override string ToString()
    {
        var data =
            Status == ExecutionStatus.Rejected ? BuiltInError.Describe(Data.Span)
            : Utf8.IsValid(Data.Span) ? Encoding.UTF8.GetString(Data.Span)
            : Convert.ToHexStringLower(Data.Span);
        return Status == ExecutionStatus.Done ? data : $"{Status}: {data}";
    }
}
