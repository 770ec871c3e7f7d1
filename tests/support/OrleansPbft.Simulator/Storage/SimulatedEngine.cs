using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Storage;

/// <summary>A model of RocksDB on a simulated disk: rows in memory, and one file that each flush replaces.</summary>
/// <remarks>
/// A flush writes to the simulated disk, so it can crash, fail or run out of space. As in RocksDB, a full write buffer
/// is flushed automatically, and reading a row with a wrong checksum fails.
/// </remarks>
internal sealed class SimulatedEngine(IJournalStorage directory, bool isReadOnly = false) : IStorageEngine
{
    public const string FileName = "state.rows";

    private const int BufferBytes = 32 << 10;
    private const int HeadBytes = sizeof(byte) + sizeof(uint);

    private readonly Lock _gate = new();
    private MemoryRows? _rows;
    private MemoryRows _bad = MemoryRows.Empty; // the damaged rows, whose reads fail
    private ImmutableSortedSet<byte> _spaces = [];
    private bool _isDamaged;
    private int _salvages;
    private long _unflushedBytes;

    public long Damage { get; private set; }

    /// <summary>How many of its snapshots are not disposed of.</summary>
    public int Snapshots { get; private set; }

    /// <summary>How many bytes of rows were written.</summary>
    public long WrittenBytes { get; private set; }

    private MemoryRows Rows => _rows ??= Load();

    public IEngineSnapshot TakeSnapshot()
    {
        lock (_gate)
        {
            Snapshots++;
            return new Snapshot(this, Rows, _salvages);
        }
    }

    public void Write(IReadOnlyList<WriteBatch> batches)
    {
        SalvageIfDamaged();
        lock (_gate)
        {
            var bytes = batches.Sum(static batch => batch.Rows.Sum(static row => (long)row.Encoded.Length));
            (_rows, _spaces) = (Rows.With(batches), _spaces.Union(batches.Select(static batch => batch.Space)));
            (_unflushedBytes, WrittenBytes) = (_unflushedBytes + bytes + 1, WrittenBytes + bytes);
            if (_unflushedBytes < BufferBytes)
                return;
        }

        Flush();
    }

    public void Flush()
    {
        SalvageIfDamaged();
        lock (directory)
        {
            var flushed = Interlocked.Read(ref _unflushedBytes);
            if (flushed > 0)
                CopyTo(directory);
            lock (_gate)
                _unflushedBytes -= flushed;
        }
    }

    /// <summary>Damages some rows, durably. Returns how many.</summary>
    public int Spoil(Func<byte, Row, bool> isChosen)
    {
        WriteBatch[] chosen;
        lock (_gate)
        {
            var rows = Rows;
            chosen =
            [
                .. _spaces.Select(space => new WriteBatch(
                    space,
                    [.. rows.Scan(space, KeyRange.All).Where(row => isChosen(space, row))]
                )),
            ];
            _bad = _bad.With(chosen);
        }

        CopyTo(directory);
        return chosen.Sum(static batch => batch.Rows.Length);
    }

    public void CopyTo(IJournalStorage other)
    {
        var (bytes, unfinished) = (Encode(), FileName + ".new");
        try
        {
            using var file = other.Create(unfinished);
            file.Write(0, bytes.WrittenSpan);
            file.Flush();
        }
        catch (StorageFullException)
        {
            other.Delete(unfinished);
            throw;
        }

        other.Rename(unfinished, FileName);
        other.FlushDirectory();
    }

    public void Dispose() { }

    private static uint ChecksumOf(byte space, Row row) => Crc32C.Of(row.Encoded) + space;

    private void SalvageIfDamaged()
    {
        lock (_gate)
        {
            var rows = Rows;
            if (!_isDamaged)
                return;
            _rows = WithSalvageMark(
                rows.With(
                    _spaces.Select(space => new WriteBatch(
                        space,
                        [.. _bad.Scan(space, KeyRange.All).Select(static row => Row.Removal(row.KeySpan))]
                    ))
                ),
                rows
            );
        }
    }

