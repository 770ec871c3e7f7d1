using System.Buffers;
using System.Text;
using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>
/// The replicated state of a <see cref="StateMachine{TCommand, TResult}"/>: values by key, in the order of the keys'
/// bytes.
/// </summary>
public sealed class ServiceState
{
    // A large value is split, because an entry must fit into one chunk of a state transfer. All parts but the last have
    // PartBytes. The first one is at the key, and the others are where no text can be.
    private const byte FurtherPart = 0xFF;
    private const int PartBytes = 128 << 10;
    private const int MaxParts = 64;
    internal const int MaxBytes = PartBytes * MaxParts; // of a value
    private const int MaxKeyBytes = StateEntry.MaxKeyBytes - 2; // of which a further part has two more

    private readonly OrderedStore _store;

    internal ServiceState(OrderedStore store) => _store = store;

    /// <summary>
    /// The value at <paramref name="key"/>, or the default of <typeparamref name="T"/> if there is none.
    /// </summary>
    public T? Get<T>(string key) => FindJson(key) is { } json ? FromJson<T>(json) : default;

    /// <summary>True if there is a value at <paramref name="key"/>.</summary>
    public bool Contains(string key) => _store.Find(BytesOf(key)) is not null;

    /// <summary>Sets the value at <paramref name="key"/>.</summary>
    /// <exception cref="OperationRejectedException">
    /// The value takes more than 8 MiB as JSON, or would not be read back as the same. Or the key takes almost 16 KiB,
    /// or is not valid Unicode.
    /// </exception>
    public void Put<T>(string key, T value)
    {
        if (Encoding.UTF8.GetByteCount(key) > MaxKeyBytes)
            throw new OperationRejectedException($"A key has more than {MaxKeyBytes} bytes.");
        PutJson(key, LimitedJson.Write(value, ServiceJson.Stored, "The value at ", key).Span);
    }

    /// <summary>Deletes the value at <paramref name="key"/>. False if there is none.</summary>
    public bool Delete(string key) => DeleteParts(BytesOf(key), 0);

    /// <summary>All keys that start with <paramref name="prefix"/>, with their values, in order.
    /// Do not change the state during the enumeration.</summary>
    public IEnumerable<KeyValuePair<string, T?>> Range<T>(string prefix) =>
        RangeJson(prefix).Select(static one => KeyValuePair.Create(one.Key, FromJson<T>(one.Json)));

    /// <summary>As <see cref="Range"/>, with the values as they are stored.</summary>
    internal IEnumerable<(string Key, ReadOnlyMemory<byte> Json)> RangeJson(string prefix) =>
        Entries(prefix, from: "").Select(entry => (Encoding.UTF8.GetString(entry.Key.Span), JsonOf(entry)));

    /// <summary>What follows <paramref name="prefix"/> in each key, in order, beginning at <paramref name="from"/>.</summary>
    internal IEnumerable<string> Keys(string prefix, string from = "") =>
        Entries(prefix, from).Select(entry => Encoding.UTF8.GetString(entry.Key.Span)[prefix.Length..]);

    /// <inheritdoc cref="StateTree.Size"/>
    internal long Size => _store.Size;

    /// <inheritdoc cref="OrderedStore.ChangedKeys"/>
    internal IEnumerable<string> ChangedKeys =>
        _store.ChangedKeys.Select(static key =>
            Encoding.UTF8.GetString(key.Span is [FurtherPart, .. var whole, _] ? whole : key.Span)
        );

    /// <inheritdoc cref="OrderedStore.Save"/>
    internal Savepoint Save() => _store.Save();

    /// <inheritdoc cref="OrderedStore.RollbackTo"/>
    internal void RollbackTo(Savepoint savepoint) => _store.RollbackTo(savepoint);

    /// <summary>The value at <paramref name="key"/> as it is stored; null if there is none.</summary>
    internal ReadOnlyMemory<byte>? FindJson(string key) =>
        // A mere null would become an empty value.
        _store.Find(BytesOf(key))
            is { } entry
            ? JsonOf(entry)
            : default(ReadOnlyMemory<byte>?);

    internal static T? FromJson<T>(ReadOnlyMemory<byte> json) =>
        JsonSerializer.Deserialize<T>(json.Span, ServiceJson.Stored);

    internal void PutJson(string key, ReadOnlySpan<byte> json)
    {
        var bytes = BytesOf(key);
        var part = 0;
        do
        {
            PutPart(PartKey(bytes, part++), json[..Math.Min(PartBytes, json.Length)]);
            json = json[Math.Min(PartBytes, json.Length)..];
        } while (json.Length > 0);
        DeleteParts(bytes, part);
    }

    /// <summary>
    /// Refuses a name with half a surrogate pair. In UTF-8 it would become U+FFFD, and so the same as another name.
    /// </summary>
    /// <exception cref="OperationRejectedException">It is not valid Unicode.</exception>
    internal static void RequireUnicode(string name, string what)
    {
        if (!IsUnicode(name))
            throw new OperationRejectedException(
                $"{what} is not valid Unicode, perhaps because a surrogate pair was cut."
            );
    }

    /// <summary>False if the text has half a surrogate pair.</summary>
    internal static bool IsUnicode(string text)
    {
        for (
            var rest = text.AsSpan();
            rest.IndexOfAnyInRange('\uD800', '\uDFFF') is >= 0 and var at;
            rest = rest[(at + 2)..]
        )
        {
            if (Rune.DecodeFromUtf16(rest[at..], out _, out _) != System.Buffers.OperationStatus.Done)
                return false;
        }

        return true;
    }

    private IEnumerable<PageEntry> Entries(string prefix, string from)
    {
        var start = BytesOf(prefix);
        return _store
            .From(BytesOf(prefix + from))
            .TakeWhile(entry => entry.Key.Span.StartsWith(start) && entry.Key.Span is not [FurtherPart, ..]);
    }

    private static byte[] BytesOf(string key)
    {
        RequireUnicode(key, "A key");
        return Encoding.UTF8.GetBytes(key);
    }

    private static byte[] PartKey(byte[] key, int part) => part == 0 ? key : [FurtherPart, .. key, (byte)part];

    private ReadOnlyMemory<byte> JsonOf(PageEntry first)
    {
        if (first.Value.Length != PartBytes)
            return first.Value;
        var value = new ArrayBufferWriter<byte>(2 * PartBytes);
        var (key, part) = (first.Key.ToArray(), 0);
        for (PageEntry? next = first; next is not null; next = _store.Find(PartKey(key, ++part)))
            value.Write(next.Value.Value.Span);
        return value.WrittenMemory;
    }

    private void PutPart(byte[] key, ReadOnlySpan<byte> value)
    {
        if (_store.Find(key) is not { } entry || !entry.Value.Span.SequenceEqual(value))
            _store.Put(key, value);
    }

    private bool DeleteParts(byte[] key, int from)
    {
        var part = from;
        while (_store.Delete(PartKey(key, part)) is not null)
            part++;
        return part > from;
    }
}
