namespace OrleansPbft.Core;

/// <summary>
/// Keeps the <see cref="StateHeader"/> and the <see cref="ChangeSet"/> of each recent checkpoint. A lagging peer can
/// then fetch the changes instead of the whole state. Not thread-safe.
/// </summary>
/// <remarks>
/// The log occupies at most a quarter of the state's size, and keeps nothing for longer than a day, by the checkpoints'
/// timestamps. While a peer is catching up from it, the log may grow as large as the state. The log is not replicated,
/// so it may differ between replicas.
/// </remarks>
/// <param name="minBytes">How many bytes the log may occupy, however small the state is.</param>
internal sealed class ChangeSetLog(IStateStorage storage, long minBytes)
{
    /// <summary>The key space that maps a checkpoint's sequence number to its header.</summary>
    public const byte HeaderSpace = 0xF2;

    /// <summary>
    /// The key space for change sets, which are stored in pieces of 64 KiB. A key consists of the checkpoint's sequence
    /// number and the piece's number.
    /// </summary>
    public const byte ChangeSpace = 0xF3;

    private const int PieceBytes = 64 << 10;

    private static readonly TimeSpan MaxAge = TimeSpan.FromDays(1);

    private long _oldest; // no kept checkpoint has a lower sequence number

    public long Bytes { get; private set; }

    /// <summary>The oldest checkpoint from which a peer is catching up; null for none.</summary>
    public SequenceNumber? NeededAfter { get; set; }

    /// <summary>The storage key under which <see cref="Bytes"/> is saved, in the <see cref="Row.Version"/> field.</summary>
    private static ReadOnlySpan<byte> SizeKey => "history"u8;

    /// <inheritdoc cref="IRowReader.Get"/>
    public void Reload() => (_oldest, Bytes) = (0, storage.Current.Get(StateStore.MarkSpace, SizeKey)?.Version ?? 0);

    /// <summary>Reads an encoded header; empty if it is not kept.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public ReadOnlyMemory<byte> ReadHeader(long sequence) =>
        storage.Current.Get(HeaderSpace, StateStore.KeyOf(sequence))?.Value ?? default;

    /// <summary>
    /// Reads about <paramref name="maxBytes"/> bytes of a change set, from <paramref name="offset"/> on. The result is
    /// empty if the change set is not kept.
    /// </summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public ReadOnlyMemory<byte> ReadChanges(long sequence, int offset, int maxBytes)
    {
        List<byte> bytes = [];
        for (
            var (piece, skipped) = Math.DivRem(offset, PieceBytes);
            bytes.Count < maxBytes;
            (piece, skipped) = (piece + 1, 0)
        )
        {
            if (storage.Current.Get(ChangeSpace, KeyOf(sequence, piece)) is not { } row || row.Value.Length <= skipped)
                break;
            bytes.AddRange(row.Value.Span[skipped..]);
        }

        return bytes.ToArray();
    }

    /// <summary>Returns the writes that add a header, and remove the oldest checkpoints beyond the limits.</summary>
    /// <param name="pending">Writes that are not stored yet, and will precede the returned writes.</param>
    public List<WriteBatch> Add(SequenceNumber sequence, StateHeader header, IReadOnlyList<WriteBatch> pending)
    {
        Bytes += BytesOf(header);
        List<Row> headers = [],
            pieces = [];
        try
        {
            var rows = new RowOverlay(pending, storage.Current);
            foreach (
                var row in rows.Scan(HeaderSpace, new(StateStore.KeyOf(_oldest), StateStore.KeyOf(sequence.Value)))
            )
            {
                _oldest = BinaryPrimitives.ReadInt64BigEndian(row.KeySpan);
                if (StateHeader.TryRead(row.Value, out var old) && Keeps(new(_oldest), old, header))
                    return Finish(isKept: true);
                Bytes -= row.Version;
                headers.Add(Row.Removal(row.KeySpan));
                for (var piece = 0; piece * (long)PieceBytes < old.Changes.Bytes; piece++)
                    pieces.Add(Row.Removal(KeyOf(_oldest, piece)));
            }
        }
        catch (DamagedStateException)
        {
            return Finish(isKept: true); // the storage has noted the damage; a later checkpoint prunes the rest
        }

        (_oldest, Bytes) = (sequence.Value, BytesOf(header));
        return Finish(Keeps(sequence, header, header));

        List<WriteBatch> Finish(bool isKept)
        {
            if (isKept)
                headers.Add(new(StateStore.KeyOf(sequence.Value), BytesOf(header), header.Encode()));
            Bytes = isKept ? Bytes : 0;
            return [new(HeaderSpace, [.. headers]), new(ChangeSpace, [.. pieces]), StateStore.Mark(SizeKey, Bytes)];
        }
    }

    /// <summary>Writes the change set of a checkpoint, if the writes of <see cref="Add"/> have kept its header.</summary>
    /// <remarks>
    /// The storage holds an atomic write in memory twice, so the change set, which may be large, is written separately
    /// from the checkpoint. If a crash comes between the two, peers fetch this change set from another replica.
    /// </remarks>
    public void WriteChanges(SequenceNumber sequence, ChangeSet changes)
    {
        if (Bytes == 0 || sequence.Value < _oldest)
            return;
        storage.Write(new WriteBatch(ChangeSpace, EncodePieces));

        Row[] EncodePieces()
        {
            List<Row> pieces = [];
            changes.Encode(PieceBytes, bytes => pieces.Add(new(KeyOf(sequence.Value, pieces.Count), 0, bytes)));
            return [.. pieces];
        }
    }

    /// <summary>
    /// Returns the writes that delete all retained change sets. Use it when the next checkpoint does not continue the
    /// kept checkpoints.
    /// </summary>
    public WriteBatch[] Clear()
    {
        (_oldest, Bytes) = (0, 0);
        return [new(HeaderSpace, [], KeyRange.All), new(ChangeSpace, [], KeyRange.All), StateStore.Mark(SizeKey, 0)];
    }

    private static long BytesOf(StateHeader header) => header.EncodedBytes + (long)header.Changes.Bytes;

    private static byte[] KeyOf(long sequence, int piece) =>
        [.. StateStore.KeyOf(sequence), .. StateStore.KeyOf(piece)];

    private bool Keeps(SequenceNumber sequence, StateHeader oldest, StateHeader newest) =>
        sequence > NeededAfter
            ? Bytes <= Math.Max(minBytes, newest.Bytes)
            : Bytes <= Math.Max(minBytes, newest.Bytes / 4) && oldest.Timestamp.Plus(MaxAge) >= newest.Timestamp;
}
