using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// A replica fetches the state at a certified checkpoint that its records do not lead to. It still remembers its votes
/// above it. No message uses the state before it is saved.
/// </summary>
public sealed class FetchedStateTests
{
    private const int Fetched = 16;

    /// <summary>
    /// Records with real states, from a single replica with a checkpoint every four sequence numbers.
    /// </summary>
    private static readonly JournalRecord[] Solo = RecordsOfSolo(batches: 24);

    /// <summary>
    /// Records that fill several segments, in this order: votes, the certificate of checkpoint 4, more votes, the
    /// certificate of checkpoint 16, later votes, the state at 16, and the certificate of checkpoint 20.
    /// </summary>
    private static readonly JournalRecord[] Script =
    [
        .. Votes(from: 1, to: 4),
        Certificate(4),
        .. Votes(from: 5, to: 11),
        Certificate(Fetched),
        .. Votes(from: 17, to: 23),
        Fetch(Fetched),
        .. Votes(from: 17, to: 23),
        Certificate(20),
        .. Votes(from: 21, to: 27),
    ];

    [Fact]
    [Trait("Category", "Long")]
    public void A_crash_at_any_point_loses_no_vote_above_the_stable_checkpoint()
    {
        var whole = new SimulatedStorage();
        Assert.Equal((Script.Length, Fetched), Run(whole));
        Assert.Equal(Fetched, Disk.SavedIn(whole));
        Assert.DoesNotContain("0000000001.segment", whole.List()); // it contained nothing above the fetched state
        var withState = 0;
        for (var crashAt = 0L; crashAt < whole.Operations; crashAt++)
        {
            foreach (var outcome in new[] { CrashOutcome.Lost, CrashOutcome.Torn, CrashOutcome.Killed })
            {
                var storage = new SimulatedStorage { CrashAt = crashAt };
                var (confirmed, kept) = Run(storage);

                JournalRecord[] read = [.. Disk.Open(storage.AfterCrash(new((ulong)crashAt), outcome)).Records];

                var state = read.FirstOrDefault(static record => record.Kind == JournalRecordKind.StableState);
                Assert.True(
                    state.Sequence.Value >= kept,
                    $"crash at {crashAt}: n = {kept} was said to be kept, and {state.Sequence} is"
                );
                Assert.True(
                    state.Sequence <= StableIn(read),
                    $"crash at {crashAt}: the state at {state.Sequence} has no certificate"
                );
                RequireVotes(read, confirmed, $"crash at {crashAt}, {outcome}");
                if (kept == Fetched)
                    withState++;
            }
        }

        Assert.True(withState > 30, $"{withState}");
    }

    /// <summary>
    /// The storage engine holds only one state. If a new state replaced it before the certificate was durable, a
    /// restart could use neither state.
    /// </summary>
    [Fact]
    public void A_state_is_stored_only_after_its_certificate()
    {
        HashSet<bool> stored = [];
        for (var crashAt = 0L; crashAt < 40; crashAt++)
        {
            var storage = new SimulatedStorage();
            var journal = Disk.Open(storage).Journal;
            storage.CrashAt = storage.Operations + crashAt;
            _ = Record.Exception(() => journal.Save(Certificate(Fetched), Fetch(Fetched)));

            var opened = Disk.Open(storage.AfterCrash(new(1), CrashOutcome.Lost));

            var isStored = new StateStore(opened.State).Id is not null;
            Assert.True(!isStored || StableIn([.. opened.Records]).Value == Fetched, $"crash at {crashAt}");
            stored.Add(isStored);
        }

        Assert.Equal(2, stored.Count);
    }

