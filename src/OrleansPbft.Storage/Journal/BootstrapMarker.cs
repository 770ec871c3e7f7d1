namespace OrleansPbft.Storage;

/// <summary>A file in a journal's directory that says that its replica has not had a journal yet.</summary>
/// <remarks>
/// It is made with the keys, and deleted as soon as the journal has been created. So an empty directory without it
/// means a lost journal.
/// </remarks>
internal sealed class BootstrapMarker(IJournalStorage storage)
{
    public const string Name = "founding";

    public BootstrapMarker(string directory)
        : this(new DirectoryStorage(directory)) { }

    public bool Exists => storage.ReadText(Name) is not null;

    /// <summary>Makes the file, and the directory if needed.</summary>
    public void Create() =>
        storage.WriteText(
            Name,
            "This file says that the replica is new. The silo deletes it once it has created the journal.\n"
                + "Move it to where the journal is kept, but never copy it: replicas that start from copies would begin a second history.\n"
        );

    /// <summary>Deletes the file for good, if it is there.</summary>
    public void Delete()
    {
        if (!Exists)
            return;
        storage.Delete(Name);
        storage.FlushDirectory();
    }
}
