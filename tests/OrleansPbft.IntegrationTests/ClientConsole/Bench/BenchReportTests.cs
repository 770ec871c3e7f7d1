using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.ClientConsole.Tests.Bench;

public sealed class BenchReportTests
{
    private static readonly BenchReport Report = new(
        Clients: 2,
        Concurrency: 1,
        Bundle: 10,
        Payload: 16,
        ReadPercent: 50,
        Ordered: false,
        Connections: 1,
        Seconds: 2,
        Reads: 6_000,
        Writes: 4_000,
        Requests: 1_000,
        ReadRequests: new(0, 0),
        LatencyMs: new(1, 2.5, 3, 4, 5),
        Errors: new Dictionary<string, long>(),
        Busy: 3,
        EndedEarly: null,
        N: 2,
        View: 5,
        StatusProblem: null,
        Replicas: [new(0, "Normal", 77, "abcd"), new(1, "Normal", 77, "abcd")]
    );

    [Fact]
    public void The_report_shows_the_measurements()
    {
        var result = Report.ToResult();

        Assert.Equal(ExitCode.Done, result.ExitCode);
        Assert.Equal(
            """
            2 clients, bundles of 10, values of 16 bytes, 50 % reads, 1 connections
              operations  10,000 in 2.0 s = 5,000 op/s (6,000 reads, 4,000 writes)
              requests    1,000 = 500 requests/s
              latency     p50 1.00 ms, p90 2.50 ms, p99 3.00 ms, p99.9 4.00 ms, max 5.00 ms per request
              errors      none; busy 3 times
              replicas    all 2 executed 77 in view 5, and have the state abcd
            """,
            result.Text,
            ignoreLineEndingDifferences: true
        );
        Assert.Equal(5_000, result.Json["operationsPerSecond"]!.GetValue<double>());
        Assert.Equal(5, result.Json["view"]!.GetValue<long>());
        Assert.Null(result.Json["endedEarly"]);
        Assert.Equal(2.5, result.Json["latencyMs"]!["p90"]!.GetValue<double>());
        Assert.True(result.Json["digestsAgree"]!.GetValue<bool>());
    }

    [Fact]
    public void The_report_shows_how_reads_were_answered()
    {
        var result = (Report with { ReadRequests = new(550, 50) }).ToResult();

        Assert.Contains(
            "\n  reads       550 requests by quorum read, 50 ordered\n",
            result.Text,
            StringComparison.Ordinal
        );
        Assert.Equal(550, result.Json["readRequests"]!["quorum"]!.GetValue<long>());
        Assert.Contains(
            "50 % reads, ordered, 1 connections",
            (Report with { Ordered = true }).ToResult().Text,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("abce", 77)]
    [InlineData("abcd", 78)]
    public void Replicas_that_differ_are_a_failure(string digest, long lastExecuted)
    {
        var report = Report with { Replicas = [Report.Replicas[0], new(1, "Normal", lastExecuted, digest)] };

        Assert.False(report.DigestsAgree);
        Assert.Equal(ExitCode.Failure, report.ToResult().ExitCode);
        Assert.Contains("THEY DIFFER", report.ToResult().Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_replica_whose_state_is_unknown_makes_the_run_a_failure()
    {
        var result = (Report with { N = 3, Replicas = [.. Report.Replicas, new(2, "Silent", 0, "")] }).ToResult();

        Assert.Equal(ExitCode.Failure, result.ExitCode);
        Assert.False(result.Json["digestsAgree"]!.GetValue<bool>());
        Assert.Contains("replicas    ONLY 2 OF 3 ARE KNOWN", result.Text, StringComparison.Ordinal);
        Assert.EndsWith("replica 2 does not answer", result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_report_shows_the_measurements_even_if_the_silo_is_gone_at_the_end()
    {
        var result = (Report with { Replicas = [], View = null, StatusProblem = "No cluster answers." }).ToResult();

        Assert.Equal(ExitCode.Failure, result.ExitCode);
        Assert.Contains("operations  10,000 in 2.0 s", result.Text, StringComparison.Ordinal);
        Assert.EndsWith("replicas    UNKNOWN: No cluster answers.", result.Text, StringComparison.Ordinal);
        Assert.Equal("No cluster answers.", result.Json["statusProblem"]!.GetValue<string>());
        Assert.Null(result.Json["view"]);
    }

    [Fact]
    public void A_run_that_ended_early_says_why()
    {
        var result = (Report with { EndedEarly = "The benchmark was stopped before its end." }).ToResult();

        Assert.Contains(
            "\n  ended early The benchmark was stopped before its end.\n",
            result.Text,
            StringComparison.Ordinal
        );
        Assert.Equal("The benchmark was stopped before its end.", result.Json["endedEarly"]!.GetValue<string>());
        Assert.Equal(ExitCode.Failure, result.ExitCode);
    }

    [Fact]
    public void Clients_that_gave_up_are_reported_as_the_reason_even_if_the_run_was_stopped()
    {
        var (whole, gaveUp) = (new BenchTally(), new BenchTally());
        gaveUp.OnGaveUp("It is gone.");

        Assert.Null(ClosedLoops.EndedEarly([whole], wasCancelled: false));
        Assert.Equal("The benchmark was stopped before its end.", ClosedLoops.EndedEarly([whole], wasCancelled: true));
        Assert.Equal(
            $"1 of 2 clients stopped after {BenchClient.MaxFailuresInARow} failures in a row, one of them with: It is gone.",
            ClosedLoops.EndedEarly([whole, gaveUp], wasCancelled: true)
        );
    }

    [Fact]
    public void A_run_with_errors_or_without_operations_is_a_failure()
    {
        var failed = Report with { Errors = new Dictionary<string, long> { ["PbftTimeoutException"] = 4 } };

        Assert.Equal(ExitCode.Failure, failed.ToResult().ExitCode);
        Assert.Contains("4 PbftTimeoutException", failed.ToResult().Text, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Failure, (Report with { Reads = 0, Writes = 0 }).ToResult().ExitCode);
        Assert.False((Report with { Replicas = [] }).Succeeded);
    }
}
