using static OrleansPbft.Storage.RocksNative;

namespace OrleansPbft.Storage;

/// <summary>Counts the keys that RocksDB's iterators step over on this thread, from its <c>PerfContext</c>.</summary>
internal ref struct SkippedKeyCounter : IDisposable
{
    // The levels and metrics of rocksdb/c.h.
    private const int Disabled = 1;
    private const int CountsOnly = 2;
    private const int OverwrittenKeys = 10;
    private const int Tombstones = 11;
    private const int KeysAfterSnapshot = 12;

    private readonly nint _context = rocksdb_perfcontext_create();
    private long _taken;

    public SkippedKeyCounter()
    {
        rocksdb_set_perf_level(CountsOnly);
        _taken = Total;
    }

    /// <summary>The total number of keys skipped on this thread while any counter was active.</summary>
    public readonly long Total =>
        (long)(
            rocksdb_perfcontext_metric(_context, OverwrittenKeys)
            + rocksdb_perfcontext_metric(_context, Tombstones)
            + rocksdb_perfcontext_metric(_context, KeysAfterSnapshot)
        );

    /// <summary>Returns how many keys were skipped since the last call.</summary>
    public long Take()
    {
        var before = _taken;
        _taken = Total;
        return _taken - before;
    }

    public readonly void Dispose()
    {
        rocksdb_set_perf_level(Disabled);
        rocksdb_perfcontext_destroy(_context);
    }
}
