using OrleansPbft.Admin;

namespace OrleansPbft.EndToEnd;

/// <summary>Who learns what about a grain call that has another outcome in each process.</summary>
[Trait("Category", "Nightly")]
public sealed class DifferingCallTests : IDisposable
{
    private const string Source = """
        using OrleansPbft;

        return PbftHost.Run(args);

        public interface IDifferingGrain : IReplicatedGrain, IGrainWithStringKey
        {
            Task<string> Run();
        }

        [Trusted]
        public sealed class DifferingGrain : ReplicatedGrain, IDifferingGrain
        {
            public Task<string> Run() => Task.FromResult($"confidential {Environment.ProcessId}");
        }
        """;

    private readonly DirectoryInfo _builds = Directory.CreateTempSubdirectory("orleanspbft-builds-");

    public void Dispose() => _builds.Delete(recursive: true);

    [Fact]
    public async Task The_operator_sees_the_difference_members_see_the_call_and_strangers_see_no_name()
    {
        var program = await SiloBuild.BuildAsync(_builds, "differing", Source, "1.0.0");
        await using var federation = await Federation.CreateAsync(["--service", "Grains"], program: program);
        await federation.StartAllAsync(without: 3); // so the verdict needs the trial of each running replica

        var call = await federation.AskAsync("call", "DifferingGrain", "main", "Run");
        Assert.Equal(1, call.ExitCode);
        Assert.Contains(
            "did not agree on the outcome of DifferingGrain/main.Run",
            call.Output,
            StringComparison.Ordinal
        );
        await federation[1].SaidAsync("[2081]", "DifferingGrain/main.Run", "confidential");

        using var api = await federation.ApiOfAsync(1);
        var forOperator = await Federation.RunAsync("doctor", "--endpoint", $"{api.BaseAddress}");
        Assert.Matches("DifferingGrain/main.Run.*confidential", forOperator.Output);

        var forMember = await Federation.RunAsync("doctor", "--config", federation.PathOf("replica-0"));
        Assert.Contains("DifferingGrain/main.Run", forMember.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("confidential", forMember.Output, StringComparison.Ordinal);

        var forStranger = await federation.StatusAsync();
        var problem = Assert.Single(forStranger.Replicas[1].Health!.CallProblems);
        Assert.DoesNotMatch("DifferingGrain|confidential", $"{problem}");

        // A restart executes the failed call's batch again, which is no new problem.
        await federation.KillAsync(1);
        await federation.StartAsync(1);
        await federation.CaughtUpAsync(1);
        using var restarted = await federation.ApiOfAsync(1);
        var status = await StatusDocument.FetchAsync(restarted.BaseAddress!, TestContext.Current.CancellationToken);
        Assert.Empty(Assert.Single(status.Replicas).Health!.CallProblems);
    }
}
