namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// The folder of one silo, with the files through which the console communicates with the silo's
/// <see cref="SiloSupervisor"/>.
/// </summary>
/// <param name="FullName">The absolute path of the folder.</param>
internal sealed record SiloFolder(string FullName)
{
    /// <summary>The start of the log's last line after the silo has exited. The exit code follows.</summary>
    public const string EndedWith = "The silo ended with exit code ";

    public string Name => Path.GetFileName(FullName);

    /// <summary>Locked by the supervisor for as long as the silo runs.</summary>
    public string LockFile => Path.Combine(FullName, "silo.lock");

    /// <summary>
    /// The file with the silo's process id, for people and scripts. Deleting the file makes the supervisor stop the
    /// silo.
    /// </summary>
    public string PidFile => Path.Combine(FullName, "silo.pid");

    /// <summary>The file with the silo's output since its last start.</summary>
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

    /// <summary>Reads the silo's explanation of why it has no replica in its newest epoch; null if it gave none.</summary>
    public string? ReadWhyNoReplica()
    {
        // In each new epoch a silo logs one such line, which names its replica or has the explanation.
        const string Runs = "This silo runs ";
        var line = ReadLog()
            .LastOrDefault(static line =>
                line.Contains(Runs, StringComparison.Ordinal) && line.Contains(" epoch ", StringComparison.Ordinal)
            );
        return line?.IndexOf(Runs + "no replica", StringComparison.Ordinal) is >= 0 and var start
            ? line[start..]
            : null;
    }

    /// <summary>True if the silo has logged that it exits, because the members have agreed on another build.</summary>
    public bool HasAnnouncedUpgrade() =>
        ReadLog().Any(static line => line.Contains("has another program. This process ends", StringComparison.Ordinal));

    /// <summary>Renames the log of the previous run, so that its lines are not mistaken for output of the next run.</summary>
    public void RotateLog()
    {
        if (File.Exists(LogFile))
            FileSharing.Replace(LogFile, LogFile + ".old");
    }

    /// <summary>
    /// Asks the supervisor to stop the silo. The request is lost if the supervisor has not written the pid file yet, so
    /// callers repeat it.
    /// </summary>
    public void RequestStop() => FileSharing.Retry(() => File.Delete(PidFile));

    /// <summary>Opens a file so that another process may write or delete it meanwhile, also on Windows.</summary>
    public static FileStream OpenShared(string path, FileMode mode, FileAccess access) =>
        FileSharing.Retry(() =>
            new FileStream(path, mode, access, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0)
        );

    [SuppressMessage("ApiDesign", "RS0030", Justification = "A log that is being written may end within a character.")]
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