    [Fact]
    public void A_fetched_state_is_saved_at_once_even_if_no_snapshot_is_due()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue)).Journal;
        var kept = new List<SequenceNumber>();
        journal.OnStateSaved = kept.Add;

        journal.Save(Make.Prepared(3), Certificate(Fetched), Fetch(Fetched), Make.Prepared(17));

        Assert.Equal([new(Fetched)], kept);
        var read = Disk.Reread(ref storage);
        Assert.Equal(
            // The saved state makes the earlier vote unnecessary.
            [
                (JournalRecordKind.StableState, 16),
                (JournalRecordKind.Certificate, 16),
                (JournalRecordKind.Prepared, 17),
            ],
            read.Select(static record => (record.Kind, record.Sequence.Value))
        );
        Assert.Equal(
            Make.Describe(Fetch(Fetched) with { Kind = JournalRecordKind.StableState }),
            Make.Describe(read[0])
        );
    }

    /// <summary>
    /// The replica may be the only one that has the state at sequence number 4, so that state is deleted only after the
    /// fetched state is saved.
    /// </summary>
    [Theory]
    [InlineData(0)] // the state at sequence number 4 is saved
    [InlineData(long.MaxValue)] // that state must be rebuilt from the records
    public void A_crash_at_any_point_leaves_the_old_state_or_a_fetched_one(long snapshotLogBytes)
    {
        JournalRecord[] script =
        [
            .. Solo.Where(static record => record.Sequence.Value <= 6),
            Certificate(8),
            Fetch(8),
            Certificate(12),
            Fetch(12),
            .. Solo.Where(static record => record.Sequence.Value is > 12 and < 16),
        ];
        var options = Disk.Options(snapshotLogBytes: snapshotLogBytes);
        var whole = new SimulatedStorage();
        Assert.Equal(15, Append(whole));
        Assert.Equal(12, Disk.SavedIn(whole));

        for (var crashAt = 0L; crashAt <= whole.Operations; crashAt++)
        {
            var storage = new SimulatedStorage { CrashAt = crashAt };
            var confirmed = Append(storage);

            var opened = Disk.Open(storage.AfterCrash(new((ulong)crashAt), CrashOutcome.Lost), options);

            Assert.InRange(
                TestMember
                    .From(0, new JournalingCluster(replicas: 1).Options, opened.Records, opened.State)
                    .Replica.LastExecuted.Value,
                confirmed,
                15
            );
        }

        // Returns the last sequence number whose state the journal has confirmed.
        long Append(SimulatedStorage storage)
        {
            var confirmed = 0L;
            try
            {
                var journal = Disk.Open(storage, options).Journal;
                journal.OnStateSaved = n => confirmed = Math.Max(confirmed, n.Value);
                foreach (var record in script)
                {
                    journal.Save(record);
                    if (record.Kind == JournalRecordKind.Committed)
                        confirmed = record.Sequence.Value;
                }
            }
            catch (SimulatedCrashException)
            {
                // The test provokes this crash.
            }

            return confirmed;
        }
    }

    /// <summary>
    /// Once the disk has room again, the state is saved and reported without waiting for a later checkpoint.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Saving_a_fetched_state_is_retried_until_the_disk_has_room(bool isInline)
    {
        var storage = new SimulatedStorage();
        var opened = Disk.Open(storage, Disk.Options(segmentBytes: 64 << 10) with { Inline = isInline });
        var (journal, fetched) = (opened.Journal, Fetch(Fetched));
        var kept = new TaskCompletionSource<SequenceNumber>(TaskCreationOptions.RunContinuationsAsynchronously);
        journal.OnStateSaved = kept.SetResult;
        storage.MaxBytes = storage.BytesUsed + 100;

        journal.AppendWithState(fetched);
        Assert.Throws<JournalOutOfSpaceException>(journal.Flush);
        Assert.False(kept.Task.IsCompleted);

        storage.MaxBytes = long.MaxValue;
        journal.Flush();
        Assert.Equal(new(Fetched), await kept.Task.WaitAsync(TestContext.Current.CancellationToken));
        journal.Dispose();
    }

    /// <summary>
    /// A batch can commit before its proposal is accepted here. Then only the commit's record contains it, and the
    /// journal still leads to the next checkpoint.
    /// </summary>
    [Fact]
    public void A_batch_recorded_only_with_its_commit_is_recovered_without_a_snapshot()
    {
        var proposals = Solo.Where(static record => record.Kind == JournalRecordKind.PrePrepared)
            .ToDictionary(static record => record.Sequence, static record => record.Subject);
        var records = Solo.Where(static record =>
                record.Kind is JournalRecordKind.Committed or JournalRecordKind.StableState
                && record.Sequence.Value <= 8
            )
            .Select(record =>
                record.Kind == JournalRecordKind.Committed
                    ? record with
                    {
                        Subject = proposals[record.Sequence],
                    }
                    : record
            )
            .ToArray();
        var options = Disk.Options(segmentBytes: 64 << 10, snapshotLogBytes: long.MaxValue);
        var storage = new SimulatedStorage();
        Disk.Open(storage, options).Journal.Save(records.AsSpan(..^1));

        storage = storage.AfterKill();
        var again = Disk.Open(storage, options); // this reads only the heads of records
        again.Journal.Save(records[^1]);

        Assert.Equal(0, again.Journal.Statistics.SnapshotsWritten);
        Assert.Equal(0, Disk.SavedIn(storage));
        Assert.Contains(new JournalInspector(storage).Records(), static record =>
            record.Detail.StartsWith("with its batch: 1 requests", StringComparison.Ordinal)
        );
        Assert.Equal(
            records.Where(static record => record.Kind == JournalRecordKind.Committed).Described(),
            Disk.Reread(ref storage, options)
                .Where(static record => record.Kind == JournalRecordKind.Committed)
                .Described()
        );
    }

    /// <summary>Appends the script, with a flush for every eighth record.</summary>
    /// <returns>How many records were confirmed, and the last state that was reported as saved.</returns>
    private static (int Confirmed, long Kept) Run(SimulatedStorage storage)
    {
        var (confirmed, kept) = (0, 0L);
        try
        {
            var journal = Disk.Open(storage).Journal;
            journal.OnStateSaved = n => kept = n.Value;
            for (var i = 0; i < Script.Length; i++)
            {
                journal.AppendWithState(Script[i]);
                if (i % 8 != 0 && i != Script.Length - 1)
                    continue;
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

    /// <summary>
    /// The window must begin at the last stable checkpoint or later. Above it there must be all confirmed votes of the
    /// script, and no others.
    /// </summary>
    private static void RequireVotes(JournalRecord[] read, int confirmed, string when)
    {
        var window = StableIn(read);
        var votes = VotesAbove(window, read);
        var expected = VotesAbove(window, Script);
        var atLeast = VotesAbove(window, Script.Take(confirmed)).Count;
        Assert.True(window >= StableIn(Script.Take(confirmed)), $"{when}: the window is back at {window}");
        Assert.True(
            votes.Count >= atLeast && votes.SequenceEqual(expected.Take(votes.Count)),
            $"{when}: {votes.Count} votes above {window}, {atLeast} were confirmed"
        );
    }

    private static SequenceNumber StableIn(IEnumerable<JournalRecord> records) =>
        records
            .Where(static record => record.Kind == JournalRecordKind.Certificate)
            .Select(static record => record.Sequence)
            .DefaultIfEmpty()
            .Max();

    private static List<string> VotesAbove(SequenceNumber window, IEnumerable<JournalRecord> records) =>
        [
            .. records
                .Where(record =>
                    record.Sequence > window
                    && record.Kind is JournalRecordKind.Prepared or JournalRecordKind.PrePrepared
                )
                .Described(),
        ];

    private static IEnumerable<JournalRecord> Votes(int from, int to) =>
        Enumerable.Range(1, 60).Select(view => Make.Prepared(from + (view % (to - from + 1)), view));

    private static JournalRecord Certificate(int sequence) =>
        Solo.First(record => record.Sequence.Value == sequence && record.Kind == JournalRecordKind.Certificate);

    private static JournalRecord Fetch(int sequence) =>
        Solo.First(record => record.Sequence.Value == sequence && record.Subject is StateSnapshot) with
        {
            Kind = JournalRecordKind.StateFetched,
        };

    private static JournalRecord[] RecordsOfSolo(int batches)
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i < batches; i++)
            cluster.Submit(Make.Put(i, $"key {i % 6}", valueBytes: 100));
        return [.. cluster.Records[0]];
    }
}
