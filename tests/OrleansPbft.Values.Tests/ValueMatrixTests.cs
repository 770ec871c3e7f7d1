namespace OrleansPbft.Values.Tests;

/// <summary>
/// A value arrives as it was sent, or is clearly refused. What the guide allows is not refused. A seed chooses the
/// types, the places of the edits, and the values. The matrix has each <see cref="Case"/> in each <see cref="Cell"/>.
/// </summary>
public sealed class ValueMatrixTests(ITestOutputHelper output) : IDisposable
{
    private const string SeedVariable = "PBFT_VALUES_SEED";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-values-");

    private static int? GivenSeed =>
        Environment.GetEnvironmentVariable(SeedVariable) is { Length: > 0 } seed ? int.Parse(seed) : null;

    [Fact]
    [Trait("Category", "Long")]
    public Task Values_are_kept_or_refused_in_a_sample_of_the_matrix() => RunAsync(GivenSeed ?? 1, Cell.SampleFor);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Values_are_kept_or_refused_in_the_whole_matrix()
    {
        var seeds = GivenSeed is { } given ? [given] : Enumerable.Range(Random.Shared.Next(1_000_000_000), 8);
        foreach (var seed in seeds)
            await RunAsync(seed, static _ => Cell.All);
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private async Task RunAsync(int seed, Func<int, IEnumerable<Cell>> cellsOfCase)
    {
        output.WriteLine($"{SeedVariable}={seed} repeats this run.");
        Case[] cases = [.. new Edits(new(new Random(seed))).CreateCases()];
        var transfers = cases
            .SelectMany((_, number) => cellsOfCase(number), static (type, cell) => (Case: type, Cell: cell))
            .Select(
                static (pair, key) => new Transfer(pair.Case, pair.Cell, $"{key}", pair.Case.Draw(pair.Cell.Writer))
            )
            .ToArray();

        var outcomes = await SendAsync(cases, transfers, _folder.CreateSubdirectory($"{seed}"));

        var failures = Array.FindAll(outcomes, static outcome => outcome.Problem is not null);
        var arrived = outcomes.Where(static outcome => outcome is { Problem: null, IsRefused: false }).ToArray();
        output.WriteLine($"Of {outcomes.Length} values, {arrived.Length} arrived, and {failures.Length} failed.");
        foreach (var ofCase in failures.GroupBy(static failure => failure.Transfer.Case))
            output.WriteLine($"\n{ofCase.Key}\n{string.Join('\n', ofCase)}");
        if (failures is [var first, ..])
            Assert.Fail(
                $"{SeedVariable}={seed}: {first}\n{first.Transfer.Case}\nThe output has all {failures.Length} failures."
            );
        Assert.Empty(Cell.All.Except(arrived.Select(static outcome => outcome.Transfer.Cell)));
        Assert.Contains(outcomes, static outcome => outcome.IsRefused);
    }

    private static async Task<Outcome[]> SendAsync(Case[] cases, Transfer[] transfers, DirectoryInfo folder)
    {
        var programs = new Pair<GeneratedProgram>(
            await GeneratedProgram.BuildAsync(cases, Release.Old, folder),
            await GeneratedProgram.BuildAsync(cases, Release.New, folder)
        );
        await using var cluster = new Cluster();
        await cluster.StartAsync(programs, cases, folder);
        var outcomes = new Outcome[transfers.Length];
        var options = new ParallelOptions { MaxDegreeOfParallelism = 32 }; // most transfers wait for a commit
        // Callers send before they read, because an old caller does not send a type of which it has skipped a value.
        var phases = transfers
            .Index()
            .GroupBy(static one => !one.Item.Cell.IsToGrain)
            .OrderBy(static phase => phase.Key);
        foreach (var phase in phases)
            await Parallel.ForEachAsync(phase, options, async (one, _) =>
                outcomes[one.Index] = await JudgeAsync(one.Item)
            );
        return outcomes;

        async Task<Outcome> JudgeAsync(Transfer transfer)
        {
            var reader = programs[transfer.Cell.Reader].ClientOf(transfer.Case);
            var expected = transfer.MustBeRefused ? "a refusal" : reader.Normalize(cluster.Control, transfer.Expected);
            try
            {
                var arrived = transfer.Cell.Route is Route.Upgrade or Route.Import
                    ? await new StoredRoutes(programs, folder).SendAsync(transfer)
                    : await new CallRoutes(cluster, programs, transfer).SendAsync();
                return new(
                    transfer,
                    arrived == expected ? null : $"changed to {arrived ?? "nothing"}, expected {expected}"
                );
            }
            catch (RefusalException refusal)
            {
                return new(
                    transfer,
                    transfer.MayBeRefused ? null : $"refused against the guide: {refusal.Message}",
                    IsRefused: true
                );
            }
            catch (Exception failure)
            {
                return new(transfer, $"no clear refusal: {failure.GetType().Name}: {failure.Message}");
            }
        }
    }

    private sealed record Outcome(Transfer Transfer, string? Problem, bool IsRefused = false)
    {
        public override string ToString() =>
            $"{Transfer.Cell}: {Problem} (sent {Transfer.Sent})".ReplaceLineEndings(" ");
    }
}
