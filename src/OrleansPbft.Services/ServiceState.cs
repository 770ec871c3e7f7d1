using System.Buffers;
using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>JSON values by key, in the order of the keys' UTF-8 bytes. Replicated grains are stored in it.</summary>
/// <param name="onUnseenBytes">
/// Gets the size of each value that is loaded but not returned, and for which the caller therefore cannot charge.
/// </param>
internal sealed class ServiceState(OrderedStore store, Action<long>? onUnseenBytes = null)
{
    /// <summary>The size limit of one value.</summary>
    public const int MaxBytes = 64 * PartBytes;

    // A large value is split, because the size of an entry is limited. All parts but the last have
    // PartBytes. The first is at the key. The keys of the others begin with FurtherPart, which is never valid UTF-8.
    private const int PartBytes = 128 << 10;
    public const byte FurtherPart = 0xFF;

    // Their last byte numbers them. It cannot follow a whole character in UTF-8, so no other key's prefix has it.
    private const byte FirstPartByte = 0x7F;

    // Serializing a record takes a few microseconds, and each of its bytes takes much longer than loading that byte.
    private const int CostOfRecord = 4 << 10;
    private const int CostOfRecordByte = 8;

    private long _recordCost;

    /// <summary>
    /// Grows with each access, in the unit of <see cref="StateTable.BytesVisited"/>. Only its growth during an operation
    /// is equal at all replicas.
    /// </summary>
    public long Cost => store.BytesVisited + _recordCost;

    /// <summary>The value at <paramref name="key"/>; the default if there is none.</summary>
    public T? Get<T>(string key) => FindJson(key) is { } json ? Decode<T>(json) : default;

    public bool Contains(string key)
    {
        var entry = store.Find(BytesOf(key));
        onUnseenBytes?.Invoke(entry?.Value.Length ?? 0);
        return entry is not null;
    }

    /// <inheritdoc cref="PutJson"/>
    public void Put<T>(string key, T value) => PutJson(key, CountRecord(ServiceJson.EncodeRecord(value)).Span);

    /// <summary>Decodes a value of <see cref="FindJson"/>, and counts that in <see cref="Cost"/>.</summary>
    public T Decode<T>(ReadOnlyMemory<byte> json) => ServiceJson.Decode<T>(CountRecord(json).Span);

    /// <summary>Returns false if there is no value at <paramref name="key"/>.</summary>
    public bool Delete(string key) => DeleteParts(BytesOf(key), 0);

    /// <summary>Enumerates the keys with a prefix, and their values. The state must not change meanwhile.</summary>
    public IEnumerable<(string Key, T Value)> Range<T>(string prefix) =>
        RangeJson(prefix).Select(entry => (entry.Key, Decode<T>(entry.Json)));

    /// <inheritdoc cref="Range"/>
    public IEnumerable<(string Key, ReadOnlyMemory<byte> Json)> RangeJson(string prefix) =>
        Entries(prefix, from: "").Select(entry => (Encoding.UTF8.GetString(entry.Key.Span), JsonOf(entry)));

    /// <summary>Enumerates the keys with a prefix, without that prefix, from <paramref name="from"/> on.</summary>
    /// <param name="to">The first key beyond them; null for none.</param>
    /// <param name="isDescending">True to begin with the last key, and end at <paramref name="from"/>.</param>
    public IEnumerable<string> Keys(string prefix, string from = "", string? to = null, bool isDescending = false) =>
        Entries(prefix, from, to, isDescending)
            .Select(entry =>
            {
                onUnseenBytes?.Invoke(entry.Value.Length);
                return Encoding.UTF8.GetString(entry.Key.Span)[prefix.Length..];
            });

    /// <inheritdoc cref="OrderedStore.DeletePrefix"/>
    public void DeletePrefix(string prefix)
    {
        store.DeletePrefix(BytesOf(prefix));
        store.DeletePrefix([FurtherPart, .. BytesOf(prefix)]);
    }

    /// <summary>Grows and shrinks with the size of the state, except that deleting a prefix does not enlarge it.</summary>
    public long Size => store.Size - store.MarkBytes;

    /// <inheritdoc cref="OrderedStore.Revision"/>
    public long Revision => store.Revision;

    /// <inheritdoc cref="OrderedStore.ChangedKeys"/>
    public IEnumerable<string> ChangedKeys => ChangedKeysSince(default);

