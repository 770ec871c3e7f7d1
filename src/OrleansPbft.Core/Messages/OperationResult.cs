using System.Text;
using System.Text.Unicode;

namespace OrleansPbft;

/// <summary>The outcome of one operation of a request.</summary>
public enum ExecutionStatus : byte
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
    /// The result exceeds <see cref="ProtocolOptions.MaxResultBytes"/>. Nothing changed. The data may be a sentence with
    /// the size of the result and its limit, in UTF-8.
    /// </summary>
    ResultTooLarge = 3,

    /// <summary>The replicas computed different outcomes, so the call is probably not deterministic. Nothing changed.</summary>
    NotAgreed = 4,

    /// <summary>
    /// The request ended before this operation, which can safely be sent again. All later operations of the request have
    /// this status too. Only the sender of a bundle sees it, because the client resends a single call by itself.
    /// </summary>
    NotExecuted = 5,

    /// <summary>
    /// Too few replicas could finish the call. It hangs, ends its process or is in quarantine, or their machines were in
    /// trouble. Nothing changed, and a later attempt may succeed.
    /// </summary>
    NotFinished = 6,
}

/// <summary>One operation's result.</summary>
/// <param name="Status">The outcome of the operation.</param>
/// <param name="Data">
/// The service's result if the operation was done. Otherwise a reason in UTF-8, which may be empty.
/// </param>
public readonly record struct OperationResult(ExecutionStatus Status, ReadOnlyMemory<byte> Data)
{
    /// <summary>
    /// The operation's zero-based index in the ledger, the cluster's tamper-evident log of operations. The index is
    /// needed to ask for a receipt, a signed proof that the ledger contains the operation. Null if the operation was
    /// not ordered, if the cluster keeps no ledger, or if the operation changed nothing and the ledger had no room for
    /// it (see <c>pbft docs receipts</c>).
    /// </summary>
    public long? LedgerIndex { get; init; }

    /// <summary>Formats the result for display.</summary>
    /// <returns>
    /// The data as text, or in hexadecimal digits if it is not UTF-8. Any status but <see cref="ExecutionStatus.Done"/>
    /// precedes the data.
    /// </returns>
    public override string ToString()
    {
        var data = Utf8.IsValid(Data.Span) ? Encoding.UTF8.GetString(Data.Span) : Convert.ToHexStringLower(Data.Span);
        return Status == ExecutionStatus.Done ? data : $"{Status}: {data}";
    }
}
