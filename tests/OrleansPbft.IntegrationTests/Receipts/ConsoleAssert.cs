using System.Text.Json;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.Receipts.Tests;

/// <summary>Asserts how a run of the console has ended.</summary>
internal static class ConsoleAssert
{
    /// <summary>Asserts that the command succeeds, and that its output contains all <paramref name="parts"/>.</summary>
    public static async Task<ConsoleRun> Says(this Task<ConsoleRun> running, params string[] parts)
    {
        var run = await running;
        Assert.True(run.ExitCode == ExitCode.Done, run.Output + run.Errors);
        Assert.All(parts, part => Assert.Contains(part, run.Output, StringComparison.Ordinal));
        return run;
    }

    /// <summary>Asserts that it succeeds, and returns its JSON.</summary>
    public static async Task<JsonElement> Json(this Task<ConsoleRun> running) => (await running.Says()).Json;

    /// <summary>Asserts that it fails for this reason.</summary>
    public static async Task<ConsoleRun> Fails(
        this Task<ConsoleRun> running,
        string reason,
        int exitCode = ExitCode.Failure
    )
    {
        var run = await running;
        Assert.True(
            run.ExitCode == exitCode && run.Errors.Contains(reason, StringComparison.Ordinal),
            run.Output + run.Errors
        );
        return run;
    }
}
