using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OrleansPbft.Circles;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Generated runs of circles under faults (tests/README.md#circles).</summary>
[Trait("Category", "Long")]
public sealed class CircleRunTests
{
    private static readonly CircleEpisode[] AllEpisodes = Enum.GetValues<CircleEpisode>();

    /// <summary>PBFT_CIRCLE_SEED repeats one seed of a sweep.</summary>
    public static TheoryData<int> SweepSeeds =>
        Read("PBFT_CIRCLE_SEED") is { } chosen
            ? [(int)chosen]
            :
            [
                .. Enumerable.Range(
                    (int)((Read("PBFT_SIM_BASE") ?? 1000) % 1_000_000_000),
                    (int)(Read("PBFT_CIRCLE_SEEDS") ?? 60)
                ),
            ];

    /// <remarks>The seeds have two parties, and three of which two are needed.</remarks>
    [Theory]
    [InlineData(0, "not agreed")]
    [InlineData(1, "outvoted")]
    public async Task A_circle_under_faults_answers_as_public_grains_do_and_leaks_nothing(int seed, string fateOfLies)
    {
        var counts = await RunOnTesterAsync(seed);

        Assert.Contains(fateOfLies, counts.Keys);
    }

    [Theory]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    [MemberData(nameof(SweepSeeds))]
    public Task So_it_does_with_new_seeds(int seed) => RunOnTesterAsync(seed);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task So_it_does_with_a_lying_replica_and_no_secret_reaches_the_silo_s_files_or_log()
    {
        var folder = Directory.CreateTempSubdirectory("orleanspbft-circle-");
        try
        {
            using var eavesdropper = new Eavesdropper();
            using (
                var silo = await HostTests.StartAsync(typeof(CircleGrain), Configure, add: builder =>
                    builder.ConfigureLogging(logging => eavesdropper.AddTo(logging.ClearProviders()))
                )
            )
            {
                await silo
                    .Services.GetRequiredService<IGrainFactory>()
                    .GetGrain<Server.IReplicaGrain>(1)
                    .SetFault("wrong");
                using var run = new CircleRun(seed: 0, silo.Services.GetRequiredService<IPbftClient>());
                await run.RunAsync([
                    CircleEpisode.LostCopy,
                    CircleEpisode.Flood,
                    CircleEpisode.LargeOutcome,
                    CircleEpisode.Renewal,
                ]);
                Assert.Empty(StockSecrets.FindIn(run.Traffic));
                await silo.StopAsync(TestContext.Current.CancellationToken);
            }

            byte[][] files =
            [
                .. folder
                    .GetFiles("*", SearchOption.AllDirectories)
                    .Select(static file => File.ReadAllBytes(file.FullName)),
            ];
            Assert.Contains(files, static file => file.AsSpan().IndexOf("Confirm"u8) >= 0);
            Assert.Empty(StockSecrets.FindIn([.. files, Encoding.UTF8.GetBytes(eavesdropper.Logs)]));
        }
        finally
        {
            folder.Delete(recursive: true);
        }

        void Configure(PbftOptions options) =>
            (options.JournalDirectory, options.LedgerMiB, options.FaultInjection.Enabled) = (folder.FullName, 64, true);
    }

    [Fact]
    public async Task The_search_for_secrets_finds_each_of_them_when_the_grains_are_public()
    {
        var tester = new ReplicatedGrainTester(typeof(PublicBladderwortStock), typeof(PublicTally));
        tester.SignInAs("host@alpha", "trader");
        tester.AllowUsers(new("alpha", ["trader"]));
        var (link, log) = (new ClusterLink(tester, new(0)), new CallLog(new(0)));

        await log.Plan(
                "alpha",
                static stock => stock.DepositQuillwortSpores(1, StockSecrets.Argument),
                StockSecrets.User
            )
            .SendAsync<IPublicBladderwortStock>(link);
        await Assert.ThrowsAsync<StockException>(() =>
            log.Plan("alpha", static stock => stock.Move("other", 2)).SendAsync<IPublicBladderwortStock>(link)
        );

        Assert.Equal(StockSecrets.All, StockSecrets.FindIn(link.Traffic));
        Assert.Equal(StockSecrets.All, StockSecrets.FindIn([Encoding.UTF8.GetBytes(tester.Export())]));
    }

    private static long? Read(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } number ? long.Parse(number) : null;

    private static async Task<SortedDictionary<string, int>> RunOnTesterAsync(int seed)
    {
        var cluster = new ReplicatedGrainTester(typeof(CircleGrain));
        using var run = new CircleRun(seed, cluster);
        await run.RunAsync(AllEpisodes);
        Assert.Empty(StockSecrets.FindIn([.. run.Traffic, Encoding.UTF8.GetBytes(cluster.Export())]));
        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(", ", run.Counts));
        return run.Counts;
    }
}
