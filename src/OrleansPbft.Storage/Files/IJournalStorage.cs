namespace OrleansPbft.Storage;

/// <summary>
/// One directory, with the operations that a journal needs: a real one (<see cref="DirectoryStorage"/>), or a simulated
/// disk.
/// </summary>
/// <remarks>
/// After a crash it promises what file systems promise, and no more. Bytes are durable after
/// <see cref="IJournalFile.Flush"/>, and names after <see cref="FlushDirectory"/>. Anything that was not flushed may be
/// there, lost, or there in part, in any order. Every method may throw an <see cref="IOException"/>.
/// </remarks>
internal interface IJournalStorage
{
    /// <summary>Its name for messages: the path of the directory.</summary>
    string Name { get; }

    /// <summary>The names of all files, in ordinal order. Empty if the directory does not exist.</summary>
    IReadOnlyList<string> List();

    /// <summary>
    /// Makes a new, empty file for writing, and the directory if needed. A file of that name is replaced.
    /// </summary>
    /// <exception cref="StorageFullException">There is no room.</exception>
    IJournalFile Create(string name);

    /// <summary>Opens a file that exists, to read it.</summary>
    IJournalFile Open(string name);

    /// <summary>
    /// Renames a file, and replaces one that has the new name already. This is atomic, but not durable before
    /// <see cref="FlushDirectory"/>.
    /// </summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file. Does nothing if there is none.</summary>
    void Delete(string name);

    /// <summary>Makes created, renamed and deleted names durable.</summary>
    /// <exception cref="IOException">They may be lost.</exception>
    void FlushDirectory();

    /// <summary>Gets a directory inside this one. It is made with its first file.</summary>
    IJournalStorage Subdirectory(string name);

    /// <summary>Gets the engine for the rows in this directory. It opens its files at the first use.</summary>
    IStorageEngine CreateEngine(bool isReadOnly = false);

    /// <summary>Deletes all files, and the directory if nothing else is in it. A crash may leave a part.</summary>
    void DeleteAll()
    {
        foreach (var name in List())
            Delete(name);
    }

    /// <summary>
    /// Takes a lock that lasts until it is disposed of, or the process ends in whatever way. Null if somebody else has
    /// it.
    /// </summary>
    /// <exception cref="IOException">Whether the lock is free cannot be found out.</exception>
    IDisposable? TryLock(string name);
}
