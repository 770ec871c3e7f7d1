// The code of docs/guides/history.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.History;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task Deposit(uint cents);
}

public sealed record Received(string? Payer, long Cents);

[KeepHistory] // or [KeepHistory(Days = 90)]
[AllowRead(GrainData.History | GrainData.Events | GrainData.State, OwnerOnly = true)]
public sealed class Account : ReplicatedGrain, IAccount
{
    private long _cents;

    [Authorize(Roles = "teller")]
    public Task Deposit(uint cents)
    {
        _cents += cents;
        Publish(new Received(CallerName, cents));
        return Task.CompletedTask;
    }
}

public static class Examples
{
    public static async Task Read(PbftClient alice)
    {
        var page = await alice.GetHistoryAsync<IAccount>("alice@bank"); // the newest 50
        var older = await alice.GetHistoryAsync<IAccount>("alice@bank", new() { After = page.Next });
        var first = await alice.GetHistoryAsync<IAccount>("alice@bank", new() { OldestFirst = true, Limit = 10 });

        if (page.Entries[0].Events is [var published] && published.TryGet<Received>(out var payment))
            Console.WriteLine($"{payment.Cents} from {payment.Payer}");
    }

    public static async Task Prove(PbftClient alice)
    {
        Receipt proof = await alice.GetHistoryProofAsync<IAccount>("alice@bank", 2, HistoryParts.Events);

        VerifiedReceipt proven = Receipt.Verify(proof.ToString(), await ClusterInfo.LoadAsync("cluster.json"));
        if (
            proven.History is { Grain: "Account", Key: "alice@bank", Entries: [var entry] }
            && entry.Cluster == proven.Cluster
        )
            Console.WriteLine(entry.Events?[0].Data);
    }
}
