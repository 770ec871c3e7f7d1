namespace OrleansPbft.Storage;

/// <summary>A marker file that indicates that a replica is new, and has never had a journal.</summary>
/// <remarks>
/// The marker is created with the keys, and deleted as soon as the journal exists. A directory with neither a journal
/// nor the marker has therefore lost its journal, and its replica may have forgotten votes.
/// </remarks>
internal sealed class BootstrapMarker(IJournalStorage storage)
{
    public const string Name = "founding";

    public BootstrapMarker(string directory)
        : this(new DirectoryStorage(directory)) { }

    public bool Exists => storage.ReadText(Name) is not null;

    /// <summary>Creates the file, and the directory if needed.</summary>
    public void Create() =>
        storage.WriteText(
            Name,
            "This file says that the replica is new. The silo deletes it once it has created the journal.\n"
                + "Move it to where the journal is kept, but never copy it: replicas that start from copies would begin a second history.\n"
        );

    /// <summary>Durably deletes the marker, if the marker exists.</summary>
    public void Delete()
    {
        if (!Exists)
            return;
        storage.Delete(Name);
        storage.FlushDirectory();
    }
}
