namespace OrleansPbft.Server;

/// <summary>Reports the size of the journals of this process's replicas, and how long their flushes take.</summary>
internal sealed class JournalReporter(SiloNodes nodes, CurrentEpoch epochs)
{
    /// <summary>Describes all journals. This lists their files, but opens none.</summary>
    public JournalListDocument Describe() =>
        new(Items: [.. nodes.All.Where(static replica => replica.Journal is Storage.ReplicaJournal).Select(Describe)]);

    private JournalDocument Describe(ReplicaHost host)
    {
        var (replica, journal) = (host.Id.Index, (Storage.ReplicaJournal)host.Journal);
        var (bytes, segments) = Measure(journal.Directory);
        var flushes = epochs.Value.History.MeasureFlushes(replica);
        return new(
            replica,
            bytes,
            segments,
            journal.Statistics.Flushes,
            FlushP50Us: flushes?.P50Us,
            FlushP99Us: flushes?.P99Us
        );
    }

    private static (long Bytes, int Segments) Measure(string directory)
    {
        var folder = new DirectoryInfo(directory);
        if (!folder.Exists)
            return (0, 0); // the journal is kept somewhere else than in a folder
        var (bytes, segments) = (0L, 0);
        foreach (var file in folder.EnumerateFiles())
        {
            if (file.Exists)
                bytes += file.Length; // the replica may have deleted the file since it was listed
            if (file.Extension == ".segment")
                segments++;
        }

        return (bytes, segments);
    }
}
