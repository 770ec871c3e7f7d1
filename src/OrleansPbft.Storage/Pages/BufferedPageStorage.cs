using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The pages of a durable replica: its engine, behind a buffer. Thread-safe.</summary>
/// <remarks>So the core never waits for a write, and a full disk loses nothing: the pages stay in the buffer.</remarks>
internal sealed class BufferedPageStorage(IStorageEngine engine) : IPageStorage, IDisposable
{
    private const long MaxBufferedBytes = 16 << 20;

    private readonly Lock _writing = new(); // taken before the gate
    private readonly Lock _gate = new(); // guards the fields below
    private Dictionary<PageId, byte[]?> _collecting = []; // null deletes a page
    private Dictionary<PageId, byte[]?> _underWay = [];
    private long _bytesAdded;
    private long _bytesWritten;

    /// <summary>
    /// True while a journal empties the buffer with its flushes. Otherwise, as in a replay or an import, whoever fills
    /// the buffer also empties it, and gets the exceptions of <see cref="WriteOut"/>.
    /// </summary>
    public bool HasWriter { get; set; }

    /// <inheritdoc/>
    public bool IsBacklogged => BytesAdded - Volatile.Read(ref _bytesWritten) > MaxBufferedBytes;

    /// <inheritdoc/>
    public long Damage => engine.Damage;

    /// <summary>True if the engine has everything.</summary>
    public bool IsEmpty => BytesAdded == Volatile.Read(ref _bytesWritten);

    /// <summary>How many bytes of ids and pages were ever put into the buffer.</summary>
    public long BytesAdded => Volatile.Read(ref _bytesAdded);

    /// <inheritdoc/>
    public byte[]? Read(PageId id)
    {
        lock (_gate)
        {
            if (_collecting.TryGetValue(id, out var page) || _underWay.TryGetValue(id, out page))
                return page;
        }

        return engine.Read(id);
    }

    /// <inheritdoc/>
    public IReadOnlyList<PageId> List(PageId after, int limit) => engine.List(after, limit);

    /// <inheritdoc/>
    public void Write(PageId id, byte[] page) => Add(id, page);

    /// <inheritdoc/>
    public void Delete(PageId id) => Add(id, null);

    /// <summary>Hands the buffer to the engine. That does not make it durable.</summary>
    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void WriteOut()
    {
        lock (_writing)
        {
            long added;
            if (_underWay.Count > 0) // they have found no room before
                engine.Write(_underWay);
            lock (_gate)
            {
                _underWay.Clear();
                (_underWay, _collecting, added) = (_collecting, _underWay, _bytesAdded);
            }

            if (_underWay.Count > 0)
                engine.Write(_underWay);
            lock (_gate)
            {
                _underWay.Clear();
                _bytesWritten = added;
            }
        }
    }

    /// <summary>Makes all pages durable.</summary>
    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void Flush()
    {
        WriteOut();
        engine.Flush();
    }

    /// <inheritdoc cref="IStorageEngine.CopyTo"/>
    public void CopyTo(IJournalStorage other)
    {
        Flush();
        engine.CopyTo(other);
    }

    public void Dispose() => engine.Dispose();

    private void Add(PageId id, byte[]? page)
    {
        lock (_gate)
        {
            _collecting[id] = page;
            _bytesAdded += PageId.EncodedBytes + (page?.Length ?? 0);
        }

        if (!HasWriter && IsBacklogged)
            WriteOut();
    }
}
