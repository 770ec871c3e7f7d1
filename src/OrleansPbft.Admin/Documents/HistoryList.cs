namespace OrleansPbft.Admin;

/// <summary>A page of the calls that changed a key, as the HTTP API and the console write it.</summary>
/// <param name="Entries">The calls, the newest first.</param>
/// <param name="Next">The value of <c>before</c> for the next page; null if there is none.</param>
internal sealed record HistoryList(LedgerEntryDocument[] Entries, long? Next)
{
    /// <param name="entries">
    /// Up to <paramref name="limit"/> + 1 entries. The extra entry shows that there is a next page.
    /// </param>
    public static HistoryList Of(LedgerEntry[] entries, int limit) =>
        new(
            [.. entries.Take(limit).Select(LedgerEntryDocument.Of)],
            entries.Length > limit ? entries[limit - 1].Index : null
        );
}

/// <summary>
/// One entry of the ledger. The service, the call, the result and the status form the entry's body. They are null if
/// the body was erased, or if the reader may not see it.
/// </summary>
/// <param name="Index">The entry's index in the ledger, from 0.</param>
/// <param name="Sequence">The sequence number of the operation's batch.</param>
/// <param name="Time">The timestamp of the operation's batch.</param>
/// <param name="Client">The id of the client that signed the operation.</param>
/// <param name="Service">The name of the called service.</param>
/// <param name="Call">The operation as readable text.</param>
/// <param name="Result">The result as readable text.</param>
/// <param name="Status">Done, Rejected, Failed, ResultTooLarge, NotAgreed or NotFinished.</param>
/// <param name="OperationBase64">The operation's bytes, or their SHA-256 if the ledger keeps only that hash.</param>
/// <param name="ResultBase64">The result's bytes, as in <see cref="LedgerCall.Result"/>.</param>
internal sealed record LedgerEntryDocument(
    long Index,
    long Sequence,
    DateTimeOffset Time,
    string Client,
    string? Service,
    string? Call,
    string? Result,
    string? Status,
    byte[]? OperationBase64,
    byte[]? ResultBase64
)
{
    public static LedgerEntryDocument Of(LedgerEntry entry) =>
        new(
            entry.Index,
            entry.Sequence.Value,
            entry.Time,
            entry.Client.ToString(),
            entry.Call?.Service,
            entry.Call?.OperationText,
            entry.Call?.ResultText,
            entry.Call?.Result.Status.ToString(),
            entry.Call?.Operation.ToArray(),
            entry.Call?.Result.Data.ToArray()
        );
}
