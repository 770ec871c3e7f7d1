namespace OrleansPbft.GrainStore;

/// <summary>What the replicas know of a file, beside its chunks.</summary>
/// <param name="Grain">The only grain that can accept the file.</param>
/// <param name="Sender">The name under which the uploader has sealed the file's key; null for none.</param>
/// <param name="Readers">Empty for a public file.</param>
/// <param name="Member">The member that pays for the file; null for none.</param>
/// <param name="Length">The bytes of the content so far.</param>
/// <param name="Digest">The digest of the chunks so far.</param>
/// <param name="Expiry">In microseconds of agreed time; null once the grain has accepted the file.</param>
internal sealed record StoredFile(
    string Grain,
    ClientId Uploader,
    string? Sender,
    string[] Readers,
    string? Member,
    int Chunks,
    long Length,
    string Digest,
    long? Expiry
) : IStoredRecord<StoredFile>
{
    public GrainPath Path => GrainPath.Parse(Grain).GetValueOrDefault();

    /// <summary>Only the last chunk is not full. The first is the header.</summary>
    public bool IsComplete => Length < (Chunks - 1L) * FileOperation.PlainBytes;

    public static StoredFile Map(ref RecordCodec c, StoredFile? r) =>
        new(
            c.Of("grain"u8, r?.Grain),
            c.Of("uploader"u8, r?.Uploader, Formats.Client),
            c.Of("sender"u8, r?.Sender),
            c.Of("readers"u8, r?.Readers),
            c.Of("member"u8, r?.Member),
            c.Of("chunks"u8, r?.Chunks),
            c.Of("length"u8, r?.Length),
            c.Of("digest"u8, r?.Digest),
            c.Of("expiry"u8, r?.Expiry, Formats.Int64OrNull)
        );
}

/// <summary>Keeps the rows of files. After a batch with a scheduler poll, it deletes expired and released ones in steps.</summary>
/// <remarks>Each file is listed either under its grain, or under the time from which it may be deleted.</remarks>
internal sealed class FileStore(ServiceState state) : BatchFeature
{
    public const string Prefix = "~file/";
    public const string ByGrain = "~file-of/";

    private const string ChunkPrefix = "~file-chunk/";
    private const string ByTime = "~file-due/";
    private const int SweptChunks = 32;

    public static RowKind[] Rows { get; } =
    [
        new(Prefix, OnImport.Convert) { FormatVersion = 3 },
        new(ChunkPrefix, OnImport.Copy) { FormatVersion = 3 },
        new(ByGrain, OnImport.Rebuild) { FormatVersion = 3, IsByType = true },
        new(ByTime, OnImport.Copy, InQuota.Deletion) { FormatVersion = 3 },
    ];

    public StoredFile? Find(string id) => state.Get(StoredFile.Format, Prefix + id);

    public byte[]? FindChunk(string id, int index) =>
        state.FindBytes(KeyOf(id, index)) is { } chunk ? Formats.Bytes.Decode(chunk) : null;

    public void PutChunk(string id, int index, ReadOnlySpan<byte> chunk)
    {
        using var value = MessagePackBuffer.Rent();
        value.Bytes.WriteBinary(chunk);
        state.PutBytes(KeyOf(id, index), value.Bytes.WrittenSpan);
    }

    /// <summary>Stores a file's record, and lists the file anew if its expiry has changed.</summary>
    public void Put(string id, StoredFile? before, StoredFile file)
    {
        if (before is not null && before.Expiry != file.Expiry)
            state.Delete(ListingOf(id, before));
        state.Put(ListingOf(id, file), file.Member ?? "");
        state.Put(Prefix + id, file);
    }

    /// <summary>Hides a file at once, and leaves its chunks to the sweeper.</summary>
    public void Release(string id, StoredFile file)
    {
        Put(id, file, file with { Expiry = 0 });
        state.Delete(Prefix + id);
    }

    public override long? NextDue(MemberKeys members) => FindFirst()?.Due;

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        var left = SweptChunks;
        for (; effects.HasFlag(OperationEffects.Polled) && left > 0; left--)
        {
            if (FindFirst() is not var (due, id, listing) || due > now.Microseconds)
                break;
            var (member, size) = (state.Get(Formats.Text, listing), state.Size);
            state.Delete(Prefix + id);
            // The header goes last, so that it keeps the same upload from beginning again meanwhile.
            var chunks = $"{ChunkPrefix}{id}/";
            var last = state.Keys(chunks, isDescending: true).FirstOrDefault();
            state.Delete(chunks + last);
            if (last is null || chunks + last == KeyOf(id, 0))
                state.Delete(listing);
            Growth.Add(member is "" ? null : member, state.Size - size);
        }

        return left < SweptChunks ? OperationEffects.RanScheduled : OperationEffects.None;
    }

    /// <summary>False for a row of an import that the sweeper could not read.</summary>
    public static bool IsWellFormed(string key, ServiceState state) =>
        !key.StartsWith(ByTime, StringComparison.Ordinal)
        || (Parse(key) is not null && state.Get(Formats.Text, key) is not null);

    private static string KeyOf(string id, int index) =>
        string.Create(CultureInfo.InvariantCulture, $"{ChunkPrefix}{id}/{index:D4}");

    private static string ListingOf(string id, StoredFile file) =>
        file.Expiry is { } due
            ? string.Create(CultureInfo.InvariantCulture, $"{ByTime}{due:D18}/{id}")
            : ByGrain + file.Path.Prefix + id;

    private static (long Due, string Id, string Listing)? Parse(string key) =>
        key.Split('/') is [_, var time, var id]
        && long.TryParse(time, NumberStyles.None, CultureInfo.InvariantCulture, out var due)
            ? (due, id, key)
            : null;

    private (long Due, string Id, string Listing)? FindFirst() =>
        state.Keys(ByTime).FirstOrDefault() is { } key ? Parse(ByTime + key) : null;
}
