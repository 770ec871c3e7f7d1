using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft;

/// <summary>A service's whole state: a short header, and entries in the order of their keys.</summary>
/// <remarks>
/// <para>After each batch, or after a costly request, the replica collects the table's changes. Only the entries at
/// that moment matter, so the order of changes, and changes that were undone, do not affect the state's digest.</para>
/// <para>Any member that touches entries may read the disk, and throws if the disk is damaged. Do not catch that
/// exception: the replica discards the operation's result anyway, repairs its state, and executes the operation again.
/// The class is not thread-safe.</para>
/// </remarks>
/// <example>
/// <code>
/// var table = new StateTable();
/// table.Set("greeting"u8, "hello"u8);
/// if (table.Find("greeting"u8) is { } entry)
///     Console.WriteLine(Encoding.UTF8.GetString(entry.Value.AsSpan())); // hello
/// </code>
/// </example>
[Experimental("PBFT901")]
public sealed class StateTable
{
    /// <summary>The most bytes a header takes.</summary>
    public const int MaxHeaderBytes = 1024;

    private PendingChanges _changes = new(); // only what differs from _committed
    private ImmutableArray<byte> _header = [];
    private TableBuffer? _committed;
    private EmptyRanges _empty = EmptyRanges.None; // runs of removals in _changes that scans can skip
    private TableLease? _lease;
    private long _insertions;

    /// <summary>Starts empty.</summary>
    public StateTable() { }

    internal StateTable(TableBuffer committed, TableLease? lease = null)
    {
        _lease = lease;
        Rebase(committed);
    }

    /// <summary>
    /// The part of the state that is not in entries, such as counters. At most <see cref="MaxHeaderBytes"/> bytes.
    /// </summary>
    public ReadOnlySpan<byte> Header => _header.AsSpan();

    /// <summary>How many entries there are.</summary>
    /// <exception cref="OverflowException">
    /// There are more than <see cref="int.MaxValue"/> entries. Use <see cref="LongCount"/>.
    /// </exception>
    public int Count => checked((int)LongCount);

    /// <summary>How many entries there are.</summary>
    public long LongCount { get; private set; }

    /// <summary>
    /// How many bytes count against <see cref="ProtocolOptions.MaxStateMiB"/>: keys, values, and 14 for each entry.
    /// </summary>
    public long Size { get; private set; }

    /// <summary>
    /// All entries, in the byte order of their keys. The sequence does not show changes made after the property was
    /// read. Finish enumerating it within the current operation.
    /// </summary>
    public IEnumerable<StateEntry> Entries => Scan(KeyRange.All).Select(StateEntry.Of);

    /// <summary>A digest of the header and all entries, to compare small tables in tests.</summary>
    internal Digest Root =>
        Digest.Of([(byte)Header.Length, .. Header, .. Row.EncodeAll([.. Fork().Scan(KeyRange.All)])]);

    /// <summary>
    /// The bytes of all rows (encoded entries) that were read, plus <see cref="Work.SeekBytes"/> for each search. The
    /// count is equal at every replica, whether the rows came from a cache or from the disk.
    /// </summary>
    internal long BytesVisited { get; set; }

    /// <summary>How many scans were begun, and how many rows they gave. It is equal at every replica.</summary>
    internal long RowsScanned { get; set; }

    /// <summary>Collects every write to this table and to its later forks; null for none.</summary>
    internal List<Row>? Written { get; set; }

    /// <summary>Records each change of this table, unless it is null. A fork does not inherit the recorder.</summary>
    internal ChangeRecorder? Recorder { get; set; }

    /// <summary>Sets the header; the bytes are copied.</summary>
    /// <exception cref="ArgumentException">The header has more than <see cref="MaxHeaderBytes"/> bytes.</exception>
    public void SetHeader(ReadOnlySpan<byte> header)
    {
        if (header.Length > MaxHeaderBytes)
            throw new ArgumentException(
                $"A header of {header.Length} bytes is too large; {MaxHeaderBytes} is the most.",
                nameof(header)
            );
        if (!header.SequenceEqual(Header))
            _header = [.. header];
    }

    /// <summary>Adds an entry, or replaces the entry with the same key.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="entry"/> is null.</exception>
    public void Set(StateEntry entry)
    {
        ArgumentNullException.ThrowIfNull(entry);
        Apply(new(entry.Key.AsSpan(), entry.Version, entry.Value.AsSpan()));
    }

