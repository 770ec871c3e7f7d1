using System.Diagnostics;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>Runs the system's commands. They cannot be cancelled, because they also clean up after Ctrl-C.</summary>
internal static class Shell
{
    /// <summary>Runs a script, which ends at its first failing command. Its arguments are $1, $2 and so on.</summary>
    /// <exception cref="InvalidOperationException">A command failed.</exception>
    public static async Task RunAsync(string script, params string[] arguments)
    {
        using var shell = Process.Start(
            new ProcessStartInfo("sh", ["-ec", script, "sh", .. arguments]) { RedirectStandardError = true }
        )!;
        var errors = await shell.StandardError.ReadToEndAsync();
        await shell.WaitForExitAsync();
        if (shell.ExitCode != 0)
            throw new InvalidOperationException($"{errors.Trim()}\nin: {script}\nwith: {string.Join(' ', arguments)}");
    }
}
