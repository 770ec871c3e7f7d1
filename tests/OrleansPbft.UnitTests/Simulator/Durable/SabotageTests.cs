using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>
/// A crash test that cannot fail proves nothing. Journals that break one of their rules must fail at the same crash
/// points that a correct one passes.
/// </summary>
public sealed class SabotageTests(ITestOutputHelper output)
{
    private static readonly string[] Promises =
    [
        "Proof",
        "Double vote",
        "View change votes",
        "Agreement",
        "Accusation",
        "Storage",
    ];

    /// <summary>A record that was reported as durable before its flush is missing after the crash.</summary>
    [Fact]
    public void An_unflushed_segment_is_detected() =>
        // The head of the segment is still flushed.
        RequireFound(
            new() { Medium = static medium => new SkippingStorage(medium, "segment", flushesKept: 1) },
            CrashOutcome.Lost
        );

    /// <summary>The journal itself skips every second flush, but reports success.</summary>
    [Fact]
    public void A_journal_that_reports_records_as_durable_before_the_flush_is_detected() =>
        RequireFound(new() { Journal = static journal => new FlushSkippingJournal(journal) }, CrashOutcome.Killed);

    /// <summary>A crash loses the directory entry of a new segment, and with it all later records.</summary>
    [Fact]
    public void An_unflushed_directory_is_detected() =>
        RequireFound(
            new() { Medium = static medium => new SkippingStorage(medium, skipsNames: true) },
            CrashOutcome.Lost
        );

    [Fact]
    public void A_recovery_that_forgets_the_last_record_is_detected() =>
        RequireFound(new() { Recovery = static records => records.SkipLast(1) }, CrashOutcome.Killed);

    /// <summary>The next VIEW-CHANGE then omits prepared batches, which may have committed elsewhere.</summary>
    [Fact]
    public void A_recovery_that_forgets_prepared_batches_is_detected() =>
        RequireFound(
            new()
            {
                Recovery = static records => records.Where(static record => record.Kind != JournalRecordKind.Prepared),
            },
            CrashOutcome.Killed
        );

    /// <summary>
    /// A record names a state whose rows are not durable. The earlier segments are deleted, so nothing leads to its state.
    /// </summary>
    [Fact]
    public void A_snapshot_that_is_named_before_it_is_flushed_is_detected() =>
        RequireFound(
            new() { Medium = static medium => new SkippingStorage(medium, SimulatedEngine.FileName) },
            CrashOutcome.Lost,
            "Storage"
        );

    private void RequireFound(DiskConditions sabotaged, CrashOutcome outcome, params string[] properties)
    {
        if (properties.Length == 0)
            properties = Promises;
        var found = new SortedDictionary<string, int>(StringComparer.Ordinal);
        var runs = 0;
        for (var operation = 20L; operation < 200 && found.Values.Sum() < 3; operation++)
        {
            runs++;
            try
            {
                SimulationRun.Execute(
                    CrashScenario.WithCrash(
                        (int)(operation % 4),
                        ReplicaSet.FirstN(4),
                        operation,
                        isAfter: true,
                        outcome,
                        sabotaged
                    )
                );
            }
            catch (SimulationFailedException failure)
            {
                found[failure.Property] = found.GetValueOrDefault(failure.Property) + 1;
            }
        }

        output.WriteLine($"{runs} runs: {string.Join(", ", found)}");
        Assert.Contains(found.Keys, properties.Contains);
    }

    /// <summary>A medium that skips some of the requested operations.</summary>
    private sealed class SkippingStorage(
        IJournalStorage medium,
        string? kind = null,
        int flushesKept = 0,
        bool skipsNames = false
    ) : IJournalStorage
    {
        public string Name => medium.Name;

        public IReadOnlyList<string> List() => medium.List();

        public IJournalFile Create(string name) => Of(name, medium.Create(name));

        public IJournalFile Open(string name) => Of(name, medium.Open(name));

        public void Rename(string from, string to) => medium.Rename(from, to);

        public void Delete(string name) => medium.Delete(name);

        public void FlushDirectory()
        {
            if (!skipsNames)
                medium.FlushDirectory();
        }

        public IJournalStorage Subdirectory(string name) => medium.Subdirectory(name);

        public IStorageEngine CreateEngine(bool isReadOnly = false) => new SimulatedEngine(this);

        public IDisposable? TryLock(string name) => medium.TryLock(name);

        private IJournalFile Of(string name, IJournalFile file) =>
            kind is not null && name.Contains(kind, StringComparison.Ordinal)
                ? new SkippingFile(file, flushesKept)
                : file;
    }

    private sealed class SkippingFile(IJournalFile file, int flushesKept) : IJournalFile
    {
        private int _flushes;

        public long Length => file.Length;

        public int Read(long offset, Span<byte> buffer) => file.Read(offset, buffer);

        public void Write(long offset, ReadOnlySpan<byte> bytes) => file.Write(offset, bytes);

        public void Flush()
        {
            if (_flushes++ < flushesKept)
                file.Flush();
        }

        public void Dispose() => file.Dispose();
    }

    /// <summary>Flushes only every second time, but always reports success.</summary>
    private sealed class FlushSkippingJournal(IReplicaJournal journal) : IReplicaJournal
    {
        private int _asked;

        public Action<SequenceNumber> OnStateSaved
        {
            get => journal.OnStateSaved;
            set => journal.OnStateSaved = value;
        }

        public void Append(in JournalRecord record) => journal.Append(record);

        public void Flush()
        {
            if (++_asked % 2 == 0)
                journal.Flush();
        }
    }
}
