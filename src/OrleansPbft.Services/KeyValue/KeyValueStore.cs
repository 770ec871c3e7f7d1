namespace OrleansPbft.Services;

/// <summary>A replicated map from text keys to byte values, with versions, conditions, counters and ranges.</summary>
/// <remarks>
/// An entry's version is the store's revision when the entry was written. The revision grows with every write to any
/// key. So an entry that is deleted and written again never gets a version that it had before, and a condition on a
/// version matches only one value.
/// </remarks>
internal sealed class KeyValueStore : IStateMachine, ICountedService, ILedgerAccess, IPrefetchedService
{
    /// <summary>The longest key, in bytes of UTF-8.</summary>
    public const int MaxKeyBytes = 1024;

    public const int MaxValueBytes = 64 << 10;

    public const int MaxRangeItems = 1000;

    /// <summary>
    /// The maximum size of the entries that one range read returns, in bytes. Each entry counts with its key, its value
    /// and 14 bytes of overhead.
    /// </summary>
    public const int MaxRangeBytes = 96 << 10;

    private static readonly SearchValues<byte> ControlCharacters = SearchValues.Create([
        .. Enumerable.Range(0, 0x20).Select(static c => (byte)c),
        0x7F,
    ]);

    private readonly OrderedStore _store = new();
    private readonly List<Row> _range = [];
    private Savepoint _beforeLast;

    public string Name => "KeyValueStore/1";

    public StateTable State => _store.State;

    internal long Count => _store.Count;

    int ICountedService.Steps =>
        (int)
            Math.Min(
                int.MaxValue,
                (_store.BytesVisited / Work.RowBytesPerUnit) + (_store.RowsScanned * Work.OfScannedRow)
            );

    /// <summary>The key that the last operation changed if it succeeded, in UTF-8; empty for none.</summary>
    public ReadOnlySpan<byte> LastChangedKey =>
        _store.ChangesSince(_beforeLast) is [var change] ? change.After.KeySpan : [];

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        _beforeLast = _store.Save();
        var size = _store.Size;
        try
        {
            Run(operation, result, mayWrite: true);
            StateQuota.Require(context, size, _store.Size);
        }
        catch
        {
            _store.RollbackTo(_beforeLast);
            throw;
        }
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
    {
        Run(operation, result, mayWrite: false);
    }

    public bool Restore(StateTable state) => _store.Restore(state);

    void ICountedService.BeginRequest() => _store.BytesVisited = _store.RowsScanned = 0;

    IEnumerable<byte[]> IPrefetchedService.PredictKeys(
        IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations
    ) => operations.Select(static operation => PredictKey(operation.Bytes.Span));

    private static byte[] PredictKey(ReadOnlySpan<byte> operation)
    {
        var reader = new OperationReader(operation);
        return
            reader.TryReadByte(out var code)
            && code != KeyValueOperation.RangeCode
            && reader.TryReadBytes16(out var key)
            ? key.ToArray()
            : [];
    }

    // Every client that the cluster serves may read every key.
    bool ILedgerAccess.MayRead(ClientId reader, RecordedCall call) => true;

    private void Run(ReadOnlySpan<byte> operation, IBufferWriter<byte> result, bool mayWrite)
    {
        var reader = new OperationReader(operation);
        if (!reader.TryReadByte(out var code))
            throw BuiltInError.Reject("operation-empty");
        if (!mayWrite && code is not (KeyValueOperation.GetCode or KeyValueOperation.RangeCode))
            throw BuiltInError.Reject("operation-not-read-only");

        switch (code)
        {
            case KeyValueOperation.GetCode:
                Get(ref reader, result);
                break;
            case KeyValueOperation.PutCode:
                Put(ref reader, result);
                break;
            case KeyValueOperation.DeleteCode:
                Delete(ref reader, result);
                break;
            case KeyValueOperation.IncrementCode:
                Increment(ref reader, result);
                break;
            case KeyValueOperation.RangeCode:
                Range(ref reader, result);
                break;
            default:
                throw BuiltInError.Reject("operation-unknown", code);
        }
    }

    private void Get(ref OperationReader reader, IBufferWriter<byte> result)
    {
        var key = ReadKey(ref reader);
        RequireEnd(ref reader);
        if (_store.Find(key) is { } entry)
            KeyValueResult.Write(result, KeyValueStatus.Found, entry.Version, entry.Value.Span);
        else
            KeyValueResult.Write(result, KeyValueStatus.NotFound, 0);
    }

    private void Put(ref OperationReader reader, IBufferWriter<byte> result)
    {
        var key = ReadKey(ref reader);
        var condition = ReadCondition(ref reader);
        if (!reader.TryReadBytes32(out var value))
            throw Malformed();
        RequireEnd(ref reader);
        RequireValue(value);

        var version = _store.Find(key)?.Version ?? 0;
        if (condition is { } expected && expected != version)
            KeyValueResult.Write(result, KeyValueStatus.VersionMismatch, version);
        else
            KeyValueResult.Write(result, KeyValueStatus.Written, _store.Put(key, value).Version);
    }

