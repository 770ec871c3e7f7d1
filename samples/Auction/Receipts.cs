using System.Globalization;
using OrleansPbft;

namespace Auction;

/// <summary>Hands out receipts, and checks them.</summary>
internal static class Receipts
{
    /// <summary>Calls a lot, and answers with the receipt. A refusal is a result too, so it also has one.</summary>
    public static async Task<IResult> CallAsync(IPbftClient person, Guid lot, Func<ILot, Task> call)
    {
        var client = person.WithReceipt(); // one for each call, because it remembers only its last
        var (status, refusal) = await ExplainAsync(call(client.GetGrain<ILot>(lot)));
        Receipt? receipt = null;
        string? receiptProblem = null;
        try
        {
            receipt = await client.GetReceiptAsync();
        }
        catch (PbftException failure)
        {
            receiptProblem = failure.Message; // the call was executed all the same, so it must not look failed
        }

        return Results.Json(
            new Answer(refusal, client.LedgerIndex, receipt?.ToString(), receiptProblem),
            statusCode: status
        );
    }

    /// <summary>Says what a receipt proves, or what is wrong with it. No replica is asked.</summary>
    public static Verdict Verify(string receipt, ClusterInfo trusted)
    {
        try
        {
            return new(IsValid: true, Receipt.Verify(receipt, trusted).ToString());
        }
        catch (InvalidDataException wrong)
        {
            return new(IsValid: false, wrong.Message);
        }
    }

    // The replicas decide who may do what. The site only words their refusals.
    private static async Task<(int Status, string? Refusal)> ExplainAsync(Task call)
    {
        try
        {
            await call;
            return (StatusCodes.Status200OK, null);
        }
        catch (BidTooLowException low)
        {
            return (
                StatusCodes.Status409Conflict,
                string.Create(CultureInfo.InvariantCulture, $"Bid more than {low.HighestCents / 100m:0.00}.")
            );
        }
        catch (UnauthorizedAccessException refusal)
        {
            return (StatusCodes.Status403Forbidden, refusal.Message);
        }
        catch (Exception refusal) when (refusal is InvalidOperationException or KeyNotFoundException)
        {
            return (StatusCodes.Status400BadRequest, refusal.Message);
        }
    }
}

/// <summary>How a call ended. <c>Detail</c> says why it was refused, as in the site's other problems.</summary>
internal sealed record Answer(string? Detail, long? LedgerIndex, string? Receipt, string? ReceiptProblem);

internal sealed record Verdict(bool IsValid, string Explanation);
