namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>
/// Work that was accepted runs once, with its values and in its order. Otherwise it waits for a cause, or is reported. A
/// seed chooses an application's versions, its work, and the recoveries and imports between its upgrades.
/// </summary>
public sealed class GeneratedWorkTests(ITestOutputHelper output) : IDisposable
{
    private const int SeedsPerAssembly = 32;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-work-");
    private readonly HashSet<string> _occurred = [];

    /// <summary>The cases without which the check would prove little. Each must occur for some seed.</summary>
    private static IEnumerable<string> Required =>
        [
            .. Each("is done", Enum.GetValues<WorkKind>()),
            .. Each("outlasts a recovery", Enum.GetValues<WorkKind>()),
            .. Each("waits for an index", Enum.GetValues<WorkKind>()),
            .. Each("outlasts a new namespace", WorkKind.ImplicitItem),
            .. Each("outlasts an import", WorkKind.Reminder),
            .. Each("waits for its grain's migration", Enum.GetValues<WorkKind>()),
            .. Each("waits for another grain's migration", Enum.GetValues<WorkKind>()),
            .. Each(
                "waits for its method",
                WorkKind.OneWay,
                WorkKind.AuthorizedOneWay,
                WorkKind.ExplicitItem,
                WorkKind.Answer
            ),
            .. Each("waits for earlier work", WorkKind.OneWay),
            .. Each("overtakes held work", WorkKind.OneWay, WorkKind.ImplicitItem, WorkKind.ExplicitItem),
            .. Each("is given up", WorkKind.OneWay, WorkKind.Answer),
            .. Each("is refused", WorkKind.AuthorizedOneWay, WorkKind.ExplicitItem),
            "An upgrade is refused",
            "An import is refused",
        ];

    [Fact]
    [Trait("Category", "Long")]
    public Task Work_is_done_in_order_or_waits_or_is_reported() =>
        Seeds.Chosen is { } seed ? RunAsync([seed]) : SweepAsync(first: 1, SeedsPerAssembly);

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public Task Work_is_done_in_order_or_waits_or_is_reported_with_new_seeds() =>
        SweepAsync(Random.Shared.Next(1_000_000_000), Seeds.OfSweep);

    public void Dispose() => _folder.Delete(recursive: true);

    private static IEnumerable<string> Each(string what, params WorkKind[] kinds) =>
        kinds.Select(kind => $"{kind} {what}");

    private static string SourceOf(WorkVersion[] versions) =>
        string.Concat(versions.Select(static version => version.Source));

    private async Task SweepAsync(int first, int count)
    {
        foreach (var seeds in Enumerable.Range(first, count).Chunk(SeedsPerAssembly))
            await RunAsync(seeds);
        Assert.Equal("", string.Join(", ", Required.Except(_occurred)));
    }

    private async Task RunAsync(int[] seeds)
    {
        var applications = Array.ConvertAll(seeds, WorkVersion.Generate);
        var assembly = await Toolchain.BuildAsync(
            $"Work{seeds[0]}",
            WorkVersion.Header + string.Concat(applications.Select(SourceOf)),
            _folder,
            isForSilo: false,
            $"The seeds were {seeds[0]} to {seeds[^1]}."
        );

        List<string> failures = [];
        foreach (var versions in applications)
        {
            var run = new WorkRun(versions, assembly, Path.Combine(_folder.FullName, "export.jsonl"), _occurred);
            if (Record.Exception(run.Run) is not { } failure)
                continue;
            failures.Add($"{Seeds.Variable}={versions[0].Seed}: {failure.Message}");
            output.WriteLine($"{Seeds.Variable}={versions[0].Seed}\n{string.Join('\n', run.Log)}\n{failure}\n");
            if (seeds.Length == 1)
                output.WriteLine(SourceOf(versions));
        }

        Seeds.RequireNone(failures, seeds.Length);
    }
}
