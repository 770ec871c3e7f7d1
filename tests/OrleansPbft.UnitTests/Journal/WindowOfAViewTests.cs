using OrleansPbft.Core;
using OrleansPbft.Simulation.Storage;

namespace OrleansPbft.Journal.Tests;

/// <summary>Here the journal really deletes the record that a window depends on (see WindowAfterCrashTests in the core's tests).</summary>
public sealed class WindowOfAViewTests
{
    [Fact]
    public void The_window_never_goes_back()
    {
        var cluster = new TestCluster().Start();
        cluster.Submit(Make.Open());
        for (var i = 1; i < 9; i++) cluster.Submit(Make.Put(i, $"key {i % 6}"));
        var solo = cluster.Records[3];
        HeldCheckpoint HeldAt(long n) => new(new(n), solo.First(r => r.Sequence.Value == n && r.Subject is StateSnapshot).Digest);
        ViewChange Says(int sender, long view, params HeldCheckpoint[] held) => new(new(view), new(4), [.. held], [], [], new(sender));
        JournalRecord Entered(params ViewChange[] set)
        {
            var sealedSet = set.Select(Make.Sealed).ToArray();
            var decision = ViewChangeDecision.Decide(new(4), 8, sealedSet)!;
            var view = Make.Sealed(new NewView(set[0].View, [.. sealedSet], decision, new((int)set[0].View.Number)));
            return new(JournalRecordKind.ViewEntered, set[0].View, decision.Base.Sequence, decision.Base.Digest, view);
        }

        var options = Disk.Options(segmentBytes: 64 << 10, inlineSnapshotBytes: 1 << 20);
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, options, 3).Journal;
        journal.SaveEach(solo.Where(static r => r.Sequence.Value <= 4)); // the state at 4 is stable and saved

        var first = Entered(Says(0, 1, HeldAt(4), HeldAt(8)), Says(1, 1, HeldAt(4), HeldAt(8)), Says(2, 1, HeldAt(4)));
        Assert.Equal(8, first.Sequence.Value);
        journal.Save(first); // the crash comes before the window's own record
        Assert.Equal(8, Restart());

        var second = Entered(Says(0, 2, HeldAt(4), HeldAt(8)), Says(1, 2, HeldAt(4)), Says(2, 2, HeldAt(4)));
        Assert.Equal(4, second.Sequence.Value);
        journal.Save(second);
        Assert.Equal(8, Restart());

        var fetched = solo.First(static r => r.Sequence.Value == 8 && r.Subject is StateSnapshot) with { Kind = JournalRecordKind.StateFetched };
        journal.Save(fetched, Make.Prepared(16, view: 2));
        Assert.Equal(8, Restart());

        long Restart()
        {
            storage = storage.AfterKill();
            var recovered = Disk.Open(storage, options, 3);
            journal = recovered.Journal;
            var outbox = new Outbox();
            var member = new TestMember(3, new TestCluster().Options, [.. recovered.Records], outbox, Make.Noon);
            foreach (ref readonly var effect in outbox.Effects)
            {
                if (effect.Kind == EffectKind.Persist) journal.Save(effect.Record);
            }

            return member.Replica.StableCheckpoint.Value;
        }
    }
}
