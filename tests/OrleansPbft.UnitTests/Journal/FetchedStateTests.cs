using OrleansPbft.Core;
using OrleansPbft.Journal.Inspection;
using OrleansPbft.Simulation.Storage;

namespace OrleansPbft.Journal.Tests;

/// <summary>A replica fetches a state far beyond its last stable checkpoint. It still remembers its votes in between. No message uses the state before it is saved.</summary>
public sealed class FetchedStateTests
{
    private const int Fetched = 16;

    /// <summary>Records with real states, from a single replica with a checkpoint every four sequence numbers.</summary>
    private static readonly JournalRecord[] Solo = RecordsOfSolo(batches: 24);

    /// <summary>Fills several segments: votes up to n = 4, which becomes stable; votes above it; the state at n = 16; more votes; then n = 8 becomes stable.</summary>
    private static readonly JournalRecord[] Script =
    [
        .. Votes(from: 1, to: 4),
        Stable(4),
        .. Votes(from: 1, to: 4),
        .. Votes(from: 5, to: 11),
        Fetch(Fetched),
        .. Votes(from: 5, to: 11),
        Stable(8),
        .. Votes(from: 9, to: 15),
    ];

    [Fact]
    public void A_crash_at_any_point_loses_no_vote_above_the_stable_checkpoint()
    {
        var whole = new SimulatedStorage();
        Assert.Equal((Script.Length, Fetched), Run(whole));
        Assert.Contains("0000000000000000016.snapshot", whole.List());
        Assert.DoesNotContain("0000000001.segment", whole.List()); // it contained nothing above the stable checkpoint except that checkpoint's record
        var (withState, beyond) = (0, 0);
        for (var crashAt = 0L; crashAt < whole.Operations; crashAt++)
        {
            foreach (var outcome in new[] { CrashOutcome.Lost, CrashOutcome.Torn, CrashOutcome.Killed })
            {
                var storage = new SimulatedStorage { CrashAt = crashAt };
                var (confirmed, kept) = Run(storage);

                JournalRecord[] read = [.. Disk.Open(storage.AfterCrash(new((ulong)crashAt), outcome)).Records];

                var state = read.FirstOrDefault(static one => one.Subject is StateSnapshot);
                Assert.True(state.Sequence.Value >= kept, $"crash at {crashAt}: n = {kept} was said to be kept, and {state.Sequence} is");
                RequireVotes(read, confirmed, $"crash at {crashAt}, {outcome}");
                if (kept == Fetched) withState++;
                if (state.Kind == JournalRecordKind.StateFetched) beyond++;
            }
        }

        Assert.True(withState > 50 && beyond > 50, $"{withState}, {beyond}");
    }

