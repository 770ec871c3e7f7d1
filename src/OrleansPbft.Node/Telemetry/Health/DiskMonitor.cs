namespace OrleansPbft.Node;

/// <summary>Tracks the free space of one journal's disk. Thread-safe.</summary>
/// <param name="directory">A directory on that disk.</param>
internal sealed class DiskMonitor(string directory)
{
    private readonly Lock _gate = new();
    private Task _measuring = Task.CompletedTask;
    private (long? Available, long? Capacity) _space = Measure(directory);

    /// <summary>Describes the disk. Its space is measured in the background, because a file system may hang.</summary>
    public DiskHealthDocument Describe(TimeSpan flushTime, TimeSpan flushWait)
    {
        lock (_gate)
        {
            if (_measuring.IsCompleted)
                _measuring = Task.Run(Refresh);
            return new(
                FlushSeconds: flushTime.TotalSeconds,
                FlushWaitSeconds: flushWait.TotalSeconds,
                AvailableBytes: _space.Available,
                CapacityBytes: _space.Capacity
            );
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
        lock (_gate)
            _space = space;
    }
}
