using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using OrleansPbft.Core;
using static OrleansPbft.Storage.RocksNative;

namespace OrleansPbft.Storage;

/// <summary>One open RocksDB. Key: space (u8) ‖ the row's key. Value: its version (i64) ‖ its value.</summary>
/// <remarks>Thread-safe, until it is disposed of. Its members throw what <see cref="ExceptionOf"/> describes.</remarks>
internal sealed class RocksDatabase : IDisposable
{
    /// <summary>The write buffers and the block cache together.</summary>
    public const long MemoryBytes = (2 * WriteBufferBytes) + BlockCacheBytes;

    private const long WriteBufferBytes = 16 << 20;
    private const long BlockCacheBytes = 64 << 20;

    // The journal has the engine flush every few MiB, so level 0 collects several small files before it is compacted.
    // Indexes and filters are partitioned, and take turns in the block cache. Kept whole, they would grow with what clients
    // store: long keys make the index a quarter of the data. None is pinned, because a file keeps its pins when it is
    // moved out of level 0.
    private static readonly string Settings = $$"""
        max_open_files=256; max_file_opening_threads=1; info_log_level=WARN_LEVEL;
        keep_log_file_num=2; max_log_file_size=1048576; stats_dump_period_sec=0; stats_persist_period_sec=0;
        manifest_preallocation_size=65536; bytes_per_sync=1048576; compression=kNoCompression;
        write_buffer_size={{WriteBufferBytes}}; max_write_buffer_number=2; target_file_size_base=67108864;
        max_bytes_for_level_base=268435456; level0_file_num_compaction_trigger=8;
        level0_slowdown_writes_trigger=40; level0_stop_writes_trigger=60;
        memtable_whole_key_filtering=true; memtable_prefix_bloom_size_ratio=0.02;
        memtable_max_range_deletions=256;
        block_based_table_factory={filter_policy=bloomfilter:10:false; block_cache={capacity={{BlockCacheBytes}}; num_shard_bits=0};
        index_type=kTwoLevelIndexSearch; partition_filters=true; metadata_block_size=32768}
        """;

    /// <summary>The space of one row without a key. It is there while a compaction is due, so that a restart knows.</summary>
    private const byte DueSpace = byte.MaxValue;

    /// <summary>All files are compacted if the index of tombstones loses track of so many at once.</summary>
    private const int MaxEvictedTombstones = 2_000_000;

    private static readonly nint Flushing = rocksdb_flushoptions_create();
    private static readonly nint Writing = WithoutLog();
    private static readonly nint Compacting = WithLastLevel();

    private readonly nint _db;
    private readonly Lock _writing = new(); // keeps the next field in step with the rows; taken before the gate
    private TombstoneIndex _tombstones = new();
    private readonly Lock _gate = new(); // guards the next five fields
    private readonly List<RocksSnapshot> _snapshots = [];
    private RocksSnapshot[]? _compactsAfter; // those that still have the deleted rows; null if nothing is due
    private Thread? _compacting;
    private bool _needsCompaction;
    private bool _isClosing;

    public RocksDatabase(string path, bool isReadOnly)
    {
        // Read-only, it opens although files are missing. A new database would delete the files of one that has lost its list of them.
        var settings =
            isReadOnly ? $"{Settings}; paranoid_checks=false"
            : Directory.EnumerateFiles(path, "*.sst").Any() ? Settings
            : $"{Settings}; create_if_missing=true";
        var (defaults, options) = (rocksdb_options_create(), rocksdb_options_create());
        try
        {
            nint error = 0;
            rocksdb_get_options_from_string(defaults, settings, options, ref error);
            ThrowIf(error);
            // Deletions free room only when they meet their rows, so files that have many are compacted early.
            rocksdb_options_add_compact_on_deletion_collector_factory(options, 65_536, 49_152);
            _db = isReadOnly
                ? rocksdb_open_for_read_only(options, path, 0, ref error)
                : rocksdb_open(options, path, ref error);
            ThrowIf(error);
        }
        finally
        {
            rocksdb_options_destroy(options);
            rocksdb_options_destroy(defaults);
        }

        _compactsAfter = !isReadOnly && IsCompactionDue() ? [] : null;
        CompactIfDue();
    }

