using OrleansPbft.Journal.Storage;

namespace OrleansPbft.Journal;

/// <summary>A file in a journal's directory that says that its replica has not had a journal yet.</summary>
/// <remarks>
/// It is made with the keys, and deleted as soon as the journal has been created. So an empty directory without it
/// means a lost journal.
/// </remarks>
internal sealed class BootstrapMarker(IJournalStorage storage)
{
    public const string Name = "founding";

    private readonly IJournalStorage _storage = storage;

    public BootstrapMarker(string directory)
        : this(new DirectoryStorage(directory)) { }

    /// <exception cref="IOException">The directory cannot be read.</exception>
    public bool Exists => _storage.ReadText(Name) is not null;

    /// <summary>Makes the file, and the directory if needed.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    public void Create() =>
        _storage.WriteText(
            Name,
            "This file says that the replica is new. The silo deletes it once it has created the journal.\n"
                + "Move it to where the journal is kept, but never copy it: replicas that start from copies would begin a second history.\n"
        );

    /// <summary>Deletes the file for good, if it is there.</summary>
    /// <exception cref="IOException">It cannot be deleted.</exception>
    public void Delete()
    {
        if (!Exists)
            return;
        _storage.Delete(Name);
        _storage.FlushDirectory();
    }
}
