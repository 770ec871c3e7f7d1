namespace OrleansPbft.Core;

/// <summary>
/// Keeps the replicated state in a storage, as it was at one certified checkpoint
/// (docs/internals/persistence.md#checkpoints). The state consists of a <see cref="StateHeader"/>, the rows, and the
/// range index with the ranges' hashes. Not thread-safe.
/// </summary>
/// <remarks>
/// After any crash, the stored rows either match the stored header or are marked as unverified, because each step is
/// one atomic write. Nothing is executed from unverified rows.
/// </remarks>
internal sealed class StateStore
{
    /// <summary>
    /// The key space in which the storage keeps the range index. Its rows are those of <see cref="StateRange.ToRow"/>.
    /// </summary>
    public const byte IndexSpace = 0xF0;

    /// <summary>
    /// The key space for metadata: the rows at <see cref="SalvageKey"/>, <see cref="CheckpointKey"/> and
    /// <see cref="VerifiedKey"/>, and the size of the <see cref="ChangeSetLog"/>.
    /// </summary>
    public const byte MarkSpace = 0xF1;

    private const long Unverified = -1;

    /// <summary>The storage compacts its files once the data has shrunk by this much, and by a quarter.</summary>
    private const long MinShrinkBytes = 8 << 20;

    private bool _isUnused; // nothing was ever written
    private long _salvage;
    private long _peakBytes;

    /// <summary>Opens the store, and reads which checkpoint the storage holds.</summary>
    /// <param name="minHistoryBytes">The <see cref="ProtocolOptions.MinHistoryBytes"/>.</param>
    public StateStore(IStateStorage storage, long minHistoryBytes = ProtocolOptions.DefaultMinHistoryBytes)
    {
        (Storage, History) = (storage, new(storage, minHistoryBytes));
        Reload();
    }

    /// <summary>The key of a row whose version the storage changes at each salvage.</summary>
    public static ReadOnlySpan<byte> SalvageKey => "salvage"u8;

    public IStateStorage Storage { get; }

    public ChangeSetLog History { get; }

    /// <summary>The stored checkpoint, or the target of an unfinished transfer; null if there is neither.</summary>
    public CheckpointId? Id { get; private set; }

    /// <summary>The header of the checkpoint <see cref="Id"/>.</summary>
    public StateHeader Header { get; private set; }

    /// <summary>The range index of the checkpoint <see cref="Id"/>; null if the index is missing.</summary>
    public ImmutableArray<StateRange>? Ranges { get; private set; }

    /// <summary>The state at the checkpoint <see cref="Id"/>; null while the rows are unverified.</summary>
    public StateSnapshot? State { get; private set; }

    /// <summary>
    /// The state at the checkpoint <see cref="Id"/>, in which ranges may be wrong or missing. Null if the range index
    /// is missing.
    /// </summary>
    public StateSnapshot? UnverifiedState =>
        Ranges is { } ranges ? new(Id!.Value, Header, ranges, new([], Storage.Current), Storage) : null;

    /// <summary>
    /// The key of the row that names the stored checkpoint. Version: the sequence number. Value: the state's digest ‖
    /// its header ‖ the CRC-32C of all three (i64).
    /// </summary>
    /// <remarks>Without the CRC, a damaged header would be mistaken for a state that was saved with other options.</remarks>
    private static ReadOnlySpan<byte> CheckpointKey => "checkpoint"u8;

    /// <summary>
    /// The key of the row that marks the state as verified. Its version is the version that the row at
    /// <see cref="SalvageKey"/> had at the verification, so a later salvage voids the mark.
    /// </summary>
    private static ReadOnlySpan<byte> VerifiedKey => "verified"u8;

    /// <summary>Returns true when the rows are marked as verified, and none was dropped since.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public static bool IsVerified(IRowReader rows) => rows.Get(MarkSpace, VerifiedKey)?.Version == SalvageOf(rows);

    /// <summary>
    /// Counts the rows of all key spaces by reading them, including the range index and the
    /// <see cref="ChangeSetLog"/>.
    /// </summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public static long CountRows(IRowReader rows) =>
        Enumerable.Range(0, byte.MaxValue).Sum(space => rows.Scan((byte)space, KeyRange.All).LongCount());

