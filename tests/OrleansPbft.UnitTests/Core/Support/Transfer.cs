namespace OrleansPbft.Core.Tests;

/// <summary>Moves chunks from a donor's snapshot to a download, with no protocol between them.</summary>
internal static class Transfer
{
    /// <summary>Starts to download what <paramref name="snapshot"/> holds.</summary>
    public static StateDownload To(this StateSnapshot snapshot, StateUnderTest receiver) =>
        new(snapshot.Id, receiver.State);

    /// <summary>Reads a whole chunk as a donor does; null if it is not there.</summary>
    public static byte[]? Read(this StateSnapshot donor, ChunkId id)
    {
        var history = new ChangeSetLog(donor.Storage, 0);
        var bytes = id.Kind switch
        {
            ChunkKind.Header when id.Number == donor.Sequence.Value => donor.Header.Encode(),
            ChunkKind.Header => history.ReadHeader(id.Number).ToArray(),
            ChunkKind.Changes => history.ReadChanges(id.Number, 0, int.MaxValue).ToArray(),
            ChunkKind.Index => StateRange.EncodeIndex(donor.Ranges),
            _ => Row.EncodeAll(donor.Ranges[(int)id.Number].TryRead(donor.Rows)!),
        };
        return bytes is [] ? null : bytes;
    }

    /// <summary>
    /// Fetches up to <paramref name="chunks"/> chunks. The download must accept each chunk, and the donor may lack only
    /// change sets.
    /// </summary>
    public static StateDownload Fetch(this StateDownload download, StateSnapshot donor, int chunks = int.MaxValue)
    {
        for (var i = 0; i < chunks && download.NextWanted() is { } id; i++)
        {
            if (donor.Read(id) is null && download.NeedsHistory)
                download.SkipHistory();
            else
                Assert.Equal(ChunkOutcome.Accepted, download.Offer(id, donor.Read(id)));
        }

        return download;
    }

    /// <summary>Advances the download, and returns the next chunk to ask for; null if there is none.</summary>
    public static ChunkId? NextWanted(this StateDownload download)
    {
        download.Walk(long.MaxValue);
        return download.TryNextWanted(out var id) ? id : null;
    }
}
