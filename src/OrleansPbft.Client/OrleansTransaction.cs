namespace OrleansPbft.Client;

/// <summary>Keeps writes out of Orleans' transactions, whose abort could not undo them.</summary>
internal static class OrleansTransaction
{
    // This library does not depend on Orleans, and a program without that assembly has no such transactions.
    private static readonly Func<object?>? GetInfo = Type.GetType(
            "Orleans.Transactions.TransactionContext, Orleans.Transactions"
        )
        ?.GetMethod("GetTransactionInfo")
        ?.CreateDelegate<Func<object?>>();

    /// <summary>True inside a transaction, whether a grain or an Orleans client has begun it.</summary>
    public static bool IsActive => GetInfo?.Invoke() is not null;

    public static NotSupportedException Refuse(string method) =>
        new(
            $"{method} was called inside an Orleans transaction, whose abort could not undo the call. The call was not sent. "
                + "Call it outside of the transaction, or make the calling grain a replicated one too: all calls that it makes are one transaction."
        );
}
