using OrleansPbft.Node;
using OrleansPbft.Services;

namespace OrleansPbft.Server;

/// <summary>
/// A cluster file that the silos of an Orleans cluster with TLS share. Only members can connect to those silos, so one
/// that has missed a change of members or identity keys cannot ask them for it. The file proves itself, like any other
/// copy.
/// </summary>
internal sealed class SharedClusterFile(string path, TimeProvider time, ILogger<SharedClusterFile> log)
    : PeriodicService(TimeSpan.FromMilliseconds(250), time)
{
    private (DateTime Written, long Epoch) _seen;
    private string? _problem;

    /// <summary>The member that is kept in step with the file. Its host sets this before the silo starts.</summary>
    public EpochManager? Epochs { get; set; }

    /// <summary>
    /// Returns whichever knows more, the shared file or this one. It brings the shared one up to date.
    /// </summary>
    public ClusterFile Exchange(ClusterFile own)
    {
        try
        {
            var written = File.GetLastWriteTimeUtc(path);
            if ((written, own.Current.Epoch) == _seen)
                return own;
            // If two silos write at once, the older file may win. The silo that knows more sees that, and writes again.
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

    // Not on the node's thread, because a shared file system may hang.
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