    /// <summary>Reads the storage again, because it may have dropped rows.</summary>
    public void Reload()
    {
        var rows = Storage.Current;
        Id = null;
        Ranges = null;
        State = null;
        _isUnused = false;
        try
        {
            _salvage = SalvageOf(rows);
            _isUnused = !rows.Scan(MarkSpace, KeyRange.All).Any();
            History.Reload();
            if (
                rows.Get(MarkSpace, CheckpointKey) is not { Value.Length: > Digest.Bytes + sizeof(long) } stored
                || !stored.IsSameAs(CheckpointRow(stored.Version, stored.Value.Span[..^sizeof(long)]))
                || !StateHeader.TryRead(stored.Value[Digest.Bytes..^sizeof(long)], out var header)
            )
                return;
            (Id, Header) = (new(new(stored.Version), new(stored.Value.Span[..Digest.Bytes])), header);
            _peakBytes = Math.Max(_peakBytes, header.Bytes + History.Bytes);
            Ranges = StateRange.ReadIndex([.. rows.Scan(IndexSpace, KeyRange.All)], header);
            if (IsVerified(rows) && Ranges?.All(static range => range.Hash is not null) == true)
                State = UnverifiedState;
        }
        catch (DamagedStateException)
        {
            // The storage has noted the damage. The replica will fetch the parts that could not be loaded.
        }
    }

    /// <summary>Writes a certified checkpoint, together with the unsaved checkpoints before it.</summary>
    /// <returns>False if these checkpoints do not build on the stored checkpoint. Nothing has changed then.</returns>
    public bool Save(StateSnapshot state)
    {
        Stack<StateSnapshot> unsaved = [];
        var first = state;
        for (; first.Unsaved is { Previous: var previous }; first = previous)
            unsaved.Push(first);
        var isFirstState = first.Id == default;
        if (!isFirstState && first.Id != Id)
            return false;
        if (unsaved.Count == 0)
            return true;

        var isVerified = isFirstState || State is not null;
        List<WriteBatch> batches = isFirstState ? [.. Clear(state.Header.Tables.Length), MarkAsVerified()] : [];
        foreach (var next in unsaved)
        {
            batches.AddRange(next.Unsaved!.Value.Changes.Tables);
            batches.AddRange(History.Add(next.Sequence, next.Header, batches));
        }

        batches.Add(new(IndexSpace, ChangesOf(isFirstState ? [] : first.Ranges, state.Ranges)));
        Write(state.Id, state.Header, state.Ranges, batches);
        foreach (var next in unsaved)
            History.WriteChanges(next.Sequence, next.Unsaved!.Value.Changes);
        state.Rows.ReplaceBy(Storage.Current);
        (state.Unsaved, State) = (null, isVerified ? state : null);
        return true;
    }

    /// <summary>Marks the rows as unverified, so that a restart does not trust them either.</summary>
    public void Invalidate()
    {
        State = null;
        Storage.Write(Mark(VerifiedKey, Unverified) with { Flushes = true });
    }

    /// <summary>
    /// Applies the next checkpoint's changes to unverified rows. Rows that were correct for the old checkpoint are then
    /// correct for the new checkpoint, and need not be fetched.
    /// </summary>
    public void WriteChanges(CheckpointId id, StateHeader header, ChangeSet changes)
    {
        Invariant.Require(State is null && header.Previous == Id, "a change set follows its checkpoint");
        Write(id, header, null, [.. changes.Tables, .. History.Add(id.Sequence, header, [])]);
        History.WriteChanges(id.Sequence, changes);
    }

    /// <summary>
    /// Makes a checkpoint the target of a state transfer that replaces one key range at a time. The rows are marked as
    /// unverified until <see cref="Finish"/>.
    /// </summary>
    public void Begin(CheckpointId id, StateHeader header, ImmutableArray<StateRange> ranges)
    {
        State = null;
        Write(id, header, ranges, [Mark(VerifiedKey, Unverified), IndexOf(ranges), .. id == Id ? [] : History.Clear()]);
    }

    /// <summary>Replaces the rows of a range by verified ones.</summary>
    public void WriteRange(StateRange range, List<Row> rows)
    {
        Invariant.Require(State is null && range.Hash is not null, "only a verified range replaces unverified rows");
        // Clear the range only if it has rows. Range deletions slow down the storage's reads, and a new replica has
        // nothing to clear.
        var isEmpty = (range with { Count = 0, Size = 0 }).TryRead(Storage.Current) is not null;
        Storage.Write(new WriteBatch(range.Table, [.. rows], isEmpty ? null : range.Keys));
    }

    /// <summary>Marks the rows as verified.</summary>
    /// <param name="ranges">All ranges, as <see cref="StateRange.Verify"/> has returned them.</param>
    public StateSnapshot Finish(ImmutableArray<StateRange> ranges)
    {
        Invariant.Require(
            ranges.All(static range => range.Hash is not null),
            "a transfer ends only when it has every range"
        );
        Ranges = ranges;
        Storage.Write(IndexOf(ranges), MarkAsVerified());
        return State = UnverifiedState!;
    }

