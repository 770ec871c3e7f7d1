#if HAS_SEALING
using System.Security.Cryptography;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>Uploads a sealed file with a client of its own, and fails unless its download is equal.</summary>
internal static class FileLoad
{
    /// <returns>The rate in MiB a second, and in <see cref="Measurement.Others"/> the calls meanwhile.</returns>
    public static async Task<Measurement> RunAsync(Clients clients, Workload workload, Func<int, Task> otherCall)
    {
        var client = await clients.GetAsync("uploader");
        using var key = SealingKey.LoadOrCreate(Path.Combine(clients.Folder, $"{Workload.Domain}.sealing.pem"));
        await (await clients.GetAuthorityAsync()).PublishSealingKeyAsync(Workload.Domain, key);
        using MemoryStream content = new(RandomNumberGenerator.GetBytes((int)workload.Keys << 20)),
            copy = new();
        var upload = await client.CreateUploadAsync(client.GetGrain<IWallet>(0), [Workload.Domain]);
        FileReference? file = null;
        var sending = LoadGenerator.RepeatAsync(1, 1, async _ => file = await upload.SendAsync(client, content));
        var others =
            workload.Callers > 0 ? await LoadGenerator.RunUntilAsync(workload.Callers, sending, otherCall) : null;
        var sent = await sending;
        await client.DownloadFileAsync(file!, copy, key);
        return copy.ToArray().SequenceEqual(content.ToArray())
            ? sent with
            {
                Rate = sent.Rate * workload.Keys,
                Others = others,
            }
            : throw new InvalidOperationException("The download differs from the upload.");
    }
}
#endif
