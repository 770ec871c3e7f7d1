namespace OrleansPbft.Services;

/// <summary>
/// The storage of replicated grains: a map from text keys to values in the <see cref="StoredForm"/>, sorted by the
/// keys' UTF-8 bytes.
/// </summary>
/// <param name="onUnseenBytes">
/// Called with the size of each value that is loaded but not returned. The caller limits the work that an operation may
/// cause, and must count that loading too.
/// </param>
internal sealed class ServiceState(OrderedStore store, Action<long>? onUnseenBytes = null)
{
    public const int MaxBytes = 64 * PartBytes;

    // A large value is split into several rows of the underlying store, because the size of a row is limited. Every
    // part but the last has PartBytes. The first part is stored under the value's key. The keys of the other parts
    // start with the byte FurtherPart, which never occurs in valid UTF-8.
    public const int PartBytes = 128 << 10;
    public const byte FurtherPart = 0xFF;

    // The key of a further part ends with the byte FirstPartByte + part number. That is a UTF-8 continuation byte,
    // which cannot follow a complete character, so the part's key never matches the prefix of a longer key.
    private const byte FirstPartByte = 0x7F;

    private const int ShortKeyBytes = 128;

    private long _recordCost;

    public static Comparer<string> KeyOrder { get; } =
        Comparer<string>.Create(static (left, right) => BytesOf(left).SequenceCompareTo(BytesOf(right)));

    /// <summary>
    /// The accumulated cost of all accesses, in the unit of <see cref="StateTable.BytesVisited"/>. Replicas agree only
    /// on the increase during an operation, and not on the absolute value.
    /// </summary>
    public long Cost => store.BytesVisited + _recordCost;

    public bool Contains(string key)
    {
        var entry = Find(key);
        onUnseenBytes?.Invoke(entry?.Value.Length ?? 0);
        return entry is not null;
    }

    /// <summary>Adds the cost of encoding or decoding a typed value to <see cref="Cost"/>.</summary>
    public void AddRecordCost(long cost) => _recordCost += cost;

    /// <summary>Deletes a value with all its parts. Returns false if there is no value at <paramref name="key"/>.</summary>
    public bool Delete(string key)
    {
        var bytes = BytesOf(key, stackalloc byte[ShortKeyBytes]);
        TryKeepJoined(key, bytes, record: []);
        return DeleteParts(bytes, 0);
    }

    /// <summary>Enumerates the keys with a prefix, and their values. The state must not change meanwhile.</summary>
    /// <param name="from">The inclusive lower bound, without the prefix.</param>
    /// <inheritdoc cref="Keys" path="/param"/>
    public IEnumerable<(string Key, ReadOnlyMemory<byte> Bytes)> RangeBytes(
        string prefix,
        string from = "",
        string? to = null,
        bool isDescending = false
    ) =>
        Entries(BytesOf(prefix), from, to, isDescending)
            .Select(entry => (Encoding.UTF8.GetString(entry.Key.Span), ValueOf(entry)));

    /// <summary>Enumerates the keys with a prefix, without that prefix, from <paramref name="from"/> on.</summary>
    /// <param name="to">The exclusive upper bound, without the prefix. Null for no bound.</param>
    /// <param name="isDescending">True to begin with the last key, and end at <paramref name="from"/>.</param>
    public IEnumerable<string> Keys(string prefix, string from = "", string? to = null, bool isDescending = false) =>
        Entries(BytesOf(prefix), from, to, isDescending)
            .Select(entry =>
            {
                onUnseenBytes?.Invoke(entry.Value.Length);
                return Encoding.UTF8.GetString(entry.Key.Span)[prefix.Length..];
            });

    /// <inheritdoc cref="StateTable.DerivesListings"/>
    public bool DerivesListings => store.DerivesListings;

    /// <summary>Like <see cref="Keys"/>, but merges in the <see cref="DerivedListings"/> of the index with an id.</summary>
    public IEnumerable<string> Listings(string id, string prefix, string from, string? to, bool isDescending)
    {
        return Row.Merge(Below([.. DerivedListings.Prefix, .. BytesOf(id + '/')]), Below(BytesOf(prefix)), isDescending)
            .Select(static row => Encoding.UTF8.GetString(row.KeySpan));

        IEnumerable<Row> Below(byte[] start) =>
            Entries(start, from, to, isDescending).Select(row => Row.Removal(row.KeySpan[start.Length..]));
    }

    /// <inheritdoc cref="OrderedStore.IsHidden"/>
    public bool IsHidden(string key) => store.IsHidden(BytesOf(key)) || store.IsHidden([FurtherPart, .. BytesOf(key)]);

    /// <inheritdoc cref="OrderedStore.DeletePrefix"/>
    public void DeletePrefix(string prefix)
    {
        store.DeletePrefix(BytesOf(prefix));
        store.DeletePrefix([FurtherPart, .. BytesOf(prefix)]);
    }

