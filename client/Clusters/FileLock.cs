namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>A lock on a file. The operating system releases it when its process ends, for whatever reason.</summary>
internal static class FileLock
{
    /// <summary>Takes the lock; null if somebody has it.</summary>
    public static IDisposable? TryAcquire(string path) => TryOpen(path, FileMode.OpenOrCreate, FileShare.None);

    /// <summary>True if somebody has the lock. Callers that ask at the same time do not see each other.</summary>
    public static bool IsHeld(string path)
    {
        if (!File.Exists(path))
            return false;
        using var shared = TryOpen(path, FileMode.Open, FileShare.Read);
        return shared is null;
    }

    private static FileStream? TryOpen(string path, FileMode mode, FileShare share)
    {
        try
        {
            return new(path, mode, FileAccess.Read, share, bufferSize: 0);
        }
        catch (IOException failure) when (failure.GetType() == typeof(IOException) && File.Exists(path))
        {
            return null; // a sharing violation has no exception type of its own
        }
    }
}
