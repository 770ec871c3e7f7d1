#if HAS_SEALING
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

public interface IOffer : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Store(string terms);

    Task StoreSealed(Sealed<string> terms);

    Task<Sealed<string>?> GetSealed();
}

public sealed class Offer : ReplicatedGrain, IOffer
{
    private Sealed<string>? _sealed;

    public string? Terms { get; private set; }

    public async Task Store(string terms) => Terms = terms;

    public async Task StoreSealed(Sealed<string> terms) => _sealed = terms;

    public async Task<Sealed<string>?> GetSealed() => _sealed;
}

/// <summary>Stores texts of 1 KiB. The plain and the sealed ones have grains of their own.</summary>
internal static class OfferLoad
{
    private static readonly string[] Readers = [Workload.Domain, Workload.OtherDomain];

    public static async Task<Measurement> RunAsync(Clients clients, Workload workload)
    {
        var client = clients.First;
        if (workload.Kind == WorkloadKind.Offer)
            return await RunAsync(() =>
                client.GetGrain<IOffer>(-1 - Random.Shared.NextInt64(workload.Keys)).Store(NewText())
            );

        using SealingKey first = await PublishAsync(Workload.Domain, await clients.GetAuthorityAsync()),
            second =
                await PublishAsync(
                    Workload.OtherDomain,
                    await clients.ConnectAsync(Workload.OtherDomain, $"{Workload.OtherDomain}.pem")
                );
        var measured = await RunAsync(() => StoreAsync(Random.Shared.NextInt64(workload.Keys), NewText()));
        var text = NewText();
        await StoreAsync(0, text);
        var stored = await client.GetGrain<IOffer>(0).GetSealed();
        return stored?.Open(first) == text && stored.Open(second) == text
            ? measured
            : throw new InvalidOperationException("A reader has not got the sealed text.");

        Task<Measurement> RunAsync(Func<Task> call) =>
            LoadGenerator.RunForAsync(workload.Callers, workload.Duration, _ => call(), workload.WarmUp);

        async Task StoreAsync(long key, string terms)
        {
            var offer = client.GetGrain<IOffer>(key);
            await offer.StoreSealed(await client.SealAsync(terms, offer, Readers));
        }

        async Task<SealingKey> PublishAsync(string domain, PbftClient authority)
        {
            var key = SealingKey.LoadOrCreate(Path.Combine(clients.Folder, $"{domain}.sealing.pem"));
            await authority.PublishSealingKeyAsync(domain, key);
            return key;
        }
    }

    /// <summary>All of it differs from the stored text, so that the replicas can exchange no smaller difference.</summary>
    private static string NewText()
    {
        Span<byte> bytes = stackalloc byte[512];
        Random.Shared.NextBytes(bytes);
        return Convert.ToHexString(bytes);
    }
}
#endif
