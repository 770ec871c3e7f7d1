namespace OrleansPbft.ClientConsole.Backups;

/// <summary>A backup that the command line names: a file, a pipe, or - for standard input.</summary>
internal sealed class BackupInput(FileInfo file, ConsoleIo io)
{
    /// <summary>Ends the description of each argument that takes a backup.</summary>
    public const string Help = "It may be a pipe, or - for standard input.";

    private bool IsStandardInput => file.ToString() == "-";

    /// <summary>Opens the backup for a function. A pipe can be read only once.</summary>
    /// <exception cref="InvalidDataException">The backup is damaged or forged. The message names the file.</exception>
    public T Read<T>(Func<BackupFile, T> read)
    {
        try
        {
            using var backup = BackupFile.Open(Open());
            return read(backup);
        }
        catch (InvalidDataException damaged)
        {
            var name = IsStandardInput ? "Standard input" : file.FullName;
            throw new InvalidDataException($"{name} is not a valid backup. {damaged.Message}", damaged);
        }
    }

    /// <summary>Gets a path that can be read repeatedly, also by another process.</summary>
    /// <param name="copy">A new file, which is written unless the backup is an ordinary file.</param>
    public async Task<string> ToFileAsync(string copy, CancellationToken cancelled)
    {
        await using var bytes = Open();
        // A path such as /dev/stdin can stand for an ordinary file, but for another one in each process.
        var isDescriptor = file.DirectoryName is "/dev" or "/dev/fd" or "/proc/self/fd";
        if (bytes.CanSeek && !IsStandardInput && !isDescriptor)
            return file.FullName;
        await using var target = PrivateFiles.Create(copy);
        await bytes.CopyToAsync(target, cancelled);
        return copy;
    }

    private Stream Open() => IsStandardInput ? io.InputBytes() : File.OpenRead(file.FullName);
}
