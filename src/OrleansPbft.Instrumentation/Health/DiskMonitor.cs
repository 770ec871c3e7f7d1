using OrleansPbft.Client;

namespace OrleansPbft.Instrumentation.Health;

/// <summary>Knows how fast and how full the disk of one journal is. Thread-safe.</summary>
/// <param name="directory">A directory on that disk.</param>
internal sealed class DiskMonitor(string directory)
{
    private const int KeptFlushes = 9;

    private readonly Queue<TimeSpan> _flushes = new(KeptFlushes); // also the lock

    public void OnFlushed(TimeSpan took)
    {
        lock (_flushes)
        {
            if (_flushes.Count == KeptFlushes)
                _flushes.Dequeue();
            _flushes.Enqueue(took);
        }
    }

    /// <summary>Describes the disk. This asks the file system, which may hang.</summary>
    public DiskHealthDocument Describe(TimeSpan flushWait)
    {
        TimeSpan median;
        lock (_flushes)
            median = _flushes.Order().ElementAtOrDefault((_flushes.Count - 1) / 2);
        var disk = new DiskHealthDocument
        {
            FlushSeconds = median.TotalSeconds,
            FlushWaitSeconds = flushWait.TotalSeconds,
        };
        try
        {
            var drive = new DriveInfo(Path.GetFullPath(directory));
            return disk with { AvailableBytes = drive.AvailableFreeSpace, CapacityBytes = drive.TotalSize };
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return disk; // without the space, as for a share of Windows
        }
    }
}
