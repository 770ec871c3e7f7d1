using System.Buffers;
using static OrleansPbft.Storage.RocksNative;

namespace OrleansPbft.Storage;

/// <summary>
/// An open RocksDB database. It stores rows in key spaces, such as one for each table of the state. A stored key is the
/// key space (u8) ‖ the row's key. A stored value is the row's version (i64) ‖ the row's value.
/// </summary>
/// <remarks>Thread-safe until disposal. <see cref="ExceptionOf"/> lists the exceptions that the methods throw.</remarks>
internal sealed class RocksDatabase : IDisposable
{
    /// <summary>The write buffers and the block cache together.</summary>
    public const long MemoryBytes = (2 * WriteBufferBytes) + BlockCacheBytes;

    private const long WriteBufferBytes = 16 << 20;
    private const long BlockCacheBytes = 32 << 20;

    // The replica flushes the database after every few MiB of its journal, so level 0 may collect several small files
    // before a compaction. Indexes and filters are partitioned, and can be evicted from the block cache. Unpartitioned,
    // their memory would grow with the clients' data: long keys make the index a quarter of the data. No partition is
    // pinned, because in RocksDB 11.12 a file keeps its pinned blocks when it moves out of level 0. Without a limit on
    // open files, a read-only RocksDB 11.12 returns rows that a range has deleted. Pinned indexes and filters would
    // save a quarter of a look-up's time. The block cache is smaller than the row cache, because a block also has rows
    // that nobody needs. Neither LZ4 nor blob files change the rate of calls measurably.
    private static readonly string Settings = $$"""
        max_open_files=256; max_file_opening_threads=1; info_log_level=WARN_LEVEL;
        keep_log_file_num=2; max_log_file_size=1048576; stats_dump_period_sec=0; stats_persist_period_sec=0;
        manifest_preallocation_size=65536; bytes_per_sync=1048576; compression=kNoCompression;
        write_buffer_size={{WriteBufferBytes}}; max_write_buffer_number=2; target_file_size_base=67108864;
        max_bytes_for_level_base=268435456; level0_file_num_compaction_trigger=8;
        level0_slowdown_writes_trigger=40; level0_stop_writes_trigger=60;
        memtable_whole_key_filtering=true; memtable_prefix_bloom_size_ratio=0.02;
        memtable_max_range_deletions=256;
        block_based_table_factory={filter_policy=bloomfilter:10:false; block_cache={capacity={{BlockCacheBytes}}; num_shard_bits=3};
        index_type=kTwoLevelIndexSearch; partition_filters=true; metadata_block_size=32768}
        """;

    /// <summary>
    /// The key space of a single marker row with an empty key. The row exists while a full compaction is pending, so
    /// that the compaction resumes after a restart.
    /// </summary>
    private const byte DueSpace = byte.MaxValue;

    /// <summary>
    /// The <see cref="TombstoneIndex"/> lets scans skip runs of tombstones, but has a limited size. If it evicts runs
    /// with more than this many tombstones between two writes, a full compaction starts, which removes the tombstones.
    /// </summary>
    private const int MaxEvictedTombstones = 2_000_000;

    private static readonly nint Flushing = rocksdb_flushoptions_create();
    private static readonly nint Writing = WithoutLog();
    private static readonly nint Compacting = WithLastLevel();

    private static readonly Lazy<Task> StartOfThreads = new(static () => LowPriority.Run(StartThreads));

    private readonly nint _db;
    private readonly Lock _writing = new(); // keeps _tombstones consistent with the rows; taken before _gate
    private TombstoneIndex _tombstones = new();
    private readonly Lock _gate = new(); // guards the next five fields
    private readonly List<RocksSnapshot> _snapshots = [];
    private RocksSnapshot[]? _compactsAfter; // the snapshots that a pending compaction waits for, or null
    private Thread? _compacting;
    private bool _needsCompaction;
    private bool _isClosing;

