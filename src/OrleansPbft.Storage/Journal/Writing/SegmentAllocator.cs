namespace OrleansPbft.Storage;

/// <summary>
/// Creates the segment files of a journal. A new file is filled with zeroes, receives its head and the records that
/// every segment repeats (<see cref="ViewRecords"/>), and is flushed. Only then is the file renamed to its final name,
/// so a crash never leaves a partial segment.
/// </summary>
/// <remarks>
/// Writing zeroes allocates the disk blocks, which merely setting the length would not do. An append then changes no
/// allocation metadata, so flushes are several times faster and do not find the disk full. Unless
/// <see cref="JournalOptions.Inline"/> is set, a spare file for the next segment is filled in the background.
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

    public int SegmentBytes => options.SegmentBytes;

    /// <summary>
    /// Creates a segment with room for at least <paramref name="bytes"/> bytes of records, and a
    /// <see cref="RecordKinds.Mark"/> and a <see cref="RecordKinds.Seal"/> after them.
    /// </summary>
    /// <returns>The file, its head, and the offset of the first record that is not repeated.</returns>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    public (IJournalFile File, SegmentHead Head, long Offset) Make(
        long number,
        long fencingToken,
        long first,
        ViewRecords views,
        int bytes
    )
    {
        var repeats = views.All().Count();
        var repeatedBytes = views.All().Sum(static record => RecordHead.FrameBytesOf(record.Body.Length));
        var start = new byte[SegmentHead.Bytes + repeatedBytes];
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
    /// Flushing the existing file is not enough. After a failed flush, Linux still serves the data from the page cache,
    /// but never writes it again. The copy also drops an incomplete last write, and is out of reach of any handle to
    /// the old file.
    /// </remarks>
    /// <returns>The file, its head, and the offset after its last record.</returns>
    /// <exception cref="StorageFullException">There is no disk space for the copy.</exception>
    public (IJournalFile File, SegmentHead Head, long Offset) Reopen(long number, long fencingToken, long next)
    {
        var segment = SegmentFile.Read(storage, number);
        var head = segment.Head with { FencingToken = fencingToken };
        var bytes = segment.CopyUpTo(next, out var offset);
        head.Write(bytes);
        var file = storage.Replace(segment.Name, bytes);
        return (file, head, offset);
    }

    /// <summary>Replaces a segment by a durable, sealed copy.</summary>
    /// <param name="end">The number of the next segment's first record.</param>
    /// <exception cref="StorageFullException">There is no disk space for a copy of it.</exception>
    public void Seal(long number, long end)
    {
        var segment = SegmentFile.Read(storage, number);
        storage.FlushDirectory(); // the next segment's name must be durable before the seal is
        var bytes = segment.CopyUpTo(end, out _);
        segment.Head.MakeSeal().CopyTo(bytes, segment.Head.SealOffset);
        storage.Replace(segment.Name, bytes).Dispose();
    }

    /// <summary>
    /// Starts to fill the spare file for the next segment in the background. Does nothing with
    /// <see cref="JournalOptions.Inline"/>.
    /// </summary>
    /// <param name="onFailed">Called on any thread if that file cannot be written or flushed.</param>
    public void BeginSpare(Action<Exception> onFailed)
    {
        // A spare file may already exist, for example because an oversized segment could not use it.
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

    /// <summary>Waits for the spare file, and renames it. Returns null if there is no spare file.</summary>
    private IJournalFile? TakeSpare(string name)
    {
        var spare = _spare?.GetAwaiter().GetResult(); // rarely blocks, because the task started long ago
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
            storage.DeleteUnneeded([FileNames.Unfinished(SpareName)], replica); // frees the space of the partial file
            // A full disk is reported when the segment is needed.
            if (failure is not StorageFullException)
                onFailed(failure);
            return null;
        }
    }
}
