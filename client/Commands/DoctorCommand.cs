namespace OrleansPbft.ClientConsole.Commands;

/// <summary>doctor: diagnoses a cluster's problems, and suggests remedies.</summary>
internal static class DoctorCommand
{
    public static Command Create(CommandContext context) =>
        context.WithAction(new("doctor", "Diagnose problems, and suggest remedies."), async (parse, cancelled) =>
        {
            if (context.Options.CircleOf(parse) is { } folder)
            {
                var circle = await context.FetchCircleStatusAsync(folder, cancelled);
                return Describe(CircleFindings.Of(circle), CircleView.Summarize(circle), new { circle.Circle });
            }

            var target = context.Options.TargetOf(parse);
            using var keys = target.Folder is null ? null : target.CreateKeys();
            return Describe(await target.FetchStatusAsync(keys, cancelled));
        });

    public static CommandOutput Describe(StatusDocument status) =>
        Describe(
            Doctor.Examine(status),
            StatusView.Summarize(status),
            new { status.FaultTolerance, status.SafeToStop }
        );

    private static CommandOutput Describe(List<Finding> findings, string summary, object facts)
    {
        var (verdict, exitCode) =
            findings.Count == 0 ? ("healthy", ExitCode.Done)
            : findings[0].Code == Doctor.Unknown ? (Doctor.Unknown, ExitCode.Failure)
            : findings.Exists(static finding => finding.IsError) ? ("unhealthy", ExitCode.Failure)
            : ("degraded", ExitCode.Degraded);
        var lines = findings
            .SelectMany(static finding =>
                new[] { $"{SeverityOf(finding)} ({finding.Code}): {finding.Cause}", $"  {finding.Remedy}" }
            )
            .DefaultIfEmpty("Nothing needs attention.")
            .Append(summary);
        var json = new
        {
            findings = findings.Select(static finding => new
            {
                severity = SeverityOf(finding),
                finding.Code,
                finding.Replica,
                finding.Cause,
                finding.Remedy,
            }),
        };
        return CommandOutput.Done(lines, new { status = verdict }, facts, json) with { ExitCode = exitCode };
    }

    private static string SeverityOf(Finding finding) => finding.IsError ? "error" : "warning";
}
