using System.Text;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>Writes a silo's log file. A full disk loses lines, but neither blocks nor ends the silo.</summary>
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