    /// <inheritdoc cref="OrderedStore.ChangedKeysSince"/>
    public IEnumerable<string> ChangedKeysSince(Savepoint savepoint) =>
        store
            .ChangedKeysSince(savepoint)
            .Select(static key =>
                Encoding.UTF8.GetString(key.Span is [FurtherPart, .. var whole, _] ? whole : key.Span)
            );

    /// <inheritdoc cref="OrderedStore.Save"/>
    public Savepoint Save() => store.Save();

    /// <inheritdoc cref="OrderedStore.RollbackTo"/>
    public void RollbackTo(Savepoint savepoint) => store.RollbackTo(savepoint);

    /// <summary>The value at <paramref name="key"/> as it is stored; null if there is none.</summary>
    public ReadOnlyMemory<byte>? FindJson(string key) =>
        store.Find(BytesOf(key)) is { } entry ? JsonOf(entry) : default(ReadOnlyMemory<byte>?); // null would be empty

    /// <exception cref="OperationRejectedException">The value is too large, or the key is not Unicode.</exception>
    public void PutJson(string key, ReadOnlySpan<byte> json)
    {
        if (json.Length > MaxBytes)
            throw new OperationRejectedException($"The value at {key} takes more than {MaxBytes} bytes.");
        var bytes = BytesOf(key);
        var (part, mayHaveMore) = (0, false);
        do
        {
            mayHaveMore = PutPart(PartKey(bytes, part++), json[..Math.Min(PartBytes, json.Length)]) == PartBytes;
            json = json[Math.Min(PartBytes, json.Length)..];
        } while (json.Length > 0);
        if (mayHaveMore)
            DeleteParts(bytes, part);
    }

    /// <summary>
    /// Refuses a name with half a surrogate pair. In UTF-8 it would become U+FFFD, and so the same as another name.
    /// </summary>
    public static void RequireUnicode(string name, string what)
    {
        if (!IsUnicode(name))
            throw new OperationRejectedException(
                $"{what} is not valid Unicode, perhaps because a surrogate pair was cut."
            );
    }

    /// <summary>False if the text has half a surrogate pair.</summary>
    public static bool IsUnicode(string text)
    {
        var first = text.AsSpan().IndexOfAnyInRange('\uD800', '\uDFFF');
        if (first < 0)
            return true;
        for (var i = first; i < text.Length; i++)
        {
            if (char.IsSurrogatePair(text, i))
                i++;
            else if (char.IsSurrogate(text[i]))
                return false;
        }

        return true;
    }

    private IEnumerable<Row> Entries(string prefix, string from, string? to = null, bool isDescending = false) =>
        store.Scan(
            KeyRange
                .OfPrefix(BytesOf(prefix))
                .AtLeast(BytesOf(prefix + from))
                .Below(to is null ? [OrderedStore.HiddenMark] : BytesOf(prefix + to)),
            isDescending
        );

    private static byte[] BytesOf(string key)
    {
        RequireUnicode(key, "A key");
        return Encoding.UTF8.GetBytes(key);
    }

    private static byte[] PartKey(byte[] key, int part) =>
        part == 0 ? key : [FurtherPart, .. key, (byte)(FirstPartByte + part)];

    private ReadOnlyMemory<byte> CountRecord(ReadOnlyMemory<byte> json)
    {
        _recordCost += CostOfRecord + ((long)CostOfRecordByte * json.Length);
        return json;
    }

    private ReadOnlyMemory<byte> JsonOf(Row first)
    {
        if (first.Value.Length != PartBytes)
            return first.Value;
        var value = new ArrayBufferWriter<byte>(2 * PartBytes);
        var (key, part) = (first.Key.ToArray(), 0);
        for (Row? next = first; next is not null; next = store.Find(PartKey(key, ++part)))
            value.Write(next.Value.Value.Span);
        return value.WrittenMemory;
    }

    /// <returns>The size that the part had before.</returns>
    private int PutPart(byte[] key, ReadOnlySpan<byte> value)
    {
        var before = store.Find(key);
        if (before?.Value.Span.SequenceEqual(value) != true)
            store.Put(key, value);
        return before?.Value.Length ?? 0;
    }

    private bool DeleteParts(byte[] key, int from)
    {
        var (part, size) = (from, store.Size);
        while (store.Delete(PartKey(key, part)) is not null)
            part++;
        onUnseenBytes?.Invoke(size - store.Size);
        return part > from;
    }
}
