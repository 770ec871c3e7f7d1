using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A window that a NEW-VIEW has moved must survive a crash, even if a later view starts at a lower checkpoint and the
/// journal has dropped the earlier NEW-VIEW.
/// </summary>
public sealed class WindowAfterCrashTests
{
    [Fact]
    public void A_window_known_only_from_an_earlier_view_survives_a_crash()
    {
        ReplicaUnderTest[] donors =
        [
            .. Enumerable.Range(0, 3).Select(static i => VotesTests.Donor(i, replicas: 4, last: 8)),
        ];
        CheckpointId four = new(new(4), VotesTests.Donor(0, 4, 4).State.ComputeDigest());
        CheckpointId eight = new(new(8), donors[0].State.ComputeDigest());

        // 1. Replica 3 is at checkpoint 4. The Byzantine primary of view 1 sends only replica 3 a NEW-VIEW that starts
        // at checkpoint 8. Replica 3 crashes while it flushes the resulting records.
        var replica = VotesTests.Donor(3, replicas: 4, last: 4);
        static ViewChange Says(int sender, long view, CheckpointId held) => Claims.Of(sender, view: view, held: held);
        replica.Step(ViewChangeTests.NewView(replica, 1, Says(0, 1, four), Says(1, 1, eight), Says(2, 1, four)));
        Assert.Equal(8, replica.Replica.StableCheckpoint.Value);
        var entered = replica.Journal.FindIndex(static r => r.Kind == JournalRecordKind.ViewEntered);
        var again = new ReplicaUnderTest(self: 3, journal: replica.Journal.Take(entered + 1));
        Assert.Equal(8, again.Replica.StableCheckpoint.Value);

        // 2. View 2 begins without replica 3's VIEW-CHANGE. The Byzantine replica withholds the certificate of
        // checkpoint 8, so the view starts at checkpoint 4.
        ViewChangeTests.Leave(again, 0, 2);
        again.Step(ViewChangeTests.NewView(again, 2, Says(0, 2, four), Says(1, 2, four), Says(2, 2, four)));
        Assert.Equal(
            (2L, true, 8L),
            (again.Replica.View.Number, again.Replica.IsActive, again.Replica.StableCheckpoint.Value)
        );
        var restart = again.Journal.Count; // a segment ends here

        // 3. Replica 3 fetches the state at 8, and votes up to sequence number 16.
        again.Tick(TimeSpan.FromSeconds(1.5));
        VotesTests.ServeTo(again, donors, Fetches(again).ToArray(), self: 3);
        Assert.Equal(8, again.Replica.LastExecuted.Value);
        for (var n = 9; n <= 16; n++)
        {
            var proposal = Make.PrePrepare(
                n,
                Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(500 + n)), Make.Request(n - 1)),
                sender: 2,
                view: 2
            );
            again.Step(proposal);
            again.Step(Make.Prepare(proposal, 0));
            Assert.Contains(again.Votes, v => v.Phase == VotePhase.Commit && v.Sequence.Value == n);
        }

        // 4. Replica 3 crashes again. Of the view records in deleted segments, only the last is kept, as
        // Replica.Recover allows.
        var view = again.Journal.FindLastIndex(static r => r.Kind == JournalRecordKind.ViewEntered);
        JournalRecord[] kept =
        [
            .. again
                .Journal.Take(restart)
                .Where((r, i) => i == view || r.Kind is JournalRecordKind.Certificate or JournalRecordKind.StableState),
            .. again.Journal.Skip(restart),
        ];
        var last = new ReplicaUnderTest(self: 3, journal: kept);
        ViewChangeTests.Leave(last, 0, 1);
        var said = last.Broadcast<ViewChange>().Last();
        Assert.True(
            said.PreparedAt(new(16)) is not null,
            $"it said COMMIT at 16, and now says {said}; window {last.Replica.StableCheckpoint}"
        );
    }
}
