// The code of docs/guides/receipts.md.
using OrleansPbft;

namespace Snippets.Receipts;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task<long> Deposit(long cents);
}

public static class Examples
{
    public static async Task Get(PbftClient client)
    {
        var call = client.WithReceipt(); // for one call at a time
        await call.GetGrain<IAccount>("alice").Deposit(100);
        var receipt = await call.GetReceiptAsync(); // also after the call has thrown
        await File.WriteAllTextAsync("deposit.tlog-proof", receipt.ToString());
    }

    public static async Task Verify(string text)
    {
        var trusted = await ClusterInfo.LoadAsync("cluster.json");
        VerifiedReceipt proven = Receipt.Verify(text, trusted); // or an InvalidDataException that says why not
        if (proven.Entry.Call is { IsAbridged: false, Result.Status: ExecutionStatus.Done } done)
            Console.WriteLine($"{done.OperationText} returned {done.ResultText}");
    }
}
