using System.Buffers;
using System.Buffers.Binary;
using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Storage;

/// <summary>A model of RocksDB on a simulated disk: pages in memory, and one file that each flush replaces.</summary>
/// <remarks>
/// So a flush can crash, fail or find no room. As with RocksDB, a full buffer is flushed without being asked. The file has
/// no checksums: damage shows as pages that are wrong or missing.
/// </remarks>
internal sealed class SimulatedEngine(IJournalStorage directory) : IStorageEngine
{
    public const string FileName = "state.pages";

    private const int BufferBytes = 32 << 10;
    private const int HeadBytes = PageId.EncodedBytes + sizeof(int);

    private readonly Lock _gate = new();
    private long _unflushedBytes;

    private SortedDictionary<PageId, byte[]> Pages => field ??= Load();

    public byte[]? Read(PageId id)
    {
        lock (_gate)
            return Pages.GetValueOrDefault(id);
    }

    public IReadOnlyList<PageId> List(PageId after, int limit)
    {
        lock (_gate)
            return [.. Pages.Keys.SkipWhile(id => id.CompareTo(after) <= 0).Take(limit)];
    }

    public void Write(IReadOnlyDictionary<PageId, byte[]?> pages)
    {
        lock (_gate)
        {
            foreach (var (id, page) in pages)
            {
                if (page is null)
                    Pages.Remove(id);
                else
                    Pages[id] = page;
                _unflushedBytes += HeadBytes + (page?.Length ?? 0);
            }

            if (_unflushedBytes < BufferBytes)
                return;
        }

        Flush();
    }

    public void Flush()
    {
        lock (directory)
        {
            var flushed = Interlocked.Read(ref _unflushedBytes);
            if (flushed > 0)
                CopyTo(directory);
            lock (_gate)
                _unflushedBytes -= flushed;
        }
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

    private ArrayBufferWriter<byte> Encode()
    {
        var bytes = new ArrayBufferWriter<byte>();
        lock (_gate)
        {
            foreach (var (id, page) in Pages)
            {
                var head = bytes.GetSpan(HeadBytes);
                id.CopyTo(head);
                BinaryPrimitives.WriteInt32LittleEndian(head[PageId.EncodedBytes..], page.Length);
                bytes.Advance(HeadBytes);
                bytes.Write(page);
            }
        }

        return bytes;
    }

    private SortedDictionary<PageId, byte[]> Load()
    {
        SortedDictionary<PageId, byte[]> pages = [];
        if (!directory.List().Contains(FileName))
            return pages;
        using var file = directory.Open(FileName);
        var bytes = new byte[file.Length];
        var reader = new WireReader(bytes.AsMemory(0, file.Read(0, bytes)));
        while (
            PageId.TryRead(ref reader, out var id)
            && reader.TryReadLength(out var length)
            && reader.TryReadBytes(length, out var page)
        )
            pages[id] = page.ToArray();
        return pages;
    }
}
