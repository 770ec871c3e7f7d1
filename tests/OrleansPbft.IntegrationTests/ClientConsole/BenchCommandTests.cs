using System.Text.Json;
using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A small benchmark against a real cluster.</summary>
public sealed class BenchCommandTests(ScriptedSilo cluster) : IClassFixture<ScriptedSilo>
{
    [Fact]
    public async Task A_benchmark_does_the_requested_operations_and_leaves_equal_digests()
    {
        var run = await RunAsync("--json", "--reads", "50");

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        var report = run.Json;
        Assert.Equal(200, report.GetProperty("operations").GetInt64());
        Assert.Equal(25, report.GetProperty("requests").GetInt64());
        Assert.Equal(200, report.GetProperty("reads").GetInt64() + report.GetProperty("writes").GetInt64());
        Assert.InRange(report.GetProperty("reads").GetInt64(), 1, 199);
        Assert.Empty(report.GetProperty("errors").EnumerateObject());
        Assert.Equal(4, report.GetProperty("replicas").GetArrayLength());
        Assert.Single(
            report
                .GetProperty("replicas")
                .EnumerateArray()
                .Select(static replica => replica.GetProperty("stateDigest").GetString())
                .Distinct()
        );
        Assert.True(report.GetProperty("digestsAgree").GetBoolean());
    }

    [Fact]
    public async Task Many_callers_of_one_client_need_fewer_batches_than_calls()
    {
        var before = (await ConsoleRun.OfAsync("status", "--endpoint", cluster.Address, "--json")).Json;

        var run = await ConsoleRun.OfAsync(
            "bench",
            "--endpoint",
            cluster.Address,
            "--concurrency",
            "64",
            "--operations",
            "640",
            "--warmup",
            "0",
            "--json"
        );

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        int Number(string name) => run.Json.GetProperty(name).GetInt32();
        Assert.Equal(
            (1, 64, 1, 640),
            (Number("clients"), Number("concurrency"), Number("bundle"), Number("operations"))
        );
        Assert.InRange(Executed(run.Json) - Executed(before), 1, 639);

        static long Executed(JsonElement report) =>
            report
                .GetProperty("replicas")
                .EnumerateArray()
                .Max(static replica => replica.GetProperty("lastExecuted").GetInt64());
    }

    [Fact]
    public async Task A_benchmark_shows_no_progress_without_a_terminal()
    {
        var run = await RunAsync();

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.Contains("operations  200 in ", run.Output, StringComparison.Ordinal);
        Assert.Contains("errors      none", run.Output, StringComparison.Ordinal);
        Assert.Contains("all 4 executed", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain('\r', run.Output);
    }

    [Fact]
    public async Task A_benchmark_fails_if_replicas_end_in_different_states()
    {
        cluster.StatusIs = static status =>
            status with
            {
                Replicas =
                [
                    .. status.Replicas.Select(static replica =>
                        replica.Id == 2 ? replica with { StateDigest = new('f', 64) } : replica
                    ),
                ],
            };
        try
        {
            var run = await RunAsync("--json");

            Assert.Equal(ExitCode.Failure, run.ExitCode);
            Assert.False(run.Json.GetProperty("digestsAgree").GetBoolean());
            Assert.Empty(run.Json.GetProperty("errors").EnumerateObject());
            Assert.Equal(
                ExitCode.Failure,
                (await ConsoleRun.OfAsync("status", "--endpoint", cluster.Address)).ExitCode
            );
        }
        finally
        {
            cluster.StatusIs = static status => status;
        }
    }

    [Fact]
    public async Task A_bundle_beyond_the_clusters_limit_is_refused_before_anything_is_sent()
    {
        var run = await RunAsync("--bundle", "2000");

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains("MaxOperationsPerRequest", run.Errors, StringComparison.Ordinal);
    }

    private Task<ConsoleRun> RunAsync(params string[] more) =>
        ConsoleRun.OfAsync(
            more is ["--bundle", ..]
                ? ["bench", "--endpoint", cluster.Address, .. more]
                :
                [
                    "bench",
                    "--endpoint",
                    cluster.Address,
                    "--operations",
                    "200",
                    "--clients",
                    "4",
                    "--bundle",
                    "8",
                    "--warmup",
                    "0",
                    .. more,
                ]
        );
}