    /// <summary>Adds or replaces an entry, with the version 0. The key and the value are copied.</summary>
    /// <exception cref="ArgumentException">
    /// The key has more than <see cref="StateEntry.MaxKeyBytes"/> bytes, or key and value together have more than
    /// <see cref="StateEntry.MaxBytes"/>.
    /// </exception>
    public void Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        StateEntry.RequireFit(key, value);
        Apply(new(key, version: 0, value));
    }

    /// <summary>Removes the entry at <paramref name="key"/>.</summary>
    /// <returns>True if the entry existed.</returns>
    public bool Remove(ReadOnlySpan<byte> key) => Get(key) is not null && Apply(Row.Removal(key)) is not null;

    /// <summary>Looks up the entry at <paramref name="key"/>.</summary>
    /// <returns>A copy of the entry, or null if there is none.</returns>
    public StateEntry? Find(ReadOnlySpan<byte> key) => Get(key) is { } entry ? StateEntry.Of(entry) : null;

    /// <summary>Makes a cheap copy of the table, which shares its entries.</summary>
    /// <returns>A table with the same contents. Changes to either table do not show in the other.</returns>
    /// <remarks>
    /// Use the copy within one operation, for example to undo changes. It is not valid once the replica has collected
    /// the original's changes, which may happen after any request.
    /// </remarks>
    public StateTable Fork() =>
        new()
        {
            _committed = _committed,
            _changes = _changes.Fork(),
            _empty = _empty,
            _lease = _lease,
            _header = _header,
            LongCount = LongCount,
            Size = Size,
            Written = Written,
        };

    /// <summary>The entry at a key, without a copy.</summary>
    internal Row? Get(ReadOnlySpan<byte> key) =>
        Visit(
            key.Length > StateEntry.MaxKeyBytes ? null
            : _changes.Find(key) is { } change ? change.Result
            : _committed?.Get(key, _lease)
        );

    /// <summary>Sets or removes a row, and returns what was at its key before.</summary>
    internal Row? Apply(Row change)
    {
        var committed = _committed?.Get(change.KeySpan, _lease);
        var before = _changes.Find(change.KeySpan) is { } earlier ? earlier.Result : committed;
        if (change.IsRemoval ? committed is not null : !change.IsSameAs(committed))
            _changes.Set(change);
        else
            _changes.Remove(change);
        if (before is null && !change.IsRemoval)
        {
            _empty = _empty.SplitAt(change.KeySpan);
            _insertions++;
        }

        Written?.Add(change);
        LongCount += change.Count - (before?.Count ?? 0);
        Size += change.Size - (before?.Size ?? 0);
        Recorder?.Add(before, change);
        return Visit(before);
    }

    /// <summary>Enumerates entries in either order. Later changes of this batch do not show.</summary>
    internal IEnumerable<Row> Scan(KeyRange keys, bool isDescending = false)
    {
        BytesVisited += Work.SeekBytes;
        RowsScanned++;

        // No key is longer than MaxKeyBytes. So a bound that is cut one byte beyond that length still selects the same
        // rows.
        keys = new(Cut(keys.From), keys.To is null ? null : Cut(keys.To));
        return Scan(keys, isDescending, _changes.ToImmutable(), _empty, _insertions);

        static byte[] Cut(byte[] key) =>
            key.Length > StateEntry.MaxKeyBytes ? key[..(StateEntry.MaxKeyBytes + 1)] : key;
    }

    /// <summary>
    /// Makes <paramref name="buffer"/> this table's base if both have the same header and entries. Otherwise returns
    /// false. The base is the buffer on top of which the table keeps its pending changes. The previous base is not read
    /// after a successful move.
    /// </summary>
    internal bool TryMoveTo(TableBuffer buffer)
    {
        if (!Header.SequenceEqual(buffer.Header.AsSpan()) || !ChangesTo(buffer).IsEmpty)
            return false;
        Rebase(buffer);
        return true;
    }

    /// <summary>Applies the pending changes to <paramref name="buffer"/>, which becomes this table's base.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    internal void CommitTo(TableBuffer buffer)
    {
        if (_committed != buffer || !_changes.IsEmpty)
        {
            foreach (var change in ChangesTo(buffer).ToArray())
                buffer.Apply(change);
        }

        buffer.Header = _header;
        Rebase(buffer);
    }

    /// <summary>
    /// Scans the table as it was when the caller captured <paramref name="changes"/>, <paramref name="empty"/> and
    /// <paramref name="insertions"/>.
    /// </summary>
    private IEnumerable<Row> Scan(
        KeyRange keys,
        bool isDescending,
        ImmutableSortedSet<Row> changes,
        EmptyRanges empty,
        long insertions
    )
    {
        var cursor = new ScanCursor(empty, keys, isDescending, Remember);
        foreach (var row in cursor.SkipRemovals(ScanPart))
        {
            BytesVisited += row.Size + StateRange.RowWeight;
            RowsScanned++;
            yield return row;
        }

        IEnumerable<Row> ScanPart(KeyRange part) =>
            Row.Merge(
                part.Select(changes, changes.IndexOf, isDescending),
                _committed?.Scan(part, isDescending, _lease) ?? [],
                isDescending
            );

        void Remember(EmptyRange range)
        {
            // A row that was inserted since the scan began may be in the range.
            if (insertions == _insertions)
                _empty = _empty.Add(range);
        }
    }

    private PendingChanges ChangesTo(TableBuffer buffer)
    {
        if (_committed == buffer)
            return _changes;

        // This table is not based on the buffer, for example because the service has filled a new table. Find the
        // differences by comparing all rows.
        var result = new StateTable(buffer);
        foreach (var row in buffer.Count == 0 ? [] : result.Scan(KeyRange.All))
            result.Apply(Row.Removal(row.KeySpan));
        foreach (var row in LongCount == 0 ? [] : Fork().Scan(KeyRange.All))
            result.Apply(row);
        return result._changes;
    }

    /// <summary>Drops the pending changes, and makes <paramref name="committed"/> the base of this table.</summary>
    internal void Rebase(TableBuffer committed)
    {
        _changes.Clear();
        _empty = EmptyRanges.None;
        _committed = committed;
        _header = committed.Header;
        LongCount = committed.Count;
        Size = committed.Size;
    }

    private Row? Visit(Row? row)
    {
        BytesVisited += Work.SeekBytes + (row?.Size ?? 0);
        return row;
    }
}
