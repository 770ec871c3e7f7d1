using System.CommandLine;
using System.Text.Json.Nodes;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>doctor: names what is wrong with a cluster, and what to do about it.</summary>
internal static class DoctorCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command(
            "doctor",
            $"Name what is wrong, and the remedy. Ends with {ExitCode.Degraded} while the cluster tolerates it, and else with {ExitCode.Failure}."
        );
        context.SetAction(command, async (parse, cancelled) =>
        {
            var target = context.Options.TargetOf(parse);
            using var keys = target.Folder is null ? null : target.CreateKeys();
            return Describe(await target.FetchStatusAsync(keys, cancelled));
        });
        return command;
    }

    public static CommandOutput Describe(StatusDocument status)
    {
        var findings = Doctor.Examine(status);
        var (verdict, exitCode) =
            findings.Count == 0 ? ("healthy", ExitCode.Done)
            : findings.Exists(static one => one.IsError) ? ("unhealthy", ExitCode.Failure)
            : ("degraded", ExitCode.Degraded);
        var lines = findings
            .SelectMany(static one => new[] { $"{SeverityOf(one)} ({one.Code}): {one.Cause}", $"  {one.Remedy}" })
            .DefaultIfEmpty("Nothing needs attention.")
            .Append(StatusView.Summarize(status));
        var json = new JsonObject
        {
            ["status"] = verdict,
            ["faultTolerance"] = status.FaultTolerance,
            ["safeToStop"] = new JsonArray([.. status.SafeToStop.Select(static id => JsonValue.Create(id))]),
            ["findings"] = new JsonArray([.. findings.Select(JsonOf)]),
        };
        return CommandOutput.Done(lines, json) with { ExitCode = exitCode };
    }

    private static string SeverityOf(Finding finding) => finding.IsError ? "error" : "warning";

    private static JsonObject JsonOf(Finding finding) =>
        new()
        {
            ["severity"] = SeverityOf(finding),
            ["code"] = finding.Code,
            ["replica"] = finding.Replica,
            ["cause"] = finding.Cause,
            ["remedy"] = finding.Remedy,
        };
}
