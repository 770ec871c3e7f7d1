using System.Globalization;
using OrleansPbft.Security;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// A member's folder, with the files through which the console and a <see cref="SiloSupervisor"/> communicate.
/// </summary>
/// <param name="FullName">The absolute path of the folder.</param>
internal sealed record SiloFolder(string FullName)
{
    /// <summary>How the last line of the log begins once the silo has ended. Its exit code follows.</summary>
    public const string EndedWith = "The silo ended with exit code ";

    public string Name => Path.GetFileName(FullName);

    /// <summary>Locked by the supervisor for as long as the silo runs.</summary>
    public string LockFile => Path.Combine(FullName, "silo.lock");

    /// <summary>Has the silo's process id, for people and scripts. The silo stops when this file is deleted.</summary>
    public string PidFile => Path.Combine(FullName, "silo.pid");

    /// <summary>Has all that the silo has written since its last start.</summary>
    public string LogFile => Path.Combine(FullName, "silo.log");

    public bool IsRunning => FileLock.IsHeld(LockFile);

    /// <summary>Reads the pid file; null if there is none. The number means nothing unless the silo runs.</summary>
    public int? ReadProcessId() => NumberAfter("", ReadLines(PidFile).FirstOrDefault());

    public void WriteProcessId(int id)
    {
        using var writer = new StreamWriter(OpenShared(PidFile, FileMode.Create, FileAccess.Write));
        writer.Write($"{id}\n");
    }

    /// <summary>Reads how the silo ended; null if it never ran, or has not ended.</summary>
    public int? ReadExitCode() => NumberAfter(EndedWith, ReadLog().LastOrDefault());

    public IEnumerable<string> ReadLog() => ReadLines(LogFile);

    /// <summary>
    /// Keeps the log of the last run under another name, so that it is not taken for that of the next.
    /// </summary>
    public void RotateLog()
    {
        if (File.Exists(LogFile))
            File.Move(LogFile, LogFile + ".old", overwrite: true);
    }

    /// <summary>
    /// Asks the supervisor to stop the silo. One that has not yet written the pid file must be asked again.
    /// </summary>
    public void RequestStop() => File.Delete(PidFile);

    /// <summary>Opens a file so that another process may write or delete it meanwhile, also on Windows.</summary>
    public static FileStream OpenShared(string path, FileMode mode, FileAccess access) =>
        new(path, mode, access, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);

    private static IEnumerable<string> ReadLines(string path)
    {
        StreamReader reader;
        try
        {
            reader = new(OpenShared(path, FileMode.Open, FileAccess.Read));
        }
        catch (IOException missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            yield break;
        }

        using (reader)
        {
            while (reader.ReadLine() is { } line)
                yield return line;
        }
    }

    private static int? NumberAfter(string prefix, string? line) =>
        line?.StartsWith(prefix, StringComparison.Ordinal) == true
        && int.TryParse(line.AsSpan(prefix.Length), CultureInfo.InvariantCulture, out var number)
            ? number
            : null;
}
