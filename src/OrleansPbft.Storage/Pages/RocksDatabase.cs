using System.Runtime.InteropServices;
using OrleansPbft.Core;
using static OrleansPbft.Storage.RocksNative;

namespace OrleansPbft.Storage;

/// <summary>
/// One open RocksDB, with pages as values and their ids as keys. Thread-safe, until it is disposed of.
/// </summary>
/// <remarks>
/// Each member throws <see cref="InvalidDataException"/> if RocksDB finds its files corrupt or missing,
/// <see cref="StorageFullException"/> if there is no room, and <see cref="IOException"/> for anything else.
/// </remarks>
internal sealed unsafe class RocksDatabase : IDisposable
{
    private const int PagesPerBatch = 512;

    // The replica has its own cache. Only the indexes and filters of open files stay in memory here: about 1 % of their
    // size.
    private const string Settings = """
        create_if_missing=true; max_open_files=256; max_file_opening_threads=1; info_log_level=WARN_LEVEL;
        keep_log_file_num=2; max_log_file_size=1048576; stats_dump_period_sec=0; stats_persist_period_sec=0;
        manifest_preallocation_size=65536; bytes_per_sync=1048576; compression=kNoCompression;
        write_buffer_size=16777216; max_write_buffer_number=2; target_file_size_base=67108864;
        max_bytes_for_level_base=67108864;
        block_based_table_factory={filter_policy=bloomfilter:10:false}
        """;

    // It makes no directory, and opens a database of which files are missing: the others may have what a recovery
    // needs.
    private const string ReadOnlySettings = Settings + "; create_if_missing=false; paranoid_checks=false";

    private static readonly nint Reading = WithoutCache();
    private static readonly nint Flushing = rocksdb_flushoptions_create();
    private static readonly nint Writing = WithoutLog();

    private readonly nint _db;

    public RocksDatabase(string path, bool isReadOnly)
    {
        nint db = 0;
        WithOptions(isReadOnly ? ReadOnlySettings : Settings, (nint options, ref nint error) =>
            db = isReadOnly
                ? rocksdb_open_for_read_only(options, path, 0, ref error)
                : rocksdb_open(options, path, ref error)
        );
        _db = db;
    }

    private delegate void OptionsUser(nint options, ref nint error);

    /// <summary>Makes a database that cannot be opened usable again, from the files that are sound.</summary>
    public static void Repair(string path) =>
        WithOptions(Settings, (nint options, ref nint error) => rocksdb_repair_db(options, path, ref error));

    public byte[]? Get(PageId id)
    {
        Span<byte> key = stackalloc byte[PageId.EncodedBytes];
        id.CopyTo(key);
        nint error = 0;
        var slice = rocksdb_get_pinned(_db, Reading, key, PageId.EncodedBytes, ref error);
        ThrowIf(error);
        if (slice == 0)
            return null;
        try
        {
            return new ReadOnlySpan<byte>(rocksdb_pinnableslice_value(slice, out var length), (int)length).ToArray();
        }
        finally
        {
            rocksdb_pinnableslice_destroy(slice);
        }
    }

    /// <summary>Lists the ids in ascending order, from the first that is not below a given one.</summary>
    public IEnumerable<PageId> ListFrom(PageId from)
    {
        var key = new byte[PageId.EncodedBytes];
        from.CopyTo(key);
        var iterator = rocksdb_create_iterator(_db, Reading);
        try
        {
            rocksdb_iter_seek(iterator, key, PageId.EncodedBytes);
            for (; rocksdb_iter_valid(iterator) != 0; rocksdb_iter_next(iterator))
                yield return IdAt(iterator);
            nint error = 0;
            rocksdb_iter_get_error(iterator, ref error); // a damaged block looks like the end otherwise
            ThrowIf(error);
        }
        finally
        {
            rocksdb_iter_destroy(iterator);
        }
    }

    /// <summary>Writes pages, and deletes those that are null.</summary>
    public void Write(IEnumerable<KeyValuePair<PageId, byte[]?>> pages)
    {
        Span<byte> key = stackalloc byte[PageId.EncodedBytes];
        foreach (var part in pages.Chunk(PagesPerBatch))
        {
            var batch = rocksdb_writebatch_create();
            foreach (var (id, page) in part)
            {
                id.CopyTo(key);
                if (page is null)
                    rocksdb_writebatch_delete(batch, key, PageId.EncodedBytes);
                else
                    rocksdb_writebatch_put(batch, key, PageId.EncodedBytes, page, (nuint)page.Length);
            }

            nint error = 0;
            rocksdb_write(_db, Writing, batch, ref error);
            rocksdb_writebatch_destroy(batch);
            ThrowIf(error);
        }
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

    public void Dispose() => rocksdb_close(_db);

    private static PageId IdAt(nint iterator) =>
        PageId.Read(new(rocksdb_iter_key(iterator, out var length), (int)length));

    private static nint WithoutCache()
    {
        var options = rocksdb_readoptions_create();
        rocksdb_readoptions_set_fill_cache(options, 0);
        return options;
    }

    /// <summary>The journal is the log: what a crash takes from here is executed again.</summary>
    private static nint WithoutLog()
    {
        var options = rocksdb_writeoptions_create();
        rocksdb_writeoptions_disable_WAL(options, 1);
        return options;
    }

    private static void WithOptions(string settings, OptionsUser use)
    {
        var (defaults, options) = (rocksdb_options_create(), rocksdb_options_create());
        try
        {
            nint error = 0;
            rocksdb_get_options_from_string(defaults, settings, options, ref error);
            ThrowIf(error);
            // Deletions free room only when they meet their pages, so files that have many are compacted early.
            rocksdb_options_add_compact_on_deletion_collector_factory(options, 16_384, 8192);
            use(options, ref error);
            ThrowIf(error);
        }
        finally
        {
            rocksdb_options_destroy(options);
            rocksdb_options_destroy(defaults);
        }
    }

    /// <summary>The C API has only the text of a status.</summary>
    private static void ThrowIf(nint error)
    {
        if (error == 0)
            return;
        var text = Marshal.PtrToStringUTF8(error)!;
        rocksdb_free(error);
        var message = $"RocksDB says: {text.TrimEnd('.')}.";
        string[] ofDamage = ["Corruption", "No such file", "Input/output error"];
        throw ofDamage.Any(text.Contains) ? new InvalidDataException(message)
        : text.Contains("No space left on device", StringComparison.Ordinal) ? new StorageFullException(message)
        : new IOException(message);
    }
}
