using System.Text;
using System.Text.Unicode;

namespace OrleansPbft;

/// <summary>The outcome of one operation of a request.</summary>
public enum OperationStatus : byte
{
    /// <summary>The service executed the operation. The data is the service's result.</summary>
    Done = 0,

    /// <summary>The service threw. Nothing changed, and every replica gives the same answer.</summary>
    Failed = 1,

    /// <summary>
    /// The service refused the operation as malformed or not allowed, and gave a reason in UTF-8. Nothing changed.
    /// </summary>
    Rejected = 2,

    /// <summary>
    /// The operations of one request share a limit on result bytes, and a limit on the work that their grain calls may
    /// do. Too little of either was left for this operation. Nothing changed. After four such operations, the rest of
    /// the request is skipped with the same status. The data may be a sentence with the size of the result and its
    /// limit, in UTF-8.
    /// </summary>
    ResultTooLarge = 3,

    /// <summary>
    /// The replicas computed different outcomes for the request, or could not finish it. So one of its calls is not
    /// deterministic, hangs, or ends its process. All operations of the request have this status, and nothing changed.
    /// </summary>
    NotAgreed = 4,
}

/// <summary>One operation's result.</summary>
/// <param name="Status">The outcome of the operation.</param>
/// <param name="Data">
/// The service's result if the operation was done. Otherwise a reason in UTF-8, which may be empty.
/// </param>
public readonly record struct OperationResult(OperationStatus Status, ReadOnlyMemory<byte> Data)
{
    /// <summary>
    /// The operation's zero-based index in the ledger, the cluster's tamper-evident log of operations. The index is
    /// needed to ask for a receipt, a signed proof that the ledger contains the operation. Null if the operation was
    /// not ordered, if the cluster keeps no ledger, or if the operation changed nothing and the ledger had no room for
    /// it (docs/guides/receipts.md).
    /// </summary>
    public long? LedgerIndex { get; init; }

    /// <summary>Formats the result for display.</summary>
    /// <returns>
    /// The data as text, or in hexadecimal digits if it is not UTF-8. Any status but <see cref="OperationStatus.Done"/>
    /// precedes the data.
    /// </returns>
    public override string ToString()
    {
        var data = Utf8.IsValid(Data.Span) ? Encoding.UTF8.GetString(Data.Span) : Convert.ToHexStringLower(Data.Span);
        return Status == OperationStatus.Done ? data : $"{Status}: {data}";
    }
}
