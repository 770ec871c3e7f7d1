using System.ComponentModel;

namespace OrleansPbft.ClientConsole;

/// <summary>Starts and stops other programs. Windows has no signal to stop one gracefully, so that differs there.</summary>
internal static partial class ProcessControl
{
    private const uint CtrlBreakEvent = 1;

    /// <summary>Runs a program to its end, and collects its output. It is killed if the caller cancels.</summary>
    /// <exception cref="IOException">The program cannot be started.</exception>
    public static async Task<(int ExitCode, string Output, string Errors)> RunAsync(
        ProcessStartInfo start,
        CancellationToken cancelled
    )
    {
        using var process = StartRedirected(start);
        try
        {
            var (output, errors) = await process.ReadAllTextAsync(cancelled);
            await process.WaitForExitAsync(cancelled);
            return (process.ExitCode, output, errors);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true); // Process.RunAndCaptureTextAsync would leave its children running
            await process.WaitForExitAsync(CancellationToken.None); // Windows cannot delete its open files before
            throw;
        }
    }

    /// <summary>Starts a process that outlives Ctrl-C and the terminal, and does not share this process's streams.</summary>
    /// <exception cref="IOException">The program cannot be started.</exception>
    public static Process StartDetached(ProcessStartInfo start)
    {
        start.StartDetached = !OperatingSystem.IsWindows();
        if (start.StartDetached)
            return StartRedirected(start);
        // A detached process on Windows has no console, which Terminate needs. ShellExecute gives it a hidden one.
        (start.UseShellExecute, start.WindowStyle) = (true, ProcessWindowStyle.Hidden);
        return Start(start);
    }

    /// <summary>Starts a process whose input is empty, and whose output the caller reads.</summary>
    /// <exception cref="IOException">The program cannot be started.</exception>
    public static Process StartRedirected(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        // Silos and the .NET SDK write UTF-8, whatever the terminal's code page is.
        start.StandardOutputEncoding = start.StandardErrorEncoding = Encoding.UTF8;
        var process = Start(start);
        process.StandardInput.Close();
        return process;
    }

    /// <summary>Asks a child to stop. On Windows this process gets the request too, as SIGQUIT, and must ignore it.</summary>
    public static void Terminate(Process child)
    {
        if (child.HasExited)
            return;
        var isSent = OperatingSystem.IsWindows()
            ? GenerateConsoleCtrlEvent(CtrlBreakEvent, processGroup: 0) != 0
            : child.Signal(PosixSignal.SIGTERM);
        if (!isSent)
            child.Kill(entireProcessTree: true); // does nothing if the child has just exited
    }

    /// <exception cref="IOException">The program cannot be started.</exception>
    public static Process Start(ProcessStartInfo start)
    {
        // .NET looks for a relative path beside this process's executable first, and could start another build than the
        // user means. Only a bare name that the current directory lacks is left to its search.
        if (Path.GetFileName(start.FileName) != start.FileName || File.Exists(start.FileName))
            start.FileName = Path.GetFullPath(start.FileName);
        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception failure)
        {
            throw new IOException($"'{start.FileName}' cannot be started: {failure.Message}", failure);
        }
    }

    [LibraryImport("kernel32")]
    private static partial int GenerateConsoleCtrlEvent(uint ctrlEvent, uint processGroup);
}
