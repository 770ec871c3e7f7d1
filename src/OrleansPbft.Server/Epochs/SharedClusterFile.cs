namespace OrleansPbft.Server;

/// <summary>A copy of the cluster file that all silos of an Orleans cluster with TLS read and update.</summary>
/// <remarks>
/// Those silos accept connections only from members. So a silo that has missed a change of members or identity keys
/// cannot ask the other silos, and reads the change from this file. The file need not be trusted, because its
/// signatures are verified like those of any cluster file.
/// </remarks>
internal sealed class SharedClusterFile(string path, TimeProvider time, ILogger<SharedClusterFile> log)
    : PeriodicService(TimeSpan.FromMilliseconds(250), time)
{
    private (DateTime Written, long Epoch) _seen;
    private string? _problem;

    /// <summary>
    /// Holds this silo's newest known cluster file, which is kept in sync with the shared file. The host sets this
    /// before the silo starts.
    /// </summary>
    public EpochManager? Epochs { get; set; }

    /// <summary>Returns the newer of the shared file and <paramref name="own"/>, and updates the shared file if it is older.</summary>
    public ClusterFile Exchange(ClusterFile own)
    {
        try
        {
            var written = File.GetLastWriteTimeUtc(path);
            if ((written, own.Current.Epoch) == _seen)
                return own;
            // If two silos write at once, the older content may win. The silo with the newer content then notices the
            // changed write time, and writes again.
            var newest = own.Exchange(path);
            _seen = (written, newest.Current.Epoch);
            return newest;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            if (failure.Message != _problem)
                log.SharedFileNotUsed(path, _problem = failure.Message);
            return own;
        }
    }

    // The file is polled here and not on the replica's thread, because a shared file system may hang.
    protected override ValueTask OnTickAsync(CancellationToken stop)
    {
        try
        {
            Epochs?.Learn(Exchange(Epochs.Newest));
        }
        catch (InvalidDataException forked)
        {
            log.HistoriesDiffer(forked.Message);
        }

        return default;
    }
}
