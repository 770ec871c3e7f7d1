using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>A model of a journal. It holds the records that a replica made durable, in order. A
/// record that was being written at a crash is lost.</summary>
/// <param name="time">The simulated time; null if <paramref name="writing"/> is zero.</param>
/// <param name="writing">
/// How long it takes to write a fetched state. Meanwhile, no states of checkpoints are written.
/// </param>
internal sealed class SimulatedDisk(VirtualTime? time = null, TimeSpan writing = default) : ReplicaDisk, IReplicaJournal
{
    private readonly List<JournalRecord> _records = [];
    private readonly List<JournalRecord> _appended = [];
    private int _underWay; // how many states are being written
    private int _crashes;

    public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

    public override IReplicaJournal Open(out IEnumerable<JournalRecord> records)
    {
        records = _records;
        return this;
    }

    public override bool IsWriting => _underWay > 0;

    public override void Crash()
    {
        _appended.Clear();
        _underWay = 0;
        _crashes++;
    }

    public override void Lose() => _records.Clear();

    public override ReplicaDisk Copy()
    {
        var copy = new SimulatedDisk(time, writing);
        copy._records.AddRange(_records);
        return copy;
    }

    public void Append(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.StateFetched && writing > TimeSpan.Zero)
        {
            Write(record);
            return;
        }

        if (_underWay > 0 && record.Kind == JournalRecordKind.StableState)
            return;
        _appended.Add(record);
        // The replica sees this only after the current flush.
        if (_underWay == 0 && record.Subject is StateSnapshot state)
            OnStateSaved(state.Sequence);
    }

    private void Write(JournalRecord state)
    {
        var crashes = _crashes;
        _underWay++;
        time!.After(writing, () =>
        {
            if (crashes != _crashes)
                return;
            _underWay--;
            _records.Add(state);
            OnStateSaved(state.Sequence);
        });
    }

    public void Flush()
    {
        _records.AddRange(_appended);
        if (_appended.Exists(static record => record.Subject is StateSnapshot))
            DropCovered();
        _appended.Clear();
    }

    /// <summary>
    /// Drops records as a journal drops segments. It keeps the newest state, and everything after it.
    /// </summary>
    private void DropCovered()
    {
        var covered = _records
            .Where(static record => record.Subject is StateSnapshot)
            .Max(static record => record.Sequence);
        _records.RemoveAll(record =>
            record.Kind switch
            {
                JournalRecordKind.StateFetched or JournalRecordKind.StableState or JournalRecordKind.Certificate =>
                    record.Sequence < covered,
                JournalRecordKind.ViewLeft or JournalRecordKind.ViewEntered or JournalRecordKind.ViewsGivenUp => false,
                _ => record.Sequence <= covered,
            }
        );
    }
}
