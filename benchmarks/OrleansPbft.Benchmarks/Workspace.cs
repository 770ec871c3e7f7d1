using System.Diagnostics;
using System.Runtime.InteropServices;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Owns the temporary folder and the child processes of one measured system. Stops the processes and deletes the
/// folder when it is disposed, or when a signal such as Ctrl-C ends this program.
/// </summary>
internal sealed class Workspace : IDisposable
{
    private static readonly Lock Gate = new();
    private static readonly List<Workspace> Open = [];

    private readonly Stack<(Process Process, string? StopSignal)> _children = [];

    public Workspace(string name)
    {
        lock (Gate)
        {
            Folder = Directory.CreateDirectory(Path.Combine(ChooseParent(), $"{name}-{Guid.NewGuid():N}")).FullName;
            Open.Add(this);
        }
    }

    public string Folder { get; }

    /// <summary>Makes the signal dispose all workspaces before it ends this program.</summary>
    public static PosixSignalRegistration DisposeAllOn(PosixSignal signal) =>
        PosixSignalRegistration.Create(signal, static _ =>
        {
            // The lock is never released, so the report, which is still running, cannot start further processes.
            Gate.Enter();
            foreach (var workspace in Open.ToArray())
                workspace.Dispose();
        });

    /// <summary>Starts a process, which the caller must not dispose.</summary>
    /// <param name="stopSignal">The name of the signal that stops the process. By default it is killed.</param>
    public Process Start(ProcessStartInfo command, string? stopSignal = null)
    {
        lock (Gate)
        {
            var process = Process.Start(command)!;
            _children.Push((process, stopSignal));
            return process;
        }
    }

    /// <summary>Runs a program until it exits, and returns its standard output. Throws if the program fails.</summary>
    public async Task<string> RunAsync(ProcessStartInfo command)
    {
        command.RedirectStandardOutput = true;
        var process = Start(command);
        using var reader = process.StandardOutput;
        var output = await reader.ReadToEndAsync();
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
            throw new InvalidOperationException(
                $"'{command.FileName} {string.Join(' ', command.ArgumentList)}' has failed. {output}"
            );
        return output;
    }

    public void Dispose()
    {
        lock (Gate)
        {
            if (!Open.Remove(this))
                return;
            foreach (var (process, stopSignal) in _children)
                Stop(process, stopSignal);
            Directory.Delete(Folder, recursive: true);
        }
    }

    private static void Stop(Process process, string? signal)
    {
        // The signal is repeated, because a process that has only just started may still ignore it.
        for (; !process.HasExited; process.WaitForExit(TimeSpan.FromSeconds(1)))
        {
            if (signal is null)
                process.Kill(entireProcessTree: true);
            else
                Process.Start("sh", ["-c", $"kill -s {signal} {process.Id}"]).Dispose();
        }

        process.WaitForExit(); // also waits for the handlers of its output, which may write into the folder
        process.Dispose();
    }

    /// <summary>
    /// Chooses one parent folder for all systems, so that they flush to the same disk. PostgreSQL refuses to run as
    /// root, so under root the folder must be reachable by another user, which a checkout in /root is not.
    /// </summary>
    private static string ChooseParent()
    {
        var artifacts = Directory.CreateDirectory("artifacts");
        return Environment.IsPrivilegedProcess && !IsReachable(artifacts) ? "/var/tmp" : artifacts.FullName;

        static bool IsReachable(DirectoryInfo? folder) =>
            folder is null || (folder.UnixFileMode.HasFlag(UnixFileMode.OtherExecute) && IsReachable(folder.Parent));
    }
}
