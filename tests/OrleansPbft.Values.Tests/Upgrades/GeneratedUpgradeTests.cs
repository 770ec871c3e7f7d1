namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>
/// An upgrade changes an existing grain's values only through a migration or an approved removal. A seed chooses an
/// application's versions and calls, and a plain model says what its methods, histories and indexes must answer.
/// </summary>
public sealed class GeneratedUpgradeTests(ITestOutputHelper output) : IDisposable
{
    /// <summary>So many seeds share one run of the compiler. They are also enough for each case to occur.</summary>
    private const int SeedsPerAssembly = 24;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-upgrades-");
    private readonly HashSet<Occurrence> _occurred = [];
    private readonly HashSet<Change> _changes = [];

    [Fact]
    [Trait("Category", "Long")]
    public Task Upgrades_keep_every_value_or_are_refused() =>
        Seeds.Chosen is { } seed ? RunAsync([seed]) : SweepAsync(first: 1, SeedsPerAssembly);

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public Task Upgrades_keep_every_value_or_are_refused_with_new_seeds() =>
        SweepAsync(Random.Shared.Next(1_000_000_000), Seeds.OfSweep);

    public void Dispose() => _folder.Delete(recursive: true);

    private async Task SweepAsync(int first, int count)
    {
        foreach (var seeds in Enumerable.Range(first, count).Chunk(SeedsPerAssembly))
            await RunAsync(seeds);
        Assert.Empty(Enum.GetValues<Change>().Except(_changes));
        Assert.Empty(Enum.GetValues<Occurrence>().Except(_occurred));
    }

    private async Task RunAsync(int[] seeds)
    {
        var applications = Array.ConvertAll(seeds, static seed => new VersionGenerator(seed).Generate().ToArray());
        var assembly = await Toolchain.BuildAsync(
            $"Upgrades{seeds[0]}",
            VersionSource.Header + SourceOf(applications.SelectMany(static versions => versions)),
            _folder,
            isForSilo: false,
            $"The seeds were {seeds[0]} to {seeds[^1]}."
        );

        List<string> failures = [];
        foreach (var versions in applications)
        {
            _changes.UnionWith(
                versions[1..].SelectMany(static version => version.Changes, static (_, change) => change.Kind)
            );
            var run = new UpgradeRun(versions, assembly, _occurred);
            if (await Record.ExceptionAsync(run.RunAsync) is not { } failure)
                continue;
            failures.Add($"{Seeds.Variable}={versions[0].Seed}: {failure.Message}");
            output.WriteLine($"{Seeds.Variable}={versions[0].Seed}\n{string.Join('\n', run.Log)}\n{failure}\n");
            if (seeds.Length == 1)
                output.WriteLine(SourceOf(versions));
        }

        Seeds.RequireNone(failures, seeds.Length);
    }

    private static string SourceOf(IEnumerable<AppVersion> versions) =>
        string.Concat(versions.Select(static version => new VersionSource(version)));
}
