using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// Makes segments. A new file is filled with zeroes, gets its head and the repeated records, and is made durable. Only
/// then does it get its name.
/// </summary>
/// <remarks>
/// It is filled, and not only given its length, so that an append changes nothing but contents. Flushes are then
/// several times faster, and never find the disk full (ADR 0011). With threads, the next file is filled while the
/// current one is in use.
/// </remarks>
internal sealed class SegmentAllocator(
    IJournalStorage storage,
    ClusterId cluster,
    ReplicaId replica,
    JournalOptions options
) : IDisposable
{
    private const int ZeroesBytes = 1 << 20;
    private const string SpareName = "spare";

    private Task<IJournalFile?>? _spare;

    /// <summary>The usual length of a segment.</summary>
    public int SegmentBytes => options.SegmentBytes;

    /// <summary>
    /// Makes a segment with room for at least <paramref name="bytes"/> bytes of records, and a mark and a seal after
    /// them.
    /// </summary>
    /// <returns>The file, its head, and the offset of the first record that is not repeated.</returns>
    /// <exception cref="StorageFullException">There is no room.</exception>
    public (IJournalFile File, SegmentHead Head, long Offset) Make(
        long number,
        long fencingToken,
        long first,
        ViewRecords views,
        int bytes
    )
    {
        var start = Begin(views, out var repeats);
        var needed = start.Length + (long)bytes + SegmentHead.ReservedBytes;
        var length =
            needed <= options.SegmentBytes
                ? options.SegmentBytes
                : (needed + SegmentHead.Bytes - 1) / SegmentHead.Bytes * SegmentHead.Bytes;
        var head = new SegmentHead(cluster, replica, fencingToken, number, first, length, options.DrawNonce(), repeats);
        Fill(start, head, views);

        Invariant.RequireAtMost(needed, head.Length, "a segment has room for what it is made for");
        var name = FileNames.OfSegment(number);
        var unfinished = FileNames.Unfinished(name);
        IJournalFile? file = null;
        try
        {
            file = (length == options.SegmentBytes ? TakeSpare(unfinished) : null) ?? MakeBlank(unfinished, length);
            file.Write(0, start);
            file.Flush();
            storage.Rename(unfinished, name);
            storage.FlushDirectory();
        }
        catch (StorageFullException)
        {
            file?.Dispose();
            storage.DeleteUnneeded([unfinished], replica);
            throw;
        }

        return (file, head, start.Length);
    }

    /// <summary>
    /// Replaces the last segment by a durable copy of its valid records, so that the journal's next owner can append to
    /// it.
    /// </summary>
    /// <remarks>
    /// Flushing the file itself is not enough. If an earlier flush failed to write something, that can still be read
    /// from memory, but Linux never writes it again. The copy also leaves a torn tail behind, and whatever an earlier
    /// opening still writes.
    /// </remarks>
    /// <returns>The file, its head, and the offset behind its last record.</returns>
    /// <exception cref="StorageFullException">There is no room for the copy.</exception>
    public (IJournalFile File, SegmentHead Head, long Offset) Reopen(long number, long fencingToken, long next)
    {
        var segment = SegmentFile.Read(storage, number);
        var head = segment.Head with { FencingToken = fencingToken };
        var bytes = segment.CopyUpTo(next, out var offset);
        head.Write(bytes);
        var file = storage.Replace(segment.Name, bytes);
        return (file, head, offset);
    }

    /// <summary>Replaces a segment by a durable copy that is sealed.</summary>
    /// <param name="end">The number of the next segment's first record.</param>
    /// <exception cref="StorageFullException">There is no room for a copy of it.</exception>
    public void Seal(long number, long end)
    {
        var segment = SegmentFile.Read(storage, number);
        storage.FlushDirectory(); // the name of the next one
        var bytes = segment.CopyUpTo(end, out _);
        segment.Head.MakeSeal().CopyTo(bytes, segment.Head.SealOffset);
        storage.Replace(segment.Name, bytes).Dispose();
    }

    /// <summary>Begins to fill the file for the next segment, if there are threads.</summary>
    /// <param name="onFailed">Called on any thread if that file cannot be written or flushed.</param>
    public void BeginSpare(Action<Exception> onFailed)
    {
        // The last spare is still there if this segment had another length.
        if (!options.Inline)
            _spare ??= Task.Run(() => MakeSpare(onFailed));
    }

    public void Dispose()
    {
        if (_spare is null)
            return;
        _spare.GetAwaiter().GetResult()?.Dispose(); // filling a file cannot be interrupted
        _spare = null;
        storage.DeleteUnneeded([FileNames.Unfinished(SpareName)], replica);
    }

    private static byte[] Begin(ViewRecords views, out int repeats)
    {
        var length = (long)SegmentHead.Bytes;
        repeats = 0;
        foreach (var (_, body) in views.All())
        {
            length += RecordHead.FrameBytesOf(body.Length);
            repeats++;
        }

        return new byte[length];
    }

    private static void Fill(byte[] start, in SegmentHead head, ViewRecords views)
    {
        head.Write(start);
        var rest = start.AsSpan(SegmentHead.Bytes);
        var number = head.First;
        foreach (var (kind, body) in views.All())
        {
            var frameBytes = (int)RecordHead.FrameBytesOf(body.Length);
            body.CopyTo(rest[RecordHead.Bytes..]);
            var checksum = Crc32C.Of(rest[RecordHead.Bytes..frameBytes]);
            new RecordHead((byte)(kind | RecordKinds.Repeated), body.Length, checksum, number++, head.First).Write(
                rest,
                head.Nonce
            );
            rest = rest[frameBytes..];
        }
    }

    private IJournalFile MakeBlank(string name, long length)
    {
        var file = storage.Create(name);
        try
        {
            var zeroes = new byte[Math.Min(ZeroesBytes, length)];
            for (var offset = 0L; offset < length; offset += zeroes.Length)
                file.Write(offset, zeroes.AsSpan(0, (int)Math.Min(zeroes.Length, length - offset)));
            return file;
        }
        catch (IOException)
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Takes the file that was filled meanwhile, and renames it. Null if there is none.</summary>
    private IJournalFile? TakeSpare(string name)
    {
        var spare = _spare?.GetAwaiter().GetResult(); // it was begun a whole segment ago
        _spare = null;
        if (spare is not null)
            storage.Rename(FileNames.Unfinished(SpareName), name);
        return spare;
    }

    private IJournalFile? MakeSpare(Action<Exception> onFailed)
    {
        IJournalFile? file = null;
        try
        {
            file = MakeBlank(FileNames.Unfinished(SpareName), options.SegmentBytes);
            file.Flush();
            return file;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            file?.Dispose();
            storage.DeleteUnneeded([FileNames.Unfinished(SpareName)], replica); // the segment may need the room
            // A full disk is reported when the segment is needed.
            if (failure is not StorageFullException)
                onFailed(failure);
            return null;
        }
    }
}