    /// <summary>Marks the rows as verified if they once were, and every range still has its checksum.</summary>
    public void VerifyAgain()
    {
        if (Ranges is { } ranges && ranges.All(static range => range.Hash is not null) && HasSoundRanges())
            Finish(ranges);
    }

    /// <summary>Reads all rows, and returns true if each range of the range index has its checksum.</summary>
    public bool HasSoundRanges() =>
        Ranges?.All(range => range.Verify(range.TryRead(Storage.Current)) is not null) == true;

    /// <summary>
    /// Replaces the stored state. The caller supplies all ranges, verified and in order. No replica may be running on
    /// the storage.
    /// </summary>
    public StateSnapshot Import(
        CheckpointId id,
        StateHeader header,
        ImmutableArray<StateRange> index,
        IEnumerable<(StateRange Range, List<Row> Rows)> ranges
    )
    {
        Begin(id, header, index);
        var verified = ImmutableArray.CreateBuilder<StateRange>(index.Length);
        foreach (var (range, rows) in ranges)
        {
            WriteRange(range, rows);
            Storage.WriteOut();
            verified.Add(range);
        }

        var state = Finish(verified.MoveToImmutable());
        Storage.WriteOut();
        return state;
    }

    /// <summary>Encodes a non-negative number as a big-endian key, so that the keys sort in numeric order.</summary>
    internal static byte[] KeyOf(long number)
    {
        var key = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        return key;
    }

    internal static WriteBatch Mark(ReadOnlySpan<byte> key, long version, ReadOnlySpan<byte> value = default) =>
        new(MarkSpace, [new(key, version, value)]);

    private static Row CheckpointRow(long sequence, ReadOnlySpan<byte> content) =>
        new(CheckpointKey, sequence, [.. content, .. KeyOf(Crc32C.Of([.. KeyOf(sequence), .. content]))]);

    private static long SalvageOf(IRowReader rows) => rows.Get(MarkSpace, SalvageKey)?.Version ?? 0;

    private static WriteBatch IndexOf(ImmutableArray<StateRange> ranges) =>
        new(IndexSpace, [.. ranges.Select(static range => range.ToRow(withHash: true))], KeyRange.All);

    private static Row[] ChangesOf(ImmutableArray<StateRange> before, ImmutableArray<StateRange> after)
    {
        SortedSet<Row> rows = new(Row.ByKey); // keeps the first row of a key, so a new range wins over a removal
        rows.UnionWith(
            after
                .Except<StateRange>(before, ReferenceEqualityComparer.Instance)
                .Select(static range => range.ToRow(withHash: true))
        );
        foreach (var gone in before.Except<StateRange>(after, ReferenceEqualityComparer.Instance))
            rows.Add(Row.Removal([gone.Table, .. gone.Keys.From]));
        return [.. rows];
    }

    /// <summary>
    /// Returns the write that marks the rows as verified. If another thread has salvaged the storage since
    /// <see cref="Reload"/>, this reports damage, so that all rows are verified again.
    /// </summary>
    private WriteBatch MarkAsVerified()
    {
        try
        {
            if (SalvageOf(Storage.Current) != _salvage)
                Storage.ReportDamage();
        }
        catch (DamagedStateException)
        {
            Storage.ReportDamage(); // a salvage closed this reader, which the storage does not count as damage
        }

        return Mark(VerifiedKey, _salvage);
    }

    private WriteBatch[] Clear(int tables) =>
        _isUnused
            ? []
            :
            [
                .. Enumerable
                    .Range(0, tables)
                    .Append(IndexSpace)
                    .Select(static space => new WriteBatch((byte)space, [], KeyRange.All)),
                .. History.Clear(),
            ];

    private void Write(
        CheckpointId id,
        StateHeader header,
        ImmutableArray<StateRange>? ranges,
        List<WriteBatch> batches
    )
    {
        Span<byte> digest = stackalloc byte[Digest.Bytes];
        id.Digest.CopyTo(digest);
        var bytes = header.Bytes + History.Bytes;
        var hasShrunk = _peakBytes - bytes >= Math.Max(MinShrinkBytes, _peakBytes / 4);
        _peakBytes = hasShrunk ? bytes : Math.Max(_peakBytes, bytes);
        batches.Add(
            new(MarkSpace, [CheckpointRow(id.Sequence.Value, [.. digest, .. header.Encode()])]) { Compacts = hasShrunk }
        );
        Storage.Write(batches);
        Id = id;
        Header = header;
        Ranges = ranges;
        _isUnused = false;
    }
}
