namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>
/// Saves the command history across sessions, in a file that only the user can read. After an I/O error, shows one
/// notice and stops saving.
/// </summary>
/// <param name="path">The path of the file; null for none.</param>
internal sealed class HistoryFile(string? path, TextWriter notices)
{
    public const int MaxLineLength = 2000;

    private string? _path = path;

    /// <summary>
    /// The path of the history file in the user's state directory, such as ~/.local/state; null if there is no such
    /// directory.
    /// </summary>
    public static string? DefaultPath(Func<string, string?> environment) => StateFolder.PathOf("history", environment);

    /// <summary>Loads the newest lines that were typed in earlier runs of the console.</summary>
    public LineHistory Load()
    {
        var history = new LineHistory();
        Try(file =>
        {
            if (!File.Exists(file))
                return;
            if (!OperatingSystem.IsWindows())
                File.SetUnixFileMode(file, PrivateFiles.OwnerOnly);
            using var text = InputFile.CreateReader(InputFile.Open(file));
            var lines = new LineReader(text, file, ConsoleIo.MaxLineChars);
            var newest = new Queue<string>();
            while (lines.ReadLine() is { } line)
            {
                if (line.Length > MaxLineLength)
                    continue;
                newest.Enqueue(line);
                if (newest.Count > LineHistory.MaxLines)
                    newest.Dequeue();
            }

            text.Close(); // Windows cannot replace an open file
            foreach (var line in newest)
                history.Add(line);
            if (lines.Number > 2 * LineHistory.MaxLines)
                Rewrite(file, newest);
        });
        return history;
    }

    /// <summary>Adds a line. Lines that begin with a space are not kept, as in many shells, and neither are very long ones.</summary>
    public void Append(string line)
    {
        if (line.StartsWith(' ') || line.Length > MaxLineLength || line.AsSpan().ContainsAny('\n', '\r'))
            return;
        Try(file =>
        {
            if (Path.GetDirectoryName(file) is { Length: > 0 } folder)
                PrivateFiles.CreateDirectory(folder);
            using var writer = new StreamWriter(Open(file, FileMode.Append));
            writer.Write(line + "\n");
        });
    }

    private static void Rewrite(string file, IEnumerable<string> lines)
    {
        var temporary = $"{file}.{Environment.ProcessId}";
        using (var writer = new StreamWriter(Open(temporary, FileMode.Create)))
        {
            foreach (var line in lines)
                writer.Write(line + "\n");
        }

        FileSharing.Replace(temporary, file);
    }

    private static FileStream Open(string file, FileMode mode) =>
        new(PrivateFiles.CreateIfMissing(file), mode, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);

    private void Try(Action<string> attempt)
    {
        if (_path is null)
            return;
        try
        {
            attempt(_path);
        }
        catch (Exception failure) when (failure is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            notices.WriteLine($"The command history is not saved: {failure.Message}");
            _path = null;
        }
    }
}
