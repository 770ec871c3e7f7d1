namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>Writes a silo's log file. If the disk is full, lines are dropped, and the silo keeps running.</summary>
internal sealed class SiloLog(Stream file)
{
    private readonly Lock _gate = new();
    private long _lost;

    public void WriteLine(string line)
    {
        lock (_gate)
        {
            var notice = _lost == 0 ? "" : $"\nLines of this log that could not be written: {_lost}\n";
            try
            {
                file.Write(Encoding.UTF8.GetBytes($"{notice}{line}\n"));
                _lost = 0;
            }
            catch (IOException)
            {
                _lost++;
            }
        }
    }

    /// <summary>Writes each line of a process's output, until that ends or the caller cancels.</summary>
    public async Task CopyAsync(TextReader output, CancellationToken cancelled)
    {
        while (await output.ReadLineAsync(cancelled) is { } line)
            WriteLine(line);
    }
}
