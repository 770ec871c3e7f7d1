using System.Buffers;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>One row that a request has written.</summary>
/// <param name="Delta">The <see cref="ValueDelta"/>; empty if the row is removed.</param>
internal readonly record struct RowWrite(ReadOnlyMemory<byte> Key, long Version, ReadOnlyMemory<byte> Delta);

/// <summary>Everything that a replica needs to execute a request without running its service's code.</summary>
/// <remarks>
/// <para>Encoded with <see cref="Varint"/>: results ‖ table's header ‖ count ‖ notes* ‖ row*. A row is: how many bytes
/// its key shares with the previous key ‖ the rest of the key ‖ version ‖ delta. The keys are in ascending order. A
/// request that the trial has skipped has an empty encoding.</para>
/// <para>The source of all deltas is the old values of the written rows, one after the other. So bytes that move from
/// one row to another, as between the parts of a large value, are not sent again.</para>
/// <para>The request's cost is left out, because replicas with equal results and rows may have counted different
/// numbers of steps.</para>
/// </remarks>
/// <param name="Results">The encoded <see cref="OperationResults"/>.</param>
/// <param name="Notes">For each operation, what <see cref="IEndorsedService.TakeNotes"/> has written.</param>
internal sealed record RequestOutcome(
    ReadOnlyMemory<byte> Results,
    ReadOnlyMemory<byte> Header,
    List<ReadOnlyMemory<byte>> Notes,
    List<RowWrite> Writes
)
{
    private const int MaxNamed = 3;
    private const int ExcerptBytes = 32;

    /// <summary>Limits the time for a comparison, because a faulty peer's outcome can have 250,000 tiny rows.</summary>
    private const int MaxComparedRows = 4096;

    /// <summary>Limits the memory that the keys of a faulty replica's outcome can expand to.</summary>
    private const int MaxSharedKeyBytes = 127;

    /// <summary>Old values that do not fit into this size are left out of the deltas' source.</summary>
    private const int MaxSourceBytes = 16 << 20;

    /// <summary>Writes all parts of an outcome that precede its rows.</summary>
    /// <param name="notes">The notes of all operations, each with its length.</param>
    public static void Write(
        ArrayBufferWriter<byte> outcome,
        ReadOnlySpan<byte> results,
        ReadOnlySpan<byte> header,
        int operations,
        ReadOnlySpan<byte> notes
    )
    {
        outcome.WritePrefixed(results);
        outcome.WritePrefixed(header);
        outcome.WriteVarint(operations);
        outcome.Write(notes);
    }

    /// <summary>Writes the rows, which end an outcome.</summary>
    public static void WriteRows(ArrayBufferWriter<byte> outcome, RowChange[] rows)
    {
        using var source = new DeltaSource(Array.ConvertAll(rows, static row => row.Before.Value));
        var encoder = new ValueDelta(source.Bytes);
        var delta = new ArrayBufferWriter<byte>();
        ReadOnlySpan<byte> previousKey = [];
        for (var i = 0; i < rows.Length; i++)
        {
            var row = rows[i].After;
            delta.ResetWrittenCount();
            if (!row.IsRemoval)
                encoder.Write(delta, row.Value.Span, source.Places[i]);
            var shared = Math.Min(MaxSharedKeyBytes, previousKey.CommonPrefixLength(row.KeySpan));
            outcome.WriteVarint(shared);
            outcome.WritePrefixed(row.KeySpan[shared..]);
            outcome.WriteVarint(row.Version);
            outcome.WritePrefixed(delta.WrittenSpan);
            previousKey = row.KeySpan;
        }
    }

    /// <exception cref="FormatException">No correct replica has written these bytes.</exception>
    public static RequestOutcome Read(ReadOnlyMemory<byte> bytes, int maxRows = int.MaxValue)
    {
        var reader = new WireReader(bytes);
        var outcome = new RequestOutcome(reader.ReadPrefixed(), reader.ReadPrefixed(), [], []);
        for (var left = reader.ReadVarint(); left > 0; left--)
            outcome.Notes.Add(reader.ReadPrefixed());
        byte[] key = [];
        while (reader.Remaining > 0 && outcome.Writes.Count < maxRows)
        {
            var shared = reader.ReadVarint();
            if (shared < 0 || shared > Math.Min(MaxSharedKeyBytes, key.Length))
                throw new FormatException("An outcome has a malformed key.");
            key = [.. key.AsSpan(0, (int)shared), .. reader.ReadPrefixed().Span];
            outcome.Writes.Add(new(key, reader.ReadVarint(), reader.ReadPrefixed()));
        }

        return outcome;
    }

    /// <summary>
    /// Says for an operator how another replica's outcome differs from ours. The other replica may be faulty, so its
    /// outcome may be malformed.
    /// </summary>
    /// <param name="replaced">The rows that our outcome has replaced. Without them, only new bytes are shown.</param>
    public static string DescribeDifference(
        ReadOnlyMemory<byte> ours,
        ReadOnlyMemory<byte> theirs,
        ReplacedRows? replaced = null
    )
    {
        try
        {
            return string.Join(
                "; ",
                Differences(Read(ours, MaxComparedRows), Read(theirs, MaxComparedRows), replaced)
                    .Take(MaxNamed)
                    .DefaultIfEmpty("the number or order of the writes differs")
            );
        }
        catch (FormatException)
        {
            return "one of the two has not run the request";
        }
    }

    /// <summary>Writes the rows and the header. The table must be as it was when the request was tried.</summary>
    public void ApplyTo(TableBuffer table)
    {
        using var source = new DeltaSource([.. Writes.Select(write => table.Get(write.Key.Span)?.Value ?? default)]);
        var value = new ArrayBufferWriter<byte>();
        foreach (var (key, version, delta) in Writes)
        {
            value.ResetWrittenCount();
            if (!delta.IsEmpty)
                ValueDelta.Apply(delta, source.Bytes.Span, value);
            table.Apply(delta.IsEmpty ? Row.Removal(key.Span) : new(key.Span, version, value.WrittenSpan));
        }

        table.Header = [.. Header.Span];
    }

    private static IEnumerable<string> Differences(RequestOutcome ours, RequestOutcome theirs, ReplacedRows? replaced)
    {
        if (
            OperationResults.FindDifference(ours.Results, theirs.Results) is { } index
            && OperationResults.TryRead(ours.Results, out var here)
            && OperationResults.TryRead(theirs.Results, out var there)
            && index < there.Length
        )
            yield return $"the result {Contrast(here[index].Data.Span, there[index].Data.Span)}";

        var (own, other) = (ours.Writes.ToLookup(NameOf), theirs.Writes.ToLookup(NameOf));
        var hasSameRows =
            ours.Writes.Count == theirs.Writes.Count
            && ours.Writes.Zip(theirs.Writes)
                .All(static pair => pair.First.Key.Span.SequenceEqual(pair.Second.Key.Span));
        foreach (var key in own.Concat(other).Select(static writes => writes.Key).Distinct())
        {
            if (!own.Contains(key) || !other.Contains(key))
                yield return $"{key} is written only {(own.Contains(key) ? "here" : "there")}";
            else if (!own[key].First().Delta.Span.SequenceEqual(other[key].First().Delta.Span))
                yield return $"{key} {Contrast(own[key].First(), other[key].First(), replaced, hasSameRows)}";
        }

        static string NameOf(RowWrite write) =>
            Printable(write.Key.Span[..Math.Min(8 * ExcerptBytes, write.Key.Length)]);
    }

    private static string Contrast(RowWrite here, RowWrite there, ReplacedRows? replaced, bool hasSameRows)
    {
        if (here.Delta.IsEmpty || there.Delta.IsEmpty)
            return $"is removed only {(here.Delta.IsEmpty ? "here" : "there")}";
        if (
            replaced?.ToText(here.Delta, hasSameSource: true) is { } ourText
            && replaced.ToText(there.Delta, hasSameRows) is { } theirText
            && !ourText.AsSpan().SequenceEqual(theirText)
        )
            return Contrast(ourText, theirText);
        var (ours, theirs) = (ValueDelta.Outline(here.Delta), ValueDelta.Outline(there.Delta));
        return ours.AsSpan().SequenceEqual(theirs) ? "is changed in different places" : Contrast(ours, theirs);
    }

    private static string Contrast(ReadOnlySpan<byte> here, ReadOnlySpan<byte> there)
    {
        var from = Math.Max(0, here.CommonPrefixLength(there) - ExcerptBytes);
        return $"has '{Excerpt(here[from..])}' here and '{Excerpt(there[from..])}' there";

        static string Excerpt(ReadOnlySpan<byte> bytes) => Printable(bytes[..Math.Min(2 * ExcerptBytes, bytes.Length)]);
    }

    /// <summary>Shows text as it is, and other bytes in hexadecimal, as in <c>\xCD</c>.</summary>
    private static string Printable(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder();
        while (!bytes.IsEmpty)
        {
            var isText =
                Rune.DecodeFromUtf8(bytes, out var letter, out var length) == System.Buffers.OperationStatus.Done
                && !Rune.IsControl(letter);
            text.Append(isText ? letter.ToString() : @"\x" + Convert.ToHexString(bytes[..1]));
            bytes = bytes[(isText ? length : 1)..];
        }

        return text.ToString();
    }

    /// <summary>
    /// The source of the deltas. Its memory is pooled, because a few dozen states already need an array on the large
    /// object heap, which only a full garbage collection frees.
    /// </summary>
    private sealed class DeltaSource : IDisposable
    {
        private readonly byte[] _rented;

        public DeltaSource(ReadOnlyMemory<byte>[] values)
        {
            Places = new Range[values.Length];
            var length = 0;
            for (var i = 0; i < values.Length; i++)
            {
                var start = length;
                length += length + values[i].Length <= MaxSourceBytes ? values[i].Length : 0;
                Places[i] = start..length;
            }

            _rented = ArrayPool<byte>.Shared.Rent(length);
            Bytes = _rented.AsMemory(0, length);
            for (var i = 0; i < values.Length; i++)
            {
                var place = _rented.AsSpan(Places[i]);
                values[i].Span[..place.Length].CopyTo(place);
            }
        }

        public ReadOnlyMemory<byte> Bytes { get; }

        /// <summary>Where each old value is in <see cref="Bytes"/>.</summary>
        public Range[] Places { get; }

        public void Dispose() => ArrayPool<byte>.Shared.Return(_rented);
    }
}
