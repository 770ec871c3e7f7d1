using OrleansPbft.ClientConsole.Backups;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class FailuresTests
{
    public static TheoryData<Exception, int, string> Known =>
        new()
        {
            { new PbftTimeoutException("late", true), ExitCode.NoQuorum, "no-quorum" },
            { new PbftBusyException("busy", TimeSpan.FromSeconds(1), true), ExitCode.Busy, "busy" },
            { new PbftOperationException(ExecutionStatus.Rejected, "no"), ExitCode.Failure, "rejected" },
            { new PbftOperationException(ExecutionStatus.Failed, "broken"), ExitCode.Failure, "failed" },
            { new PbftConnectionException("nobody", false), ExitCode.Failure, "unreachable" },
            { new PbftFaultyClusterException("faulty-clients"), ExitCode.Failure, "faulty-cluster" },
            { new PbftRefusedException(403, "faults-disabled", "no"), ExitCode.Failure, "faults-disabled" },
            { new PbftRefusedException(404, "not-found", "no such replica"), ExitCode.NotFound, "not-found" },
            { new PbftRefusedException(400, "unknown-mode", "no such mode"), ExitCode.Usage, "unknown-mode" },
            { new UsageException("wrong"), ExitCode.Usage, "usage" },
            { new ArgumentException("too long", "operations"), ExitCode.Usage, "usage" },
            { new FileNotFoundException("no file"), ExitCode.Failure, "file" },
            { new OperationCanceledException(), ExitCode.Failure, "stopped" },
        };

    [Theory]
    [MemberData(nameof(Known))]
    public void A_failure_has_one_exit_code_one_name_and_one_sentence(Exception failure, int exitCode, string code)
    {
        var result = Failures.Describe(failure);

        Assert.NotNull(result);
        Assert.Equal(exitCode, result.ExitCode);
        Assert.Equal(code, result.Json["error"]!["code"]!.GetValue<string>());
        Assert.Equal(result.Text, result.Json["error"]!["message"]!.GetValue<string>());
        Assert.DoesNotContain("Parameter", result.Text, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', result.Text);
    }

    [Fact]
    public void The_reasons_of_a_silos_program_keep_their_lines() =>
        Assert.Equal(
            "The lines lack members.\n  A.b is missing.\n  A.c is missing.",
            Failures
                .Describe(new OfflineTaskException("The lines lack members.\nA.b is missing.\nA.c is missing."))!
                .Text
        );

    [Fact]
    public void A_bug_is_not_described_as_a_known_failure() =>
        Assert.Null(Failures.Describe(new InvalidOperationException("a bug")));
}
