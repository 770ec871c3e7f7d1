namespace OrleansPbft.Storage;

/// <summary>
/// The directory operations that a journal needs. <see cref="DirectoryStorage"/> implements them on the file system,
/// and tests use a simulated disk.
/// </summary>
/// <remarks>
/// The crash guarantees are only those of a file system. Contents are durable after <see cref="IJournalFile.Flush"/>,
/// and file names after <see cref="FlushDirectory"/>. A crash may keep, lose or partly keep any unflushed change, in
/// any order. Every method may throw an <see cref="IOException"/>.
/// </remarks>
internal interface IJournalStorage
{
    string Name { get; }

    /// <summary>The names of all files, in ordinal order. Empty if the directory does not exist.</summary>
    IReadOnlyList<string> List();

    /// <summary>Creates a new, empty file for writing, and the directory if needed. A file of that name is replaced.</summary>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    IJournalFile Create(string name);

    IJournalFile Open(string name);

    /// <summary>
    /// Renames a file, and replaces one that has the new name already. This is atomic, but not durable before
    /// <see cref="FlushDirectory"/>.
    /// </summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file. Does nothing if there is none.</summary>
    void Delete(string name);

    /// <summary>Makes created, renamed and deleted names durable.</summary>
    /// <exception cref="IOException">The flush failed, so a crash may undo those changes.</exception>
    void FlushDirectory();

    /// <summary>Gets a directory inside this one. It is made with its first file.</summary>
    IJournalStorage Subdirectory(string name);

    /// <summary>
    /// Creates the database engine for the replicated state in this directory. The engine opens its files on first use.
    /// </summary>
    IStorageEngine CreateEngine(bool isReadOnly = false);

    /// <summary>Deletes all files, and then the directory if it is empty. A crash may leave some of the files.</summary>
    void DeleteAll()
    {
        foreach (var name in List())
            Delete(name);
    }

    /// <summary>
    /// Takes an exclusive lock, which lasts until the result is disposed of or the process ends, even by a crash.
    /// Returns null if the lock is already held.
    /// </summary>
    /// <exception cref="IOException">The state of the lock cannot be determined.</exception>
    IDisposable? TryLock(string name);
}
