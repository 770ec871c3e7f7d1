namespace OrleansPbft.Core;

/// <summary>One row that a call has written.</summary>
/// <param name="Delta">The <see cref="ValueDelta"/>; empty if the row is removed.</param>
/// <param name="IsKnown">
/// True if other replicas can skip a look-up. The row did not exist, or it is a <see cref="Row.Constant"/> that is removed,
/// and whose value stands in place of the version.
/// </param>
internal readonly record struct RowWrite(
    ReadOnlyMemory<byte> Key,
    long Version,
    ReadOnlyMemory<byte> Delta,
    bool IsKnown
);

/// <summary>
/// The <em>outcome</em> of a grain call: its result and the rows that it has written. That is everything that a replica
/// needs to execute the call without running its code.
/// </summary>
/// <remarks>
/// <para>Encoded with <see cref="Varint"/>: status ‖ result ‖ table's header ‖ notes ‖ row*. A row is: how many bytes
/// its key shares with the previous key, doubled, plus 1 for a known row ‖ the rest of the key ‖ version ‖ delta. The keys
/// are in ascending order. A call that the trial has skipped has an empty encoding.</para>
/// <para>The source of all deltas is the old values of the written rows, one after the other. So bytes that move from
/// one row to another, as between the parts of a large value, are not sent again. The operation follows them,
/// so that the chunks of a file are not sent a second time as rows.</para>
/// <para>The call's cost is left out, because replicas with equal results and rows may count steps differently.</para>
/// </remarks>
/// <param name="Notes">Data for the service's <see cref="IOutcomeApplier"/>, in addition to the rows.</param>
internal readonly record struct CallOutcome(
    OperationResult Result,
    ReadOnlyMemory<byte> Header,
    ReadOnlyMemory<byte> Notes,
    List<RowWrite> Writes
)
{
    /// <summary>Limits the memory that the keys of a faulty replica's outcome can expand to.</summary>
    private const int MaxSharedKeyBytes = 127;

    /// <summary>Old values that do not fit into this size are left out of the deltas' source.</summary>
    private const int MaxSourceBytes = 16 << 20;

    /// <param name="maxRows">How many of the rows to read.</param>
    /// <exception cref="FormatException">No correct replica has written these bytes.</exception>
    public static CallOutcome Read(ReadOnlyMemory<byte> bytes, int maxRows = int.MaxValue)
    {
        var reader = new WireReader(bytes);
        var result = new OperationResult((ExecutionStatus)reader.ReadVarint(), reader.ReadPrefixed());
        var outcome = new CallOutcome(result, reader.ReadPrefixed(), reader.ReadPrefixed(), []);
        byte[] key = [];
        while (reader.Remaining > 0 && outcome.Writes.Count < maxRows)
        {
            var prefix = reader.ReadVarint();
            var shared = prefix >> 1;
            if (shared < 0 || shared > Math.Min(MaxSharedKeyBytes, key.Length))
                throw new FormatException("An outcome has a malformed key.");
            key = [.. key.AsSpan(0, (int)shared), .. reader.ReadPrefixed().Span];
            outcome.Writes.Add(new(key, reader.ReadVarint(), reader.ReadPrefixed(), IsKnown: (prefix & 1) == 1));
        }

        return outcome;
    }

    /// <summary>Computes the written rows. The table must be as it was when the call was tried.</summary>
    /// <param name="value">A buffer for one value at a time.</param>
    public RowChange[] Expand(TableBuffer table, ReadOnlySpan<byte> operation, ArrayBufferWriter<byte> value)
    {
        var changes = new RowChange[Writes.Count];
        for (var i = 0; i < changes.Length; i++)
        {
            var (key, version, delta, isKnown) = Writes[i];
            var before =
                !isKnown ? table.Find(key.Span, lease: null)
                : delta.IsEmpty ? Row.Constant(key.Span, (byte)version)
                : Row.Removal(key.Span);
            changes[i] = new(before, After: default);
        }

        using var source = new DeltaSource(changes, operation);
        for (var i = 0; i < changes.Length; i++)
        {
            var (key, version, delta, _) = Writes[i];
            if (delta.IsEmpty)
            {
                changes[i] = changes[i] with { After = Row.Removal(key.Span) };
                continue;
            }

            value.ResetWrittenCount();
            ValueDelta.Apply(delta, source.Bytes.Span, value);
            changes[i] = changes[i] with { After = new(key.Span, version, value.WrittenSpan) };
        }

        return changes;
    }

    /// <summary>Encodes outcomes in reused buffers. Not thread-safe.</summary>
    internal sealed class Encoder
    {
        private readonly ArrayBufferWriter<byte> _outcome = new();
        private readonly ArrayBufferWriter<byte> _delta = new();

        /// <param name="changes">The call's <see cref="StateTable.ChangesSince"/>.</param>
        /// <param name="operation">Without its address; empty unless the rows may copy from it, as no release up to 1.0.0 allows.</param>
        public TriedCall Encode(
            OperationResult result,
            ReadOnlySpan<byte> header,
            ReadOnlySpan<byte> notes,
            RowChange[] changes,
            ReadOnlySpan<byte> operation = default
        )
        {
            _outcome.ResetWrittenCount();
            _outcome.WriteVarint((byte)result.Status);
            _outcome.WritePrefixed(result.Data.Span);
            _outcome.WritePrefixed(header);
            _outcome.WritePrefixed(notes);

            using var source = new DeltaSource(changes, operation);
            var deltas = new ValueDelta(source.Bytes);
            ReadOnlySpan<byte> previousKey = [];
            for (var i = 0; i < changes.Length; i++)
            {
                var (before, row) = changes[i];
                var removesConstant = row.IsRemoval && before.IsConstant;
                _delta.ResetWrittenCount();
                if (!row.IsRemoval)
                    deltas.Write(_delta, row.Value.Span, source.Places[i]);
                var shared = Math.Min(MaxSharedKeyBytes, previousKey.CommonPrefixLength(row.KeySpan));
                _outcome.WriteVarint((shared << 1) | (before.IsRemoval || removesConstant ? 1 : 0));
                _outcome.WritePrefixed(row.KeySpan[shared..]);
                _outcome.WriteVarint(removesConstant ? before.Value.Span[0] : row.Version);
                _outcome.WritePrefixed(_delta.WrittenSpan);
                previousKey = row.KeySpan;
            }

            return new(result, _outcome.WrittenSpan.ToArray(), changes);
        }
    }

    /// <summary>The source of the deltas. It is pooled, because a large state needs the large object heap.</summary>
    private readonly struct DeltaSource : IDisposable
    {
        private readonly byte[] _rented;

        public DeltaSource(RowChange[] changes, ReadOnlySpan<byte> operation)
        {
            Places = new Range[changes.Length];
            var length = 0;
            for (var i = 0; i < changes.Length; i++)
            {
                var start = length;
                length +=
                    length + changes[i].Before.Value.Length <= MaxSourceBytes ? changes[i].Before.Value.Length : 0;
                Places[i] = start..length;
            }

            _rented = ArrayPool<byte>.Shared.Rent(length + operation.Length);
            Bytes = _rented.AsMemory(0, length + operation.Length);
            operation.CopyTo(_rented.AsSpan(length));
            for (var i = 0; i < changes.Length; i++)
            {
                var place = _rented.AsSpan(Places[i]);
                changes[i].Before.Value.Span[..place.Length].CopyTo(place);
            }
        }

        public ReadOnlyMemory<byte> Bytes { get; }

        /// <summary>Where each old value is in <see cref="Bytes"/>.</summary>
        public Range[] Places { get; }

        public void Dispose() => ArrayPool<byte>.Shared.Return(_rented);
    }
}
