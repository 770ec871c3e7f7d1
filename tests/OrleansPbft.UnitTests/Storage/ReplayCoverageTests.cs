using OrleansPbft.Core;

namespace OrleansPbft.Storage.Tests;

public sealed class ReplayCoverageTests
{
    /// <summary>
    /// When a view ends, some of its proposals never commit. A replica that runs for years must not remember all of
    /// them.
    /// </summary>
    [Fact]
    public void Proposals_that_never_committed_are_forgotten_at_the_snapshot_that_covers_them()
    {
        var track = new ReplayCoverage();
        for (var n = 1; n <= 100; n++)
        {
            track.Note(JournalRecordKind.PrePrepared, n, Digest.Of("replaced"u8), hasBatch: true);
            track.Note(JournalRecordKind.PrePrepared, n, Digest.Of("committed"u8), hasBatch: true);
            track.Note(JournalRecordKind.Committed, n, Digest.Of("committed"u8), hasBatch: false);
        }

        track.OnSnapshot(100);

        Assert.Equal((100, 0), (track.ReplayableTo, track.Remembered));
    }
}
