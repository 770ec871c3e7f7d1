namespace OrleansPbft.Core.Tests;

/// <summary>
/// An in-memory state storage that counts reads and writes, invalidates readers that are not retained, and lets a test
/// damage rows.
/// </summary>
internal sealed class TestStorage : IStateStorage
{
    private const long Unreadable = long.MinValue; // the version of a row whose checksum is wrong

    private readonly List<Reader> _readers;
    private bool _hasFailed;

    public TestStorage() => _readers = [new(this, MemoryRows.Empty)];

    public IRowReader Current => _readers[^1];

    public long Damage { get; private set; }

    public long RepairedDamage { get; set; }

    /// <summary>How many rows of tables were looked for or scanned.</summary>
    public int Reads { get; set; }

    /// <summary>How many scans of tables were begun.</summary>
    public int Scans { get; set; }

    /// <summary>Is called during each read of a row, which it can delay.</summary>
    public Action? OnRead { get; set; }

    public List<WriteBatch> Written { get; } = [];

    public void ReportDamage() => Damage++;

    public void Write(params IReadOnlyList<WriteBatch> batches)
    {
        Written.AddRange(batches);
        _readers.Add(new(this, _readers[^1].Rows.With(batches)));
    }

    public void WriteOut() { }

    public void Retain(IEnumerable<IRowReader> readers)
    {
        var needed = readers.Select(RowOverlay.BottomOf).Append(Current).ToHashSet();
        _readers.RemoveAll(reader => reader.HasEnded = !needed.Contains(reader));
    }

    /// <summary>
    /// Changes or removes a row in all retained states. Reads still succeed, as if the damage had preceded the
    /// checksum.
    /// </summary>
    public void Corrupt(byte space, Row row) =>
        _readers.ForEach(reader => reader.Rows = reader.Rows.With([new(space, [row])]));

    /// <summary>Makes reads of a row fail in all states, until it is written again.</summary>
    public void MakeUnreadable(byte space, ReadOnlySpan<byte> key)
    {
        Corrupt(space, new(key, Unreadable, []));
        _hasFailed = false;
    }

    private sealed class Reader(TestStorage storage, MemoryRows rows) : IRowReader
    {
        public MemoryRows Rows { get; set; } = rows;

        public bool HasEnded { get; set; }

        private MemoryRows Kept => HasEnded ? throw new DamagedStateException("It is no longer kept.") : Rows;

        public Row? Get(byte space, ReadOnlySpan<byte> key) => Check(space, Kept.Get(space, key));

        public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false)
        {
            storage.Scans += space < StateHeader.MaxTables ? 1 : 0;
            return Kept.Scan(space, keys, isDescending).Select(row => Check(space, row)!.Value);
        }

        private Row? Check(byte space, Row? row)
        {
            storage.OnRead?.Invoke();
            storage.Reads += space < StateHeader.MaxTables ? 1 : 0;
            if (row?.Version != Unreadable)
                return row;
            (storage.Damage, storage._hasFailed) = (storage.Damage + (storage._hasFailed ? 0 : 1), true);
            throw new DamagedStateException();
        }
    }
}