    /// <summary>
    /// A size in bytes for measuring how much an operation grows the state. <see cref="DeletePrefix"/> adds a marker
    /// row, and the values are removed only later. Such markers are subtracted, so that a deletion never counts as
    /// growth.
    /// </summary>
    public long Size => store.Size - store.MarkBytes;

    /// <inheritdoc cref="OrderedStore.BytesWritten"/>
    public long BytesWritten => store.BytesWritten;

    /// <inheritdoc cref="OrderedStore.Revision"/>
    public long Revision => store.Revision;

    /// <summary>The prefixes that were passed to <see cref="DeletePrefix"/>, among the changes of a call.</summary>
    public static IEnumerable<string> DeletedPrefixesIn(RowChange[] changes) =>
        changes
            .Where(static change =>
                change.Before is { IsRemoval: true, KeySpan: [OrderedStore.HiddenMark, not FurtherPart, ..] }
            )
            .Select(static change => Encoding.UTF8.GetString(change.After.KeySpan[1..]));

    /// <summary>The keys of the values among the changes of a call. A value of several rows may be repeated.</summary>
    public static IEnumerable<string> KeysIn(RowChange[] changes) =>
        changes
            .Select(static change => change.After.Key)
            .Where(static key => key.Span is not [OrderedStore.HiddenMark, ..])
            .Select(static key =>
                Encoding.UTF8.GetString(key.Span is [FurtherPart, .. var whole, _] ? whole : key.Span)
            );

    /// <inheritdoc cref="OrderedStore.ChangesSince"/>
    public RowChange[] ChangesSince(Savepoint savepoint) => store.ChangesSince(savepoint);

    /// <inheritdoc cref="OrderedStore.Save"/>
    public Savepoint Save() => store.Save();

    /// <inheritdoc cref="OrderedStore.RollbackTo"/>
    public void RollbackTo(Savepoint savepoint) => store.RollbackTo(savepoint);

    /// <summary>The value at <paramref name="key"/> as it is stored; null if there is none.</summary>
    /// <remarks>The code avoids a plain <c>null</c>, which would convert to an empty memory.</remarks>
    public ReadOnlyMemory<byte>? FindBytes(string key) =>
        Find(key) is { } entry ? ValueOf(entry) : default(ReadOnlyMemory<byte>?);

    /// <exception cref="OperationRejectedException">The value is too large, or the key is not Unicode.</exception>
    public void PutBytes(string key, ReadOnlySpan<byte> value)
    {
        if (value.Length > MaxBytes)
            throw new OperationRejectedException($"The value at {key} takes more than {MaxBytes} bytes.");
        var bytes = BytesOf(key, stackalloc byte[ShortKeyBytes]);
        if (TryKeepJoined(key, bytes, value))
            return;
        var (part, mayHaveMore) = (0, false);
        do
        {
            mayHaveMore = PutPart(PartKey(bytes, part++), value[..Math.Min(PartBytes, value.Length)]) == PartBytes;
            value = value[Math.Min(PartBytes, value.Length)..];
        } while (value.Length > 0);
        if (mayHaveMore)
            DeleteParts(bytes, part);
    }

    /// <summary>Like <see cref="PutBytes"/>, for a key that is known to have no value (<see cref="StateTable.Insert"/>).</summary>
    /// <inheritdoc cref="PutBytes" path="/exception"/>
    public void InsertBytes(string key, ReadOnlySpan<byte> value)
    {
        if (value.Length > PartBytes)
            PutBytes(key, value);
        else
            store.Insert(BytesOf(key, stackalloc byte[ShortKeyBytes]), value);
    }

    /// <inheritdoc cref="OrderedStore.InsertConstant"/>
    public void InsertConstant(string key, byte value) =>
        store.InsertConstant(BytesOf(key, stackalloc byte[ShortKeyBytes]), value);

    /// <inheritdoc cref="OrderedStore.DeleteConstant"/>
    public void DeleteConstant(string key, byte value) =>
        store.DeleteConstant(BytesOf(key, stackalloc byte[ShortKeyBytes]), value);

    /// <summary>Gets the metadata of the grain whose record has a key; null if it has none.</summary>
    public ReadOnlyMemory<byte>? FindMetadata(string key) =>
        Find(key) is { } row && JoinedRow.Split(row).Metadata is { IsEmpty: false } joined
            ? joined
            : FindBytes(JoinedRow.MetadataPrefix + key);