    /// <summary>The stored keys at which some rows begin, and beyond them.</summary>
    public static (byte[] From, byte[] To) BoundsOf(byte space, KeyRange keys) =>
        ([space, .. keys.From], keys.To is null ? [(byte)(space + 1)] : [space, .. keys.To]);

    /// <summary>Frees a status, of which the C API has only the text.</summary>
    /// <returns>
    /// An <see cref="InvalidDataException"/> if files are corrupt or missing, a <see cref="StorageFullException"/> if
    /// there is no room, and an <see cref="IOException"/> for anything else.
    /// </returns>
    public static Exception ExceptionOf(nint error)
    {
        var text = Marshal.PtrToStringUTF8(error)!;
        rocksdb_free(error);
        var message = $"RocksDB says: {text.TrimEnd('.')}.";
        string[] ofDamage =
        [
            "Corruption",
            "No such file",
            "does not exist",
            "Input/output error",
            "Bad message",
            "Structure needs cleaning",
        ];
        return ofDamage.Any(text.Contains) ? new InvalidDataException(message)
            : text.Contains("No space left on device", StringComparison.Ordinal) ? new StorageFullException(message)
            : new IOException(message);
    }

    /// <inheritdoc cref="RocksSnapshot(nint, TombstoneIndex, Action{Exception}, Action)"/>
    public RocksSnapshot TakeSnapshot(Action<Exception> onFailed)
    {
        lock (_writing)
            lock (_gate)
            {
                _snapshots.RemoveAll(static snapshot => snapshot.IsDisposed);
                _snapshots.Add(new(_db, _tombstones, onFailed, CompactIfDue));
                return _snapshots[^1];
            }
    }

    /// <inheritdoc cref="IStorageEngine.Write"/>
    public void Write(IReadOnlyList<WriteBatch> batches)
    {
        lock (_writing)
        {
            List<(byte Space, byte[] Key)> toProbe = [];
            var tombstones = _tombstones.After(batches, toProbe);
            Write(batches, _tombstones.Evicted > MaxEvictedTombstones || batches.Any(static batch => batch.Compacts));
            _tombstones = tombstones;
            if (toProbe.Count > 0) // a probe needs a snapshot, whose release can make RocksDB rewrite files
                Probe(toProbe);
        }
    }

    /// <summary>Looks for the rows on both sides of some keys, so that no client's scan is the first to cross there.</summary>
    private void Probe(List<(byte Space, byte[] Key)> keys)
    {
        using var rows = new RocksSnapshot(_db, _tombstones, static _ => { }, static () => { });
        try
        {
            foreach (var (space, key) in keys)
            {
                if (_tombstones[space].FindFirst(new(key, KeyRange.After(key)), isDescending: false) is not null)
                    continue;
                _ = rows.Scan(space, KeyRange.All.AtLeast(key)).Any();
                _ = rows.Scan(space, KeyRange.All.Below(KeyRange.After(key)), isDescending: true).Any();
            }
        }
        catch (DamagedStateException)
        {
            // The write has succeeded. The damage is reported when the replica or its scrubber reads those rows.
        }
    }

    private void Write(IReadOnlyList<WriteBatch> batches, bool compacts)
    {
        var (native, buffer) = (rocksdb_writebatch_create(), new ArrayBufferWriter<byte>());
        foreach (var (space, rows, cleared) in batches)
        {
            if (cleared is { } keys && BoundsOf(space, keys) is var (from, to))
                rocksdb_writebatch_delete_range(native, from, (nuint)from.Length, to, (nuint)to.Length);
            foreach (var row in rows)
                Add(native, space, row, buffer.GetSpan(row.Encoded.Length));
        }

        if (compacts)
            rocksdb_writebatch_put(native, [DueSpace], 1, [0], 1);
        nint error = 0;
        rocksdb_write(_db, Writing, native, ref error);
        rocksdb_writebatch_destroy(native);
        ThrowIf(error);
        if (!compacts)
            return;
        lock (_gate)
            _compactsAfter = [.. _snapshots];
        CompactIfDue();
    }

