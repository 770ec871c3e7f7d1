// The code of docs/guides/retries.md.
using OrleansPbft;

namespace Snippets.Retries;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task Withdraw(long cents);
}

public sealed class InsufficientFundsException : Exception;

public static class Examples
{
    public static async Task Pay(PbftClient client)
    {
        try
        {
            await client.GetGrain<IAccount>("alice").WithCallId("invoice-4711").Withdraw(100);
            Console.WriteLine("Paid.");
        }
        catch (PbftException unknown) when (unknown.MayHaveExecuted)
        {
            Console.WriteLine($"Take no other id. {unknown.Message}"); // the table below says what to do
        }
        catch (InsufficientFundsException)
        {
            Console.WriteLine("Declined. Another try takes another id.");
        }
    }
}
