using System.Text;
using System.Text.Unicode;

namespace OrleansPbft;

/// <summary>What became of one operation of a bundle.</summary>
public enum OperationStatus : byte
{
    /// <summary>The service applied it and this is its result.</summary>
    Done = 0,

    /// <summary>The service threw. Nothing changed, and every replica gives the same answer.</summary>
    Failed = 1,

    /// <summary>
    /// The service refused the operation as malformed or not allowed, and gave a reason in UTF-8. Nothing changed.
    /// </summary>
    Rejected = 2,

    /// <summary>
    /// The request had no room left for it: too few bytes for its result, or too few steps for a grain's call. After
    /// four of these, the remaining operations are skipped with the same status. Nothing changed. The data may be a
    /// sentence with the size of the result and its limit, in UTF-8.
    /// </summary>
    ResultTooLarge = 3,
}

/// <summary>One operation's result.</summary>
/// <param name="Status">What became of it.</param>
/// <param name="Data">The service's result, or the reason it gave.</param>
public readonly record struct OperationResult(OperationStatus Status, ReadOnlyMemory<byte> Data)
{
    /// <summary>
    /// The operation's place in the ledger, from 0, with which its receipt can be had. Null if it was not ordered, if
    /// the cluster keeps no ledger, or if it changed nothing and the ledger had no room for it (docs/guides/receipts.md).
    /// </summary>
    public long? LedgerIndex { get; init; }

    /// <summary>
    /// The data as text, or in hexadecimal digits if they are not UTF-8. The status comes first unless the operation
    /// was done.
    /// </summary>
    public override string ToString()
    {
        var data = Utf8.IsValid(Data.Span) ? Encoding.UTF8.GetString(Data.Span) : Convert.ToHexStringLower(Data.Span);
        return Status == OperationStatus.Done ? data : $"{Status}: {data}";
    }
}