    public void Flush()
    {
        nint error = 0;
        rocksdb_flush(_db, Flushing, ref error);
        ThrowIf(error);
    }

    /// <summary>Makes a copy in a directory that does not exist yet. It shares the files, by hard links.</summary>
    public void CopyTo(string path)
    {
        nint error = 0;
        var checkpoint = rocksdb_checkpoint_object_create(_db, ref error);
        ThrowIf(error);
        rocksdb_checkpoint_create(checkpoint, path, 0, ref error);
        rocksdb_checkpoint_object_destroy(checkpoint);
        ThrowIf(error);
    }

    /// <summary>Ends all snapshots, and closes the files.</summary>
    public void Dispose()
    {
        Thread? compacting;
        lock (_gate)
        {
            (compacting, _needsCompaction, _compactsAfter, _isClosing) = (_compacting, false, null, true);
            _snapshots.ForEach(static snapshot => snapshot.Dispose());
        }

        if (compacting is not null)
            rocksdb_disable_manual_compaction(_db);
        compacting?.Join();
        rocksdb_close(_db);
    }

    private static void Add(nint batch, byte space, Row row, Span<byte> buffer)
    {
        var key = buffer[..(1 + row.KeySpan.Length)];
        key[0] = space;
        row.KeySpan.CopyTo(key[1..]);
        if (row.IsRemoval)
        {
            rocksdb_writebatch_delete(batch, key, (nuint)key.Length);
            return;
        }

        var value = buffer.Slice(key.Length, sizeof(long) + row.Value.Length);
        BinaryPrimitives.WriteInt64LittleEndian(value, row.Version);
        row.Value.Span.CopyTo(value[sizeof(long)..]);
        rocksdb_writebatch_put(batch, key, (nuint)key.Length, value, (nuint)value.Length);
    }

    /// <summary>The journal is the log: what a crash takes from here is executed again.</summary>
    private static nint WithoutLog()
    {
        var options = rocksdb_writeoptions_create();
        rocksdb_writeoptions_disable_WAL(options, 1);
        return options;
    }

    /// <summary>By default it skips files of the last level, which keep the rows that a snapshot had when they were made.</summary>
    private static nint WithLastLevel()
    {
        const byte ForceOptimized = 3;
        var options = rocksdb_compactoptions_create();
        rocksdb_compactoptions_set_bottommost_level_compaction(options, ForceOptimized);
        return options;
    }

    private static void ThrowIf(nint error)
    {
        if (error != 0)
            throw ExceptionOf(error);
    }

    private bool IsCompactionDue()
    {
        using var rows = new RocksSnapshot(_db, _tombstones, static _ => { }, static () => { });
        try
        {
            return rows.Get(DueSpace, []) is not null;
        }
        catch (DamagedStateException)
        {
            return true; // the compaction meets the same block, and the next write reports it
        }
    }

    /// <summary>Rewrites all files once no snapshot has the deleted rows. RocksDB would wait for another write.</summary>
    private void CompactIfDue()
    {
        lock (_gate)
        {
            if (_compactsAfter?.All(static snapshot => snapshot.IsDisposed) != true)
                return;
            (_compactsAfter, _needsCompaction) = (null, true);
            if (_compacting is null)
                (_compacting = new(Compact) { IsBackground = true, Name = "pbft compaction" }).UnsafeStart();
        }

        void Compact()
        {
            while (TakeRequest())
            {
                rocksdb_compact_range_opt(_db, Compacting, 0, 0, 0, 0);
                try
                {
                    if (IsDone())
                        Write([new(DueSpace, [Row.Removal([])])]);
                }
                catch (Exception failure) when (failure is IOException or InvalidDataException)
                {
                    // The compaction has failed, and the replica's next write gets the same error.
                }
            }
        }

        bool IsDone()
        {
            lock (_gate)
                return !_isClosing && !_needsCompaction && _compactsAfter is null;
        }

        bool TakeRequest()
        {
            lock (_gate)
            {
                (var isNeeded, _needsCompaction) = (_needsCompaction, false);
                _compacting = isNeeded ? _compacting : null;
                return isNeeded;
            }
        }
    }
}