    [Fact]
    public void A_fetched_state_is_saved_at_once_even_if_no_snapshot_is_due()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue, inlineSnapshotBytes: 1)).Journal;
        var kept = new List<SequenceNumber>();
        journal.OnStateKept = kept.Add;

        journal.Save(Make.Prepared(3), Fetch(Fetched));

        Assert.Equal([new(Fetched)], kept);
        Assert.Contains(new JournalInspector(storage).Records(), static one => one.Detail.Contains("fetched beyond the stable checkpoint n0", StringComparison.Ordinal));
        var read = Disk.Reread(ref storage);
        Assert.Equal([JournalRecordKind.StateFetched, JournalRecordKind.Prepared], read.Select(static one => one.Kind));
        Assert.Equal(Make.Describe(Fetch(Fetched)), Make.Describe(read[0]));
    }

    /// <summary>The next stable checkpoint is that of the fetched state. Now it covers everything before it.</summary>
    [Fact]
    public void A_fetched_state_covers_earlier_votes_once_its_checkpoint_is_stable()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        journal.Save(Make.Prepared(3), Fetch(Fetched), Make.Prepared(17));

        journal.Save(Fetch(Fetched) with { Kind = JournalRecordKind.StableCheckpoint });

        var read = Disk.Reread(ref storage);
        Assert.Equal([(JournalRecordKind.StableCheckpoint, 16), (JournalRecordKind.Prepared, 17)], read.Select(static one => (one.Kind, one.Sequence.Value)));
        Assert.IsType<StateSnapshot>(read[0].Subject);
    }

    /// <summary>A view began at n = 4, and this replica may be the only one that still has this state, whatever it fetched later. Older states are deleted when the window has
    /// passed them.</summary>
    [Theory]
    [InlineData(0)] // the state at n = 4 is kept
    [InlineData(long.MaxValue)] // the records lead to it
    public void A_crash_at_any_point_leaves_the_state_at_the_start_of_the_window(long snapshotLogBytes)
    {
        JournalRecord[] script = [.. Solo.Where(static one => one.Sequence.Value <= 6), Fetch(8), Fetch(12), .. Solo.Where(static one => one.Sequence.Value is > 12 and < 16)];
        var whole = new SimulatedStorage();
        Append(whole, out _);
        var states = 0;
        for (var crashAt = 0L; crashAt <= whole.Operations; crashAt++)
        {
            var storage = new SimulatedStorage { CrashAt = crashAt };
            Append(storage, out var isStable);
            storage = storage.AfterCrash(new((ulong)crashAt), CrashOutcome.Lost);
            var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: snapshotLogBytes));
            JournalRecord[] read = [.. journal.Records];
            var before = read.Where(static one => one.Kind != JournalRecordKind.StateFetched && one.Sequence.Value <= 4);
            if (isStable) Assert.Equal(4, TestMember.From(0, new TestCluster(replicas: 1).Options, before).Replica.LastExecuted.Value);
            states = Math.Max(states, read.Count(static one => one.Kind == JournalRecordKind.StateFetched));
        }

        Assert.Equal(2, states);
        whole = whole.AfterKill();
        Disk.Open(whole).Journal.SaveEach(Solo.Where(static one => one.Sequence.Value is 16 or 17));
        Assert.Equal(["0000000000000000016.snapshot"], whole.List().Where(static name => name.EndsWith(".snapshot", StringComparison.Ordinal)));

        void Append(SimulatedStorage storage, out bool isStable)
        {
            isStable = false;
            try
            {
                var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: snapshotLogBytes)).Journal;
                foreach (var record in script)
                {
                    journal.Save(record);
                    isStable |= record.Kind == JournalRecordKind.StableCheckpoint;
                }
            }
            catch (SimulatedCrashException)
            {
                // The test provokes this crash.
            }
        }
    }

    /// <summary>Without room, voting continues and the replica gets no report. When there is room, it gets the report without any later checkpoint.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Saving_a_fetched_state_is_retried_until_the_disk_has_room(bool isInline)
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options(segmentBytes: 64 << 10) with { Inline = isInline }).Journal;
        var kept = new TaskCompletionSource<SequenceNumber>(TaskCreationOptions.RunContinuationsAsynchronously);
        journal.OnStateKept = kept.SetResult;
        storage.BytesMax = storage.BytesUsed + 100;

        journal.Append(Fetch(Fetched));
        await journal.FlushAsync(TestContext.Current.CancellationToken);
        journal.Append(Make.Prepared(17));
        await journal.FlushAsync(TestContext.Current.CancellationToken);
        Assert.Equal((false, JournalState.Healthy), (kept.Task.IsCompleted, journal.State));

        storage.BytesMax = long.MaxValue;
        journal.Append(Make.Prepared(18));
        await journal.FlushAsync(TestContext.Current.CancellationToken);
        Assert.Equal(new(Fetched), await kept.Task.WaitAsync(TestContext.Current.CancellationToken));
        await journal.DisposeAsync();
    }

    /// <summary>A batch can commit before its proposal is accepted here. Then only the commit's record contains it, and the journal still leads to the next checkpoint.</summary>
    [Fact]
    public void A_batch_recorded_only_with_its_commit_is_recovered_without_a_snapshot()
    {
        var proposals = Solo.Where(static one => one.Kind == JournalRecordKind.PrePrepared).ToDictionary(static one => one.Sequence, static one => one.Subject);
        var records = Solo.Where(static one => one.Kind is JournalRecordKind.Committed or JournalRecordKind.StableCheckpoint && one.Sequence.Value <= 8)
            .Select(one => one.Kind == JournalRecordKind.Committed ? one with { Subject = proposals[one.Sequence] } : one).ToArray();
        var options = Disk.Options(segmentBytes: 64 << 10, snapshotLogBytes: long.MaxValue);
        var storage = new SimulatedStorage();
        Disk.Open(storage, options).Journal.Save(records.AsSpan(..^1));

        storage = storage.AfterKill();
        var again = Disk.Open(storage, options); // this reads only the heads of records
        again.Journal.Save(records[^1]);

        Assert.Equal(0, again.Journal.Statistics.SnapshotsWritten);
        Assert.DoesNotContain(storage.List(), static name => name.Contains("snapshot", StringComparison.Ordinal));
        Assert.Contains(new JournalInspector(storage).Records(), static one => one.Detail.StartsWith("with its batch: 1 requests", StringComparison.Ordinal));
        Assert.Equal(
            records.Where(static one => one.Kind == JournalRecordKind.Committed).Described(),
            Disk.Reread(ref storage, options).Where(static one => one.Kind == JournalRecordKind.Committed).Described());
    }

    /// <summary>Appends the script, with a flush for every eighth record.</summary>
    /// <returns>How many records were confirmed, and the last state that was reported as saved.</returns>
    private static (int Confirmed, long Kept) Run(SimulatedStorage storage)
    {
        var (confirmed, kept) = (0, 0L);
        try
        {
            var journal = Disk.Open(storage).Journal;
            journal.OnStateKept = n => kept = n.Value;
            for (var i = 0; i < Script.Length; i++)
            {
                journal.Append(Script[i]);
                if (i % 8 != 0 && i != Script.Length - 1) continue;
                journal.Flush();
                confirmed = i + 1;
            }
        }
        catch (SimulatedCrashException)
        {
            // The test provokes this crash.
        }

        return (confirmed, kept);
    }

    /// <summary>The window must begin at the last stable checkpoint or later. Above it there must be all confirmed votes of the script, and no others.</summary>
    private static void RequireVotes(JournalRecord[] read, int confirmed, string when)
    {
        var window = StableIn(read);
        var votes = VotesAbove(window, read);
        var expected = VotesAbove(window, Script);
        var atLeast = VotesAbove(window, Script.Take(confirmed)).Count;
        Assert.True(window >= StableIn(Script.Take(confirmed)), $"{when}: the window is back at {window}");
        Assert.True(votes.Count >= atLeast && votes.SequenceEqual(expected.Take(votes.Count)), $"{when}: {votes.Count} votes above {window}, {atLeast} were confirmed");
    }

    private static SequenceNumber StableIn(IEnumerable<JournalRecord> records) =>
        records.Where(static one => one.Kind == JournalRecordKind.StableCheckpoint).Select(static one => one.Sequence).DefaultIfEmpty().Max();

    private static List<string> VotesAbove(SequenceNumber window, IEnumerable<JournalRecord> records) =>
        [.. records.Where(one => one.Sequence > window && one.Kind is JournalRecordKind.Prepared or JournalRecordKind.PrePrepared).Described()];

    private static IEnumerable<JournalRecord> Votes(int from, int to) => Enumerable.Range(1, 60).Select(view => Make.Prepared(from + (view % (to - from + 1)), view));

    private static JournalRecord Stable(int sequence) => new(JournalRecordKind.StableCheckpoint, View.Initial, new(sequence), Digest.Of([(byte)sequence]), null);

    private static JournalRecord Fetch(int sequence) =>
        Solo.First(one => one.Sequence.Value == sequence && one.Subject is StateSnapshot) with { Kind = JournalRecordKind.StateFetched };

    private static JournalRecord[] RecordsOfSolo(int batches)
    {
        var cluster = new TestCluster(replicas: 1).Start();
        cluster.Submit(Make.Open());
        for (var i = 1; i < batches; i++) cluster.Submit(Make.Put(i, $"key {i % 6}", valueBytes: 100));
        return [.. cluster.Records[0]];
    }
}
