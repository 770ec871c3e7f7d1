namespace OrleansPbft.Admin;

/// <summary>A page of the calls that changed a key or grain, as the HTTP API and the console write it.</summary>
/// <param name="Entries">The calls, the newest first.</param>
/// <param name="Next">The value of <c>before</c> for the next page; null if there is none.</param>
internal sealed record HistoryList(LedgerEntryDocument[] Entries, long? Next)
{
    /// <param name="entries">Up to one more than the limit.</param>
    public static HistoryList Of(LedgerEntry[] entries, int limit) =>
        new(
            [.. entries.Take(limit).Select(LedgerEntryDocument.Of)],
            entries.Length > limit ? entries[limit - 1].Index : null
        );
}

/// <summary>
/// One entry of the ledger. The members from service on are missing if its body is erased or withheld.
/// </summary>
/// <param name="Index">Its place in the ledger.</param>
/// <param name="Sequence">The sequence number of its batch.</param>
/// <param name="Time">The agreed time of its batch.</param>
/// <param name="Client">The id of the client that signed it.</param>
/// <param name="Service">The name of its service.</param>
/// <param name="Call">The operation, for people.</param>
/// <param name="Result">Its result, for people.</param>
/// <param name="Status">Done, Rejected, Failed or ResultTooLarge.</param>
/// <param name="OperationBase64">The operation's bytes, or their SHA-256 if the ledger has abridged the call.</param>
/// <param name="ResultBase64">The result's bytes.</param>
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
