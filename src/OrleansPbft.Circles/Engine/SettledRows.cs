namespace OrleansPbft.Circles;

/// <summary>A circle's rows after its last settled entry: those of the <see cref="CircleCopy"/>, and the changes since it was saved.</summary>
/// <remarks>The caches and the unsaved changes have limits, so the memory does not grow with the rows. Not thread-safe.</remarks>
internal sealed class SettledRows
{
    private const long CacheBytes = 16 << 20;

    /// <summary>This is half of what the cluster's log keeps, so that a host which has crashed can catch up from there.</summary>
    private const long MaxUnsavedWeight = CircleLimits.MaxLogBytes / 2;

    private readonly CircleCopy _copy;
    private readonly byte _space;
    private long _unsavedWeight;

    private SettledRows(CircleCopy copy, byte space, long count)
    {
        (_copy, _space) = (copy, space);
        Buffer = new(copy.Pin(space, new("", count, Size: 0, [])), space, CacheBytes, () => IsDamaged = true);
    }

    public TableBuffer Buffer { get; }

    /// <summary>Null while a restore fills the rows.</summary>
    public Position? Position { get; private set; }

    /// <summary>Changes whenever a table on top of the <see cref="Buffer"/> must be rebased.</summary>
    public long Generation { get; private set; }

    public bool IsSaved { get; private set; } = true;

    /// <summary>True once a row could not be read. A grain may have swallowed that exception.</summary>
    public bool IsDamaged { get; private set; }

    /// <summary>Opens the saved rows, without checking them; null if there are none.</summary>
    public static SettledRows? Open(CircleCopy copy)
    {
        if (
            copy.Read(static rows => rows.Get(CircleCopy.SavedSpace, []))
            is not { Value: var value, Version: var count }
        )
            return null;
        var saved = new SettledRows(copy, value.Span[0], count);
        saved.Commit([], CircleFormats.Decode<Position>(value[1..]));
        saved.IsSaved = true;
        return saved;
    }

    /// <summary>Starts empty beside the current rows, which stay until the new ones are saved with a position.</summary>
    public static SettledRows CreateBeside(CircleCopy copy, SettledRows? current)
    {
        var space = (byte)(current?._space == 0 ? 1 : 0);
        copy.Write(new WriteBatch(space, [], KeyRange.All));
        return new(copy, space, count: 0);
    }

    /// <summary>Reads all rows, and returns true if they have the keyed digest that the parties have confirmed.</summary>
    public bool Verify(CircleCipher cipher)
    {
        try
        {
            return new StateTable(Buffer).Rows.Aggregate(Digest.Zero, cipher.Toggle) == Position!.Summary.Sum;
        }
        catch (DamagedStateException)
        {
            return false;
        }
    }

    public void Commit(IEnumerable<RowChange> changes, Position? position)
    {
        foreach (var change in changes)
        {
            Buffer.Replace(change);
            _unsavedWeight += change.After.Encoded.Length + StateRange.RowWeight;
        }

        var header = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(header, position?.Summary.Revision ?? 0);
        (Buffer.Header, Position, IsSaved) = ([.. header], position, false);
        Generation++;
        if (_unsavedWeight >= MaxUnsavedWeight || Buffer.ChangedWeight >= MaxUnsavedWeight)
            Save();
    }

    /// <param name="replacesOthers">True to delete the rows that these were created beside.</param>
    public void Save(bool replacesOthers = false)
    {
        Row[] changed = [.. Buffer.CollectChanges().Select(static change => change.After).Order(Row.ByKey)];
        List<WriteBatch> batches = [new(_space, changed)];
        if (Position is not null)
            batches.Add(
                new(CircleCopy.SavedSpace, [new([], Buffer.Count, [_space, .. Position.Encode()])]) { Flushes = true }
            );
        if (replacesOthers)
        {
            _copy.Unpin((byte)(1 - _space));
            batches.Add(new((byte)(1 - _space), [], KeyRange.All));
        }

        _copy.Write([.. batches]);
        Buffer.Seal();
        Buffer.MoveTo(_copy.Pin(_space, new("", Buffer.Count, Buffer.Size, Buffer.Header)));
        (IsSaved, _unsavedWeight) = (true, 0);
        Generation++;
    }
}
