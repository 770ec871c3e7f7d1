using OrleansPbft.Admin;

namespace OrleansPbft.Node;

/// <summary>Tracks the flush times and the free space of one journal's disk. Thread-safe.</summary>
/// <param name="directory">A directory on that disk.</param>
internal sealed class DiskMonitor(string directory)
{
    private const int KeptFlushes = 9;

    private readonly Queue<TimeSpan> _flushes = new(KeptFlushes); // also the lock
    private Task _measuring = Task.CompletedTask;
    private (long? Available, long? Capacity) _space = Measure(directory);

    public void OnFlushed(TimeSpan took)
    {
        lock (_flushes)
        {
            if (_flushes.Count == KeptFlushes)
                _flushes.Dequeue();
            _flushes.Enqueue(took);
        }
    }

    /// <summary>Describes the disk. Its space is measured in the background, because a file system may hang.</summary>
    public DiskHealthDocument Describe(TimeSpan flushWait)
    {
        lock (_flushes)
        {
            if (_measuring.IsCompleted)
                _measuring = Task.Run(Refresh);
            return new()
            {
                FlushSeconds = _flushes.Order().ElementAtOrDefault((_flushes.Count - 1) / 2).TotalSeconds,
                FlushWaitSeconds = flushWait.TotalSeconds,
                AvailableBytes = _space.Available,
                CapacityBytes = _space.Capacity,
            };
        }
    }

    private static (long?, long?) Measure(string directory)
    {
        try
        {
            var drive = new DriveInfo(Path.GetFullPath(directory));
            return (drive.AvailableFreeSpace, drive.TotalSize);
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return default; // unknown, as for a Windows network share
        }
    }

    private void Refresh()
    {
        var space = Measure(directory);
        lock (_flushes)
            _space = space;
    }
}
