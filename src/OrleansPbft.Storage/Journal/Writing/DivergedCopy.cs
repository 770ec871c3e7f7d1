namespace OrleansPbft.Storage;

/// <summary>
/// Saves a copy of the journal and the state before a replica replaces its state because a quorum has certified a
/// different state (the replica has diverged).
/// </summary>
/// <remarks>
/// The quorum may be wrong if more than f replicas have lost their data, and this replica may then have the only copy
/// of that data. Only the first and the latest copy are kept, so a service that diverges at every checkpoint does not
/// fill the disk.
/// </remarks>
internal static class DivergedCopy
{
    /// <summary>The subdirectory of the first copy.</summary>
    public const string First = "diverged-first";

    /// <summary>The subdirectory of the latest copy after the first. Each further divergence overwrites this copy.</summary>
    public const string Last = "diverged-last";

    /// <summary>Written last, so a copy is complete if it has this file.</summary>
    public const string Note = "README";

    private const int BufferBytes = 1 << 20;

    /// <summary>Copies the journal, and makes the copy durable. Nothing may write to segments or delete files meanwhile.</summary>
    /// <exception cref="StorageFullException">The disk is full. The next call starts the copy from the beginning.</exception>
    public static void Write(IJournalStorage journal, BufferedStateStorage state, long oldestSegment)
    {
        var copy = journal.Subdirectory(journal.Subdirectory(First).ReadText(Note) is null ? First : Last);
        if (copy.List().Count > 0)
        {
            copy.Delete(Note);
            copy.FlushDirectory();
            foreach (var name in copy.List())
                copy.Delete(name);
        }

        foreach (var name in journal.List())
        {
            var isNeeded =
                name == FileNames.Program || (FileNames.IsSegment(name, out var number) && number >= oldestSegment);
            if (isNeeded)
                Copy(journal, copy, name);
        }

        state.CopyTo(copy);
        copy.FlushDirectory();
        copy.WriteText(
            Note,
            "This is the journal as it was when the replica found that a quorum had another state. The replica then took their state.\n"
                + "Nothing reads this copy. Delete it once you know that the cluster lacks no data (see 'pbft docs storage').\n"
        );
    }

    private static void Copy(IJournalStorage from, IJournalStorage to, string name)
    {
        using var source = from.Open(name);
        using var target = to.Create(name);
        var buffer = new byte[Math.Min(BufferBytes, source.Length)];
        for (var offset = 0L; source.Read(offset, buffer) is > 0 and var read; offset += read)
            target.Write(offset, buffer.AsSpan(0, read));
        target.Flush();
    }
}
