namespace OrleansPbft.Core.Tests;

/// <summary>Moves chunks from a donor's snapshot to a download, with no protocol between them.</summary>
internal static class Transfer
{
    /// <summary>Starts to download what <paramref name="snapshot"/> holds.</summary>
    public static StateDownload To(
        this StateSnapshot snapshot,
        StateUnderTest receiver,
        SequenceNumber? completeUpTo = null
    ) => new(new(snapshot.Sequence, snapshot.Digest), receiver.State, completeUpTo);

    /// <summary>Reads a chunk as a donor does; null if it is not there.</summary>
    public static byte[]? Read(this StateSnapshot donor, PageId id) =>
        id.IsHeader ? donor.Header.Encode() : donor.Storage.Read(id);

    /// <summary>Fetches up to <paramref name="chunks"/> chunks. Each must be there and be accepted.</summary>
    public static StateDownload Fetch(this StateDownload download, StateSnapshot donor, int chunks = int.MaxValue)
    {
        for (var i = 0; i < chunks && download.NextWanted() is { } id; i++)
            Assert.Equal(ChunkOutcome.Accepted, download.Offer(id, donor.Read(id)));

        return download;
    }

    /// <summary>Walks on, and returns the next chunk to ask for; null if there is none.</summary>
    public static PageId? NextWanted(this StateDownload download)
    {
        download.Walk(int.MaxValue);
        return download.TryNextWanted(out var id) ? id : null;
    }

    /// <summary>Verifies all pages of a state, and returns them, each before its children.</summary>
    public static Page[] Pages(this StateSnapshot state) =>
        [.. state.ReadAll().Skip(1).Select(static chunk => Page.Read(chunk.Id, chunk.Bytes.ToArray())!)];
}
