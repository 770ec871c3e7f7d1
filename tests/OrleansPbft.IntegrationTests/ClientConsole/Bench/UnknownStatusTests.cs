using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests.Bench;

/// <summary>A benchmark that gets no status of the replicas at its end.</summary>
public sealed class UnknownStatusTests(ScriptedSilo cluster) : IClassFixture<ScriptedSilo>
{
    [Fact]
    public async Task A_benchmark_without_a_final_status_fails_but_reports_its_measurements()
    {
        cluster.StatusIs = static _ => throw new InvalidOperationException("The status is lost.");

        var run = await ConsoleRun.OfAsync(
            "bench",
            "--endpoint",
            cluster.Address,
            "--operations",
            "40",
            "--clients",
            "2",
            "--bundle",
            "8",
            "--warmup",
            "0",
            "--json"
        );

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Equal(40, run.Json.GetProperty("operations").GetInt64());
        Assert.Empty(run.Json.GetProperty("errors").EnumerateObject());
        Assert.False(run.Json.GetProperty("digestsAgree").GetBoolean());
        Assert.NotEmpty(run.Json.GetProperty("statusProblem").GetString()!);
    }
}