    /// <summary>Replaces that metadata, or deletes it if it is empty. It stays in a <see cref="JoinedRow"/> while it fits.</summary>
    /// <param name="mayStayJoined">False to give it a row of its own.</param>
    public void PutMetadata(string key, ReadOnlySpan<byte> metadata, bool mayStayJoined)
    {
        if (Find(key) is { } row && JoinedRow.Split(row) is (var record, { IsEmpty: false }))
        {
            var joined = mayStayJoined ? JoinedRow.TryJoin(record.Span, metadata) : null;
            store.Put(row.KeySpan, joined is null ? record.Span : joined);
            if (joined is not null)
                return;
        }

        if (metadata.IsEmpty)
            Delete(JoinedRow.MetadataPrefix + key);
        else
            PutBytes(JoinedRow.MetadataPrefix + key, metadata);
    }

    /// <summary>Moves that metadata from its own row into the record's, if both are small and a check of the metadata passes.</summary>
    public void JoinMetadata(string key, Predicate<ReadOnlyMemory<byte>> mayJoin)
    {
        if (
            Find(key) is not { } row
            || !JoinedRow.Split(row).Metadata.IsEmpty
            || FindBytes(JoinedRow.MetadataPrefix + key) is not { } metadata
            || !mayJoin(metadata)
            || JoinedRow.TryJoin(row.Value.Span, metadata.Span) is not { } joined
        )
            return;
        store.Put(row.KeySpan, joined);
        store.Delete(BytesOf(JoinedRow.MetadataPrefix + key));
    }

    /// <summary>
    /// Rejects a name with an unpaired surrogate. UTF-8 would replace the surrogate with U+FFFD, so two different names
    /// would collide.
    /// </summary>
    public static void RequireUnicode(string name, string what)
    {
        if (!IsUnicode(name))
            throw new OperationRejectedException(
                $"{what} is not valid Unicode, perhaps because a surrogate pair was cut."
            );
    }

    /// <summary>False if the text has half a surrogate pair.</summary>
    public static bool IsUnicode(string text) => Utf16.IsValid(text);

    private IEnumerable<Row> Entries(byte[] prefix, string from, string? to, bool isDescending) =>
        store.Scan(
            KeyRange
                .OfPrefix(prefix)
                .AtLeast([.. prefix, .. BytesOf(from)])
                .Below([.. prefix, .. to is null ? [OrderedStore.HiddenMark] : BytesOf(to)]),
            isDescending
        );

    private static byte[] BytesOf(string key)
    {
        RequireUnicode(key, "A key");
        return Encoding.UTF8.GetBytes(key);
    }

    /// <summary>Encodes a key in the buffer if it fits, and otherwise in a new array.</summary>
    private static ReadOnlySpan<byte> BytesOf(string key, Span<byte> buffer) =>
        Utf8.FromUtf16(key, buffer, out _, out var length, replaceInvalidSequences: false) == OperationStatus.Done
            ? buffer[..length]
            : BytesOf(key);

    private static ReadOnlySpan<byte> PartKey(ReadOnlySpan<byte> key, int part) =>
        part == 0 ? key : (byte[])[FurtherPart, .. key, (byte)(FirstPartByte + part)];

    private Row? Find(string key) => store.Find(BytesOf(key, stackalloc byte[ShortKeyBytes]));

    private ReadOnlyMemory<byte> ValueOf(Row first)
    {
        if (first.Value.Length != PartBytes)
            return JoinedRow.Split(first).Record;
        var value = new ArrayBufferWriter<byte>(2 * PartBytes);
        var (key, part) = (first.Key.ToArray(), 0);
        for (Row? next = first; next is not null; next = store.Find(PartKey(key, ++part)))
            value.Write(next.Value.Value.Span);
        return value.WrittenMemory;
    }

    /// <summary>Replaces the record of a joined row. Returns false if it is not joined, or its metadata has had to move out.</summary>
    private bool TryKeepJoined(string key, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> record)
    {
        if (
            key is ['~', ..]
            || store.Peek(bytes) is not { } row
            || JoinedRow.Split(row) is not (_, { IsEmpty: false } metadata)
        )
            return false;
        var joined = JoinedRow.TryJoin(record, metadata.Span);
        if (joined is null)
            PutBytes(JoinedRow.MetadataPrefix + key, metadata.Span);
        else
            PutPart(bytes, joined);
        return joined is not null;
    }

    /// <returns>The size that the part had before.</returns>
    private int PutPart(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var before = store.Find(key);
        if (before?.Value.Span.SequenceEqual(value) != true)
            store.Put(key, value);
        return before?.Value.Length ?? 0;
    }

    private bool DeleteParts(ReadOnlySpan<byte> key, int from)
    {
        var (part, size) = (from, store.Size);

        // Only a full part can have a successor, so a small value takes a single look-up.
        while (size - store.Size >= (part - from) * PartBytes && store.Delete(PartKey(key, part)) is not null)
            part++;
        onUnseenBytes?.Invoke(size - store.Size);
        return part > from;
    }
}