    /// <summary>
    /// Adds the marker row which records that damaged rows were dropped. Its value must differ from all earlier
    /// markers, even if the previous marker was lost.
    /// </summary>
    private MemoryRows WithSalvageMark(MemoryRows sound, MemoryRows before)
    {
        var version = before.Scan(StateStore.MarkSpace, KeyRange.All).Sum(static row => (long)Crc32C.Of(row.Encoded));
        (_bad, _isDamaged, _spaces) = (MemoryRows.Empty, false, _spaces.Add(StateStore.MarkSpace));
        (_salvages, Damage, _unflushedBytes) = (_salvages + 1, Damage + 1, _unflushedBytes + BufferBytes);
        return sound.With([StateStore.Mark(StateStore.SalvageKey, 1 + version)]);
    }

    private ArrayBufferWriter<byte> Encode()
    {
        var bytes = new ArrayBufferWriter<byte>();
        lock (_gate)
        {
            var rows = Rows;
            foreach (var space in _spaces)
            {
                foreach (var row in rows.Scan(space, KeyRange.All))
                {
                    var (head, checksum) = (new byte[HeadBytes], ChecksumOf(space, row));
                    head[0] = space;
                    BinaryPrimitives.WriteUInt32LittleEndian(
                        head.AsSpan(1),
                        _bad.Get(space, row.KeySpan) is null ? checksum : ~checksum
                    );
                    bytes.Write(head);
                    bytes.Write(row.Encoded);
                }
            }
        }

        return bytes;
    }

    private MemoryRows Load()
    {
        if (!directory.List().Contains(FileName))
            return MemoryRows.Empty;
        using var file = directory.Open(FileName);
        var content = new byte[file.Length];
        ReadOnlySpan<byte> bytes = content.AsSpan(0, file.Read(0, content));
        List<(byte Space, Row Row)> rows = [];
        var isWhole = true;
        while (isWhole && !bytes.IsEmpty)
        {
            var head = bytes[..Math.Min(HeadBytes, bytes.Length)];
            bytes = bytes[head.Length..];
            isWhole = Row.TryRead(ref bytes, out var row);
            var difference = isWhole
                ? ChecksumOf(head[0], row) ^ BinaryPrimitives.ReadUInt32LittleEndian(head[1..])
                : 1;
            if (isWhole = difference is 0 or uint.MaxValue)
                rows.Add((head[0], row));
            if (difference == uint.MaxValue)
                _bad = _bad.With([new(head[0], [row])]);
        }

        _spaces = [.. rows.Select(static entry => entry.Space)];
        var loaded = MemoryRows.Empty.With(
            rows.GroupBy(
                static entry => entry.Space,
                static (space, all) => new WriteBatch(space, [.. all.Select(static entry => entry.Row)])
            )
        );
        return isWhole || isReadOnly ? loaded : WithSalvageMark(loaded, loaded);
    }

    private DamagedStateException Fail()
    {
        lock (_gate)
        {
            (Damage, _isDamaged) = (_isDamaged ? Damage : Damage + 1, true);
            return new("A row has a wrong checksum.");
        }
    }

    private sealed class Snapshot(SimulatedEngine engine, MemoryRows rows, int salvages) : IEngineSnapshot
    {
        private bool _isDisposed;

        private MemoryRows Kept =>
            _isDisposed || salvages != engine._salvages
                ? throw new DamagedStateException("The snapshot has ended.")
                : rows;

        public Row? Get(byte space, ReadOnlySpan<byte> key) =>
            Kept.Get(space, key) is { } row ? Checked(space, row) : null;

        public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false) =>
            Kept.Scan(space, keys, isDescending).Select(row => Checked(space, row));

        public void Dispose()
        {
            engine.Snapshots -= _isDisposed ? 0 : 1;
            _isDisposed = true;
        }

        private Row Checked(byte space, Row row) =>
            engine._bad.Get(space, row.KeySpan) is null ? row : throw engine.Fail();
    }
}
