using OrleansPbft.Benchmarks;

namespace OrleansPbft.Parties;

/// <summary>Makes payments on the public or the private classes, and knows what their books should say.</summary>
internal sealed class PaymentLoad<TAccount, TBranch>(IPbftClient client)
    where TAccount : class, IAccountMethods, IReplicatedGrain, IGrainWithIntegerKey
    where TBranch : class, IBranchMethods, IReplicatedGrain, IGrainWithIntegerKey
{
    private const int Branches = 100;
    private const int Tellers = 10 * Branches;
    private const int RowsInCall = 500;

    private long _balance;
    private long _postings;

    public Task<Measurement> RunAsync(Workload workload) =>
        workload.Kind switch
        {
            WorkloadKind.Pay => LoadGenerator.RunForAsync(workload.Callers, workload.Duration, _ =>
                PayAsync(workload.Keys)
            ),
            WorkloadKind.Fill => LoadGenerator.RepeatAsync(
                workload.Callers,
                (workload.Keys - workload.FirstKey) / RowsInCall,
                FillAsync
            ),
            WorkloadKind.Audit => LoadGenerator.RepeatAsync(callers: 1, calls: 1, _ => AuditAsync()),
            _ => throw new NotSupportedException($"This program has no {workload.Kind}."),
        };

    private async Task PayAsync(long accounts)
    {
        var amount = Random.Shared.Next(1, 5000);
        await client
            .GetGrain<TAccount>(Random.Shared.NextInt64(accounts))
            .WithCallId(Guid.NewGuid().ToString())
            .Pay(Random.Shared.Next(Tellers), amount);
        Interlocked.Add(ref _balance, amount);
        Interlocked.Increment(ref _postings);
    }

    private async Task FillAsync(long call)
    {
        await client.GetGrain<TBranch>(call % Branches).Fill(RowsInCall);
        Interlocked.Add(ref _postings, RowsInCall);
    }

    private async Task AuditAsync()
    {
        var books = await Task.WhenAll(
            Enumerable.Range(0, Branches).Select(key => client.GetGrain<TBranch>(key).Read())
        );
        var found = (books.Sum(static branch => branch.Balance), books.Sum(static branch => (long)branch.Postings));
        if (found != (_balance, _postings))
            throw new InvalidOperationException(
                $"The branches' balance and postings are {found}, but the acknowledged calls add up to {(_balance, _postings)}."
            );
    }
}