    public RocksDatabase(string path, bool isReadOnly)
    {
        StartOfThreads.Value.GetAwaiter().GetResult(); // takes microseconds, and must precede the first opening

        // A read-only database opens even if files are missing. create_if_missing is set only if there are no SST
        // files, because RocksDB would otherwise replace a database that has lost its manifest, and delete its files.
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
            // A deletion frees space only when a compaction merges the tombstone with the row, so files with many
            // tombstones are compacted early.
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

    /// <summary>Converts a range in a key space to RocksDB keys: an inclusive lower bound and an exclusive upper bound.</summary>
    public static (byte[] From, byte[] To) BoundsOf(byte space, KeyRange keys) =>
        ([space, .. keys.From], keys.To is null ? [(byte)(space + 1)] : [space, .. keys.To]);

    /// <summary>
    /// Converts a native error to an exception, and frees the error. The C API gives only a message, so errors are
    /// classified by their text.
    /// </summary>
    /// <returns>
    /// An <see cref="InvalidDataException"/> if files are corrupt or missing, a <see cref="StorageFullException"/> if
    /// there is no disk space, and an <see cref="IOException"/> for anything else.
    /// </returns>
    public static Exception ExceptionOf(nint error)
    {
        // The text of a system error is in the ANSI code page on Windows, and in UTF-8 elsewhere.
        var text = Marshal.PtrToStringAnsi(error)!;
        rocksdb_free(error);
        return Classify(text);
    }

    /// <summary>Converts the text of a native error, as <see cref="ExceptionOf"/> describes.</summary>
    public static Exception Classify(string text)
    {
        var message = $"RocksDB says: {text.TrimEnd().TrimEnd('.')}.";
        // The quoted texts are RocksDB's own, and equal on all systems. An exceeded quota does not count as a full
        // disk here, because RocksDB resumes its writes only after the error that it calls "No space".
        string[] ofDamage = ["Corruption", "No such file", "does not exist"];
        return ofDamage.Any(text.Contains) || DiskErrors.MentionsDamage(text) ? new InvalidDataException(message)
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

    /// <summary>
    /// Scans from each key to the nearest live row in both directions. That adds long runs of tombstones to the index,
    /// so that a client's scan does not have to step over them.
    /// </summary>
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
            // The write has succeeded. The damage is reported when execution, or the background check of the state,
            // reads those rows.
        }
    }

    private void Write(IReadOnlyList<WriteBatch> batches, bool compacts)
    {
        // A batch that grows is copied again and again, each time into memory that the kernel must first clear.
        var bytes = batches.Sum(static batch => batch.Rows.Sum(static row => row.Encoded.Length + 2L));
        var native = rocksdb_writebatch_create_with_params((nuint)bytes + 1024, 0, 0, 0);
        var buffer = new ArrayBufferWriter<byte>();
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
        TrimMemory();
    }

    /// <summary>Creates a copy in a directory that does not exist yet. It shares the files, by hard links.</summary>
    public void CopyTo(string path)
    {
        nint error = 0;
        var checkpoint = rocksdb_checkpoint_object_create(_db, ref error);
        ThrowIf(error);
        rocksdb_checkpoint_create(checkpoint, path, 0, ref error);
        rocksdb_checkpoint_object_destroy(checkpoint);
        ThrowIf(error);
    }

    /// <summary>Releases all snapshots, aborts a running compaction, and closes the database.</summary>
    public void Dispose()
    {
        Thread? compacting;
        lock (_gate)
        {
            compacting = _compacting;
            _needsCompaction = false;
            _compactsAfter = null;
            _isClosing = true;
            _snapshots.ForEach(static snapshot => snapshot.Dispose());
        }

        if (compacting is not null)
            rocksdb_disable_manual_compaction(_db);
        compacting?.Join();
        rocksdb_close(_db);
    }

    /// <summary>Starts the process's threads for compactions and for flushes. On Linux, they inherit the caller's priority.</summary>
    private static void StartThreads()
    {
        var environment = rocksdb_create_default_env();
        rocksdb_env_set_background_threads(environment, 1);
        rocksdb_env_set_high_priority_background_threads(environment, 1);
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

    /// <summary>
    /// Creates write options that disable RocksDB's write-ahead log. After a crash, the replica replays the lost writes
    /// from its own journal.
    /// </summary>
    private static nint WithoutLog()
    {
        var options = rocksdb_writeoptions_create();
        rocksdb_writeoptions_disable_WAL(options, 1);
        return options;
    }

    /// <summary>
    /// Creates compaction options that include the bottommost level, which RocksDB skips by default. Those files can
    /// still contain deleted rows that a snapshot once needed.
    /// </summary>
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
            return true; // the compaction hits the same bad block, and the next write reports the damage
        }
    }

    /// <summary>
    /// Starts a pending full compaction once no snapshot can see the deleted rows. On its own, RocksDB would not
    /// reclaim their space before another write.
    /// </summary>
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
