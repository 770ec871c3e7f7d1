using Orleans.Concurrency;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>A consortium's transaction: two grains with histories and an index, an event, and a call id.</summary>
public interface IWallet : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Transfer(long to, int units);

    [GrainsOnly]
    Task Receive(int units);

    [ReadOnly]
    Task<long> Balance();
}

/// <summary>Works on consecutive keys, which is quicker than a client's call for each key.</summary>
public interface IMint : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Issue(int first, int count);

    /// <summary>Adds up the balances, each times its key plus one, so that a transfer changes the sum.</summary>
    [ReadOnly]
    Task<long> WeightedSum(int first, int count);
}

public sealed record Transferred(long To, int Units);

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]
public sealed class Wallet : ReplicatedGrain, IWallet
{
    public const int OpeningUnits = 1_000_000;

    [Indexed]
    public long Units { get; private set; }

    public async Task Transfer(long to, int units)
    {
        if (units > Units)
            throw new InvalidOperationException($"The wallet has fewer than {units} units.");
        Units -= units;
        await GrainFactory.GetGrain<IWallet>(to).Receive(units);
        Publish(new Transferred(to, units));
    }

    public async Task Receive(int units) => Units += units;

    public async Task<long> Balance() => Units;
}

public sealed class Mint : ReplicatedGrain, IMint
{
    public async Task Issue(int first, int count)
    {
        for (var key = first; key < first + count; key++)
            await GrainFactory.GetGrain<IWallet>(key).Receive(Wallet.OpeningUnits);
    }

    public async Task<long> WeightedSum(int first, int count)
    {
        var sum = 0L;
        for (var key = first; key < first + count; key++)
            sum += (key + 1) * await GrainFactory.GetGrain<IWallet>(key).Balance();
        return sum;
    }
}

/// <summary>Transfers units between random wallets, and knows the balance that each wallet should have.</summary>
internal sealed class TransferLoad(PbftClient client, int count)
{
    private readonly (long Units, long Changes)[] _wallets =
    [
        .. Enumerable.Repeat(((long)Wallet.OpeningUnits, 1L), count),
    ];

    private IMint Mint => client.GetGrain<IMint>(0);

    public Task<Measurement> OpenAsync(int callers)
    {
        var pages = Audit.Pages(count, size: 100).ToArray();
        return LoadGenerator.RepeatAsync(callers, pages.Length, page =>
            Mint.Issue(pages[page].First, pages[page].Count)
        );
    }

    public async Task TransferAsync()
    {
        var from = Random.Shared.Next(count);
        var to = (from + Random.Shared.Next(1, count)) % count;
        var units = Random.Shared.Next(1, 1000);
        await client.GetGrain<IWallet>(from).WithCallId(Guid.NewGuid().ToString()).Transfer(to, units);
        OnChanged(from, -units);
        OnChanged(to, units);
    }

    /// <summary>Throws unless the balances are right, and the busiest wallets have their histories and index entries.</summary>
    public async Task AuditAsync()
    {
        await Audit.ExpectSumAsync(
            "weighted balances of the wallets",
            _wallets.Select(static (wallet, key) => (key + 1) * wallet.Units).Sum(),
            Audit.Pages(count).Select(page => Mint.WeightedSum(page.First, page.Count))
        );
        foreach (var (key, wallet) in _wallets.Index().OrderByDescending(static entry => entry.Item.Changes).Take(100))
        {
            var history = await client.GetHistoryAsync<IWallet>($"{key}", new() { Limit = 1 });
            Audit.Expect($"length of the history of {key}", wallet.Changes, history.Entries[0].Number);
            var found = await client.FindKeysAsync<IWallet>(
                new(nameof(Wallet.Units)),
                ValueRange.Of(wallet.Units),
                limit: 1000
            );
            if (wallet.Units != Wallet.OpeningUnits) // too many wallets have that balance for one page
                Audit.Expect($"number of index entries of {key}", 1, found.Keys.Count(other => other == $"{key}"));
        }
    }

    private void OnChanged(int key, int units)
    {
        Interlocked.Add(ref _wallets[key].Units, units);
        Interlocked.Increment(ref _wallets[key].Changes);
    }
}
