using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

internal static class AssetTester
{
    public static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>Makes a tester whose client may query all indexes.</summary>
    /// <param name="old">The tester to upgrade; null for an empty state.</param>
    public static ReplicatedGrainTester Start<TAsset>(
        ReplicatedGrainTester? old = null,
        Func<string, string>? convert = null
    )
    {
        var services = new ServiceCollection().AddSingleton(convert ?? (static owner => owner));
        var tester = new ReplicatedGrainTester(services.BuildServiceProvider(), typeof(TAsset));
        tester.SignInAs("audrey", "auditor");
        if (old is not null)
            tester.Import(old.Export());
        return tester;
    }

    /// <summary>Upgrades as if the grains had been written after the check.</summary>
    public static ReplicatedGrainTester StartUnchecked<TAsset>(ReplicatedGrainTester old)
    {
        var tester = Start<TAsset>();
        tester.ImportUnchecked(old.Export());
        return tester;
    }

    public static IAsset Asset(this IPbftClient client, string key) => client.GetGrain<IAsset>(key);

    public static Task<IndexPage> PageAsync(
        this IPbftClient client,
        ValueRange range,
        string index = "Owner",
        string? after = null,
        int limit = 100
    ) => client.FindKeysAsync<IAsset>(new(index), range, after, limit, Cancelled);

    /// <summary>Reads all pages, of two keys each.</summary>
    public static async Task<string> FindAsync(this IPbftClient client, ValueRange range, string index = "Owner")
    {
        List<string> keys = [];
        string? after = null;
        do
        {
            var page = await client.PageAsync(range, index, after, limit: 2);
            Assert.Empty(keys.Intersect(page.Keys));
            keys.AddRange(page.Keys);
            after = page.Next;
        } while (after is not null);

        return string.Join(' ', keys);
    }

    public static async Task<IndexStatus> StatusAsync(this IPbftClient client, string index = "Owner") =>
        (await client.ListIndexesAsync<IAsset>(Cancelled)).Single(status => status.Name == index);

    public static void PollOnce(this ReplicatedGrainTester tester) => tester.Run(GrainCall.Remind, isReadOnly: false);
}