    private void Delete(ref OperationReader reader, IBufferWriter<byte> result)
    {
        var key = ReadKey(ref reader);
        var condition = ReadCondition(ref reader);
        RequireEnd(ref reader);

        var version = _store.Find(key)?.Version ?? 0;
        if (condition is { } expected && expected != version)
            KeyValueResult.Write(result, KeyValueStatus.VersionMismatch, version);
        else if (_store.Delete(key) is { } deleted)
            KeyValueResult.Write(result, KeyValueStatus.Deleted, deleted);
        else
            KeyValueResult.Write(result, KeyValueStatus.NotFound, 0);
    }

    private void Increment(ref OperationReader reader, IBufferWriter<byte> result)
    {
        var key = ReadKey(ref reader);
        if (!reader.TryReadInt64(out var by))
            throw Malformed();
        RequireEnd(ref reader);

        var entry = _store.Find(key);
        var number = 0L;
        if (entry is { } found && !TryParse(found.Value.Span, out number))
        {
            KeyValueResult.Write(result, KeyValueStatus.NotANumber, found.Version);
            return;
        }

        var sum = (Int128)number + by;
        if (sum > long.MaxValue || sum < long.MinValue)
        {
            KeyValueResult.Write(result, KeyValueStatus.Overflow, entry?.Version ?? 0);
            return;
        }

        Span<byte> text = stackalloc byte[20]; // as long as -9223372036854775808
        ((long)sum).TryFormat(text, out var length, default, CultureInfo.InvariantCulture);
        var written = _store.Put(key, text[..length]);
        KeyValueResult.Write(result, KeyValueStatus.Written, written.Version, written.Value.Span);
    }

    private void Range(ref OperationReader reader, IBufferWriter<byte> result)
    {
        if (
            !reader.TryReadBytes16(out var prefix)
            || !reader.TryReadByte(out var hasAfter)
            || hasAfter > 1
            || !reader.TryReadBytes16(out var after)
            || (hasAfter == 0 && !after.IsEmpty)
            || !reader.TryReadUInt32(out var limit)
        )
            throw Malformed();
        RequireEnd(ref reader);
        if (limit is < 1 or > MaxRangeItems)
            throw BuiltInError.Reject("range-limit-invalid", limit, MaxRangeItems);

        _range.Clear();
        var bytes = 0;
        var hasMore = false;
        var keys = KeyRange.OfPrefix(prefix);
        foreach (var entry in _store.Scan(hasAfter == 1 ? keys.AtLeast(KeyRange.After(after)) : keys))
        {
            bytes += KeyValueResult.ItemHeaderBytes + entry.Key.Length + entry.Value.Length;
            hasMore = _range.Count == limit || (bytes > MaxRangeBytes && _range.Count > 0);
            if (hasMore)
                break;
            _range.Add(entry);
        }

        KeyValueResult.WriteRange(result, _range, hasMore);
        _range.Clear();
    }

    private static ReadOnlySpan<byte> ReadKey(ref OperationReader reader)
    {
        if (!reader.TryReadBytes16(out var key))
            throw Malformed();
        RequireKey(key);
        return key;
    }

    /// <exception cref="OperationRejectedException">The key or the value violates the store's limits.</exception>
    internal static void RequireEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        RequireKey(key);
        RequireValue(value);
    }

    private static void RequireValue(ReadOnlySpan<byte> value)
    {
        if (value.Length > MaxValueBytes)
            throw BuiltInError.Reject("value-too-long", value.Length, MaxValueBytes);
    }

    private static void RequireKey(ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty)
            throw BuiltInError.Reject("key-empty");
        if (key.Length > MaxKeyBytes)
            throw BuiltInError.Reject("key-too-long", key.Length, MaxKeyBytes);
        if (!Utf8.IsValid(key))
            throw BuiltInError.Reject("key-not-utf8");
        var control = key.IndexOfAny(ControlCharacters);
        if (control >= 0)
            throw BuiltInError.Reject("key-has-control-character", $"{key[control]:X4}");
    }

    private static long? ReadCondition(ref OperationReader reader)
    {
        if (!reader.TryReadByte(out var present) || present > 1 || !reader.TryReadInt64(out var version) || version < 0)
            throw Malformed();
        if (present == 0 && version != 0)
            throw Malformed();
        return present == 1 ? version : null;
    }

    private static void RequireEnd(ref OperationReader reader)
    {
        if (!reader.IsAtEnd)
            throw Malformed();
    }

    private static OperationRejectedException Malformed() => BuiltInError.Reject("operation-malformed");

    private static bool TryParse(ReadOnlySpan<byte> value, out long number) =>
        long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number);
}
