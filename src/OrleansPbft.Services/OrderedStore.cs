using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>Adds versions and transactions to a <see cref="StateTree"/>. Not thread-safe.</summary>
/// <remarks>
/// Every write takes the next revision, which becomes the entry's version. Revisions are never reused, not even after
/// deletions, so a version always names the same value.
/// </remarks>
internal sealed class OrderedStore
{
    private readonly Stack<Change> _undo = [];
    private StateTree _tree = new();
    private long _revisionBefore;
    private bool _inTransaction;

    /// <summary>The revision of the last write; 0 in a new store.</summary>
    public long Revision { get; private set; }

    public long Count => _tree.LongCount;

    /// <inheritdoc cref="StateTree.Size"/>
    public long Size => _tree.Size;

    /// <inheritdoc cref="StateTree.BytesVisited"/>
    public long BytesVisited
    {
        get => _tree.BytesVisited;
        set => _tree.BytesVisited = value;
    }

    /// <summary>All entries with their versions. The header is the revision.</summary>
    public StateTree State
    {
        get
        {
            Span<byte> header = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(header, Revision);
            _tree.SetHeader(header);
            return _tree;
        }
    }

    /// <summary>The keys that the last transaction has written, some perhaps several times.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> ChangedKeys => _undo.Select(static change => change.Entry.Key);

    public PageEntry? Find(ReadOnlySpan<byte> key) => _tree.Get(key);

    /// <inheritdoc cref="StateTree.From"/>
    public IEnumerable<PageEntry> From(ReadOnlySpan<byte> key) => _tree.From(key);

    /// <summary>Writes a copy of the key and the value, and returns the entry.</summary>
    /// <exception cref="ArgumentException">It is larger than a <see cref="StateEntry"/> may be.</exception>
    public PageEntry Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        StateEntry.RequireFit(key, value);
        var entry = new PageEntry(key.ToArray(), Revision + 1, value.ToArray());
        Apply(new(entry));
        return entry;
    }

    /// <summary>Deletes an entry, and returns the version that it had; null if there is none.</summary>
    public long? Delete(ReadOnlySpan<byte> key) => Apply(Change.Removal(key.ToArray()))?.Version;

    public void Begin()
    {
        _undo.Clear();
        _revisionBefore = Revision;
        _inTransaction = true;
    }

    public void Commit() => _inTransaction = false;

    public void Rollback()
    {
        RollbackTo(new(0, _revisionBefore));
        _inTransaction = false;
    }

    public Savepoint Save() => new(_undo.Count, Revision);

    /// <summary>Undoes the changes since a savepoint. The transaction stays open.</summary>
    public void RollbackTo(Savepoint savepoint)
    {
        while (_undo.Count > savepoint.Changes)
            _tree.Make(_undo.Pop());
        Revision = savepoint.Revision;
    }

    /// <summary>Replaces the contents. The store owns <paramref name="state"/> from then on.</summary>
    /// <returns>False if it is not the state of a store. Then nothing changes.</returns>
    public bool Restore(StateTree state)
    {
        ArgumentNullException.ThrowIfNull(state);
        if (state.Header.Length != sizeof(long))
            return false;
        _undo.Clear();
        _inTransaction = false;
        state.BytesVisited = BytesVisited; // an operation that is rolled back has still cost its work
        (_tree, Revision) = (state, BinaryPrimitives.ReadInt64LittleEndian(state.Header));
        return true;
    }

    private PageEntry? Apply(Change change)
    {
        var before = _tree.Make(change);
        if (before is null && change.IsRemoval)
            return null;
        Revision++;
        if (_inTransaction)
            _undo.Push(before is { } entry ? new(entry) : Change.Removal(change.Entry.Key));
        return before;
    }
}

/// <summary>A point in a transaction of an <see cref="OrderedStore"/>.</summary>
/// <param name="Changes">The length of the undo log.</param>
internal readonly record struct Savepoint(int Changes, long Revision);
