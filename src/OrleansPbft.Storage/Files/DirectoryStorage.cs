namespace OrleansPbft.Storage;

/// <summary>A directory of the file system.</summary>
/// <param name="path">The path of the directory, which is created together with the first file.</param>
internal sealed class DirectoryStorage(string path) : IJournalStorage
{
    public string Name { get; } = Path.GetFullPath(path);

    public IReadOnlyList<string> List()
    {
        if (!Directory.Exists(Name))
            return [];
        var names = Directory.EnumerateFiles(Name).Select(static file => Path.GetFileName(file)).ToList();
        names.Sort(StringComparer.Ordinal);
        return names;
    }

    public IJournalFile Create(string name)
    {
        MakeDirectory();
        return Attempt(() => DirectoryFile.Create(PathOf(name)));
    }

    public IJournalFile Open(string name) => DirectoryFile.Open(PathOf(name));

    public void Rename(string from, string to) =>
        Attempt(() =>
        {
            FileSharing.Replace(PathOf(from), PathOf(to));
            return true;
        });

    public void Delete(string name)
    {
        if (Directory.Exists(Name))
            FileSharing.Retry(() => File.Delete(PathOf(name)));
    }

    public void FlushDirectory() => FileSync.FlushDirectory(Name);

    public IJournalStorage Subdirectory(string name) => new DirectoryStorage(PathOf(name));

    public IStorageEngine CreateEngine(bool isReadOnly = false) => new RocksEngine(Name, isReadOnly);

    /// <remarks>
    /// Subdirectories are kept, because they hold the copies of the journal that were saved for diagnosis when the
    /// replica's state differed from a quorum's state.
    /// </remarks>
    public void DeleteAll()
    {
        foreach (var name in List())
            Delete(name);
        if (Directory.Exists(Name) && !Directory.EnumerateFileSystemEntries(Name).Any())
            Directory.Delete(Name);
    }

    public IDisposable? TryLock(string name)
    {
        MakeDirectory();
        return FileLock.TryAcquire(PathOf(name));
    }

    /// <summary>Runs an operation, and reports a full disk as a <see cref="StorageFullException"/>.</summary>
    internal static T Attempt<T>(Func<T> operation)
    {
        try
        {
            return operation();
        }
        catch (IOException failure) when (DiskErrors.IsFull(failure))
        {
            throw new StorageFullException(failure.Message, failure);
        }
    }

    /// <summary>Durably creates the directory with owner-only access, unless the directory exists.</summary>
    internal void MakeDirectory()
    {
        if (Directory.Exists(Name))
            return;
        var parents = new Stack<string>();
        for (var at = Name; !Directory.Exists(at) && Path.GetDirectoryName(at) is { } parent; at = parent)
            parents.Push(parent);
        Attempt(() => PrivateFiles.CreateDirectory(Name));
        // A new directory is durable only after its parent is flushed. Otherwise a crash could remove the directory
        // with all its files.
        foreach (var parent in parents)
            FileSync.FlushDirectory(parent);
    }

    private string PathOf(string name) => Path.Combine(Name, name);
}
