namespace OrleansPbft;

/// <summary>The proof of an entry of a grain's history is the receipt of an ordered read of that entry.</summary>
internal static class HistoryProof
{
    /// <exception cref="PbftException">The read was refused, or has no receipt that proves it.</exception>
    public static async Task<Receipt> GetAsync(
        IPbftClient client,
        string grain,
        string key,
        long number,
        HistoryParts? parts,
        CancellationToken cancellationToken
    )
    {
        var read = client.WithReceipt();
        await new GrainClient(read).ReadHistoryAsync(
            grain,
            key,
            new() { Number = number, Parts = parts },
            cancellationToken
        );
        var receipt = await read.GetReceiptAsync(cancellationToken);
        return FindPage(receipt) is not null
            ? receipt
            : throw new PbftNoReceiptException(
                receipt.Index,
                "The ledger has not kept the read, so its receipt proves no entry. A read may be at most 1,024 bytes long, including the grain's key and the user's roles."
            );
    }

    /// <summary>Returns the page that a receipt's call has read; null for any other call. It checks no signature.</summary>
    /// <remarks>Only the operation tells that, because a grain's method can return JSON that looks like a page.</remarks>
    /// <exception cref="InvalidDataException">The call or the page has an unknown format.</exception>
    public static GrainHistoryPage? FindPage(Receipt receipt) =>
        FindPage(LedgerEntry.Of(receipt.Index, receipt.Leaf, receipt.Body).Call);

    /// <inheritdoc cref="FindPage(Receipt)"/>
    public static GrainHistoryPage? FindPage(LedgerCall? call)
    {
        if (call is not { Service: GrainCall.Service, IsAbridged: false, Result.Status: ExecutionStatus.Done })
            return null;
        try
        {
            if (call.SignedCall is { } signed)
            {
                return signed is { IsRead: true, Grain: "", Method: nameof(GrainCall.ReadHistory) }
                    ? HistoryJson.Decode(call.Result.Data.Span)
                    : null;
            }

            // Receipts of other versions may have calls that GrainCall.Decode refuses.
            var operation = JsonElement.Parse(call.Operation.Span);
            return
                operation.GetProperty("grain").ValueEquals("")
                && operation.GetProperty("call").ValueEquals(nameof(GrainCall.ReadHistory))
                ? HistoryJson.Decode(call.Result.Data.Span)
                : null;
        }
        catch (Exception unknown) when (unknown is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw new InvalidDataException(
                "The receipt's call or result has an unknown format. Use a newer release.",
                unknown
            );
        }
    }
}
