using System.Reflection;

[assembly: DefaultDllImportSearchPaths(DllImportSearchPath.AssemblyDirectory | DllImportSearchPath.SafeDirectories)]

namespace OrleansPbft.Storage;

/// <summary>
/// The part of RocksDB's C API (rocksdb/c.h) that <see cref="RocksDatabase"/> uses. The NuGet package's managed binding
/// is not used, because it takes over a second to start.
/// </summary>
internal static unsafe partial class RocksNative
{
    private const string Library = "rocksdb";

    /// <summary>The address of glibc's malloc_trim; 0 with another C library.</summary>
    private static readonly nint MallocTrim =
        OperatingSystem.IsLinux()
        && NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var address)
            ? address
            : 0;

    static RocksNative() => NativeLibrary.SetDllImportResolver(typeof(RocksNative).Assembly, Resolve);

#pragma warning disable IDE1006 // the names are those of the header
    [LibraryImport(Library)]
    public static partial nint rocksdb_create_default_env();

    [LibraryImport(Library)]
    public static partial void rocksdb_env_set_background_threads(nint environment, int threads);

    [LibraryImport(Library)]
    public static partial void rocksdb_env_set_high_priority_background_threads(nint environment, int threads);

    [LibraryImport(Library)]
    public static partial nint rocksdb_options_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_options_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_add_compact_on_deletion_collector_factory(
        nint options,
        nuint window,
        nuint deletions
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void rocksdb_get_options_from_string(nint from, string text, nint to, ref nint error);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint rocksdb_open(nint options, string path, ref nint error);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint rocksdb_open_for_read_only(nint options, string path, byte refusesLog, ref nint error);

    [LibraryImport(Library)]
    public static partial void rocksdb_close(nint db);

    [LibraryImport(Library)]
    public static partial void rocksdb_free(nint memory);

    [LibraryImport(Library)]
    public static partial nint rocksdb_create_snapshot(nint db);

    [LibraryImport(Library)]
    public static partial void rocksdb_release_snapshot(nint db, nint snapshot);

    [LibraryImport(Library)]
    public static partial nint rocksdb_readoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_snapshot(nint options, nint snapshot);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_iterate_lower_bound(nint options, byte* key, nuint keyLength);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_iterate_upper_bound(nint options, byte* key, nuint keyLength);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_fill_cache(nint options, byte value);

    [LibraryImport(Library)]
    public static partial nint rocksdb_get_pinned(
        nint db,
        nint options,
        ReadOnlySpan<byte> key,
        nuint keyLength,
        ref nint error
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_multi_get(
        nint db,
        nint options,
        nuint count,
        ReadOnlySpan<nint> keys,
        ReadOnlySpan<nuint> keyLengths,
        Span<nint> values,
        Span<nuint> valueLengths,
        Span<nint> errors
    );

    [LibraryImport(Library)]
    public static partial byte* rocksdb_pinnableslice_value(nint slice, out nuint length);

    [LibraryImport(Library)]
    public static partial void rocksdb_pinnableslice_destroy(nint slice);

    [LibraryImport(Library)]
    public static partial nint rocksdb_writeoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_writeoptions_disable_WAL(nint options, int disable);

    [LibraryImport(Library)]
    public static partial nint rocksdb_writebatch_create_with_params(
        nuint reservedBytes,
        nuint maxBytes,
        nuint protectionBytes,
        nuint timestampBytes
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_put(
        nint batch,
        ReadOnlySpan<byte> key,
        nuint keyLength,
        ReadOnlySpan<byte> value,
        nuint valueLength
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_delete(nint batch, ReadOnlySpan<byte> key, nuint keyLength);

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_delete_range(
        nint batch,
        ReadOnlySpan<byte> from,
        nuint fromLength,
        ReadOnlySpan<byte> to,
        nuint toLength
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_destroy(nint batch);

    [LibraryImport(Library)]
    public static partial void rocksdb_write(nint db, nint options, nint batch, ref nint error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_compactoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_compactoptions_set_bottommost_level_compaction(nint options, byte when);

    [LibraryImport(Library)]
    public static partial void rocksdb_compact_range_opt(
        nint db,
        nint options,
        nint from,
        nuint fromLength,
        nint to,
        nuint toLength
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_disable_manual_compaction(nint db);

    [LibraryImport(Library)]
    public static partial nint rocksdb_flushoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_flush(nint db, nint options, ref nint error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_create_iterator(nint db, nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_seek_to_first(nint iterator);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_seek_to_last(nint iterator);

    [LibraryImport(Library)]
    public static partial byte rocksdb_iter_valid(nint iterator);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_next(nint iterator);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_prev(nint iterator);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_iter_value(nint iterator, out nuint length);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_iter_key(nint iterator, out nuint length);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_get_error(nint iterator, ref nint error);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_destroy(nint iterator);

    [LibraryImport(Library)]
    public static partial void rocksdb_set_perf_level(int level);

    [LibraryImport(Library)]
    public static partial nint rocksdb_perfcontext_create();

    [LibraryImport(Library)]
    public static partial ulong rocksdb_perfcontext_metric(nint context, int metric);

    [LibraryImport(Library)]
    public static partial void rocksdb_perfcontext_destroy(nint context);

    [LibraryImport(Library)]
    public static partial nint rocksdb_checkpoint_object_create(nint db, ref nint error);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void rocksdb_checkpoint_create(
        nint checkpoint,
        string path,
        ulong logBytesForFlush,
        ref nint error
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_checkpoint_object_destroy(nint checkpoint);

#pragma warning restore IDE1006

    /// <summary>Returns freed native memory to the operating system.</summary>
    /// <remarks>
    /// glibc has up to eight arenas for each core, and each keeps what was freed below its last live block. Any thread of
    /// the pool may write, so in time each arena would hold the memory of a write batch and of the write buffers.
    /// </remarks>
    public static void TrimMemory()
    {
        if (MallocTrim != 0)
            _ = ((delegate* unmanaged<nuint, int>)MallocTrim)(0);
    }

    /// <summary>
    /// Loads the musl build of the library on systems such as Alpine. The NuGet package ships that build under a
    /// different name. A .NET that a distribution has built may have the distribution's name as its identifier.
    /// </summary>
    private static nint Resolve(string name, Assembly assembly, DllImportSearchPath? path) =>
        name == Library
        && RuntimeInformation.RuntimeIdentifier.Split('-', '.') is ["linux", "musl", ..] or ["alpine", ..]
            ? NativeLibrary.Load($"{Library}-musl", assembly, path)
            : 0;
}
