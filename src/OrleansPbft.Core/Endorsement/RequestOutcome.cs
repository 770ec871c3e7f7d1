using System.Buffers;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>One row that a request has written.</summary>
/// <param name="Delta">The <see cref="ValueDelta"/>; empty if the row is removed.</param>
internal readonly record struct RowWrite(ReadOnlyMemory<byte> Key, long Version, ReadOnlyMemory<byte> Delta);

/// <summary>Everything that a replica needs to execute a request without running its service's code.</summary>
/// <remarks>
/// Encoded with <see cref="Varint"/>: results ‖ table's header ‖ count ‖ notes* ‖ (key ‖ version ‖ delta)*, with the keys
/// in ascending order. A request that the trial has skipped has an empty encoding. The steps are left out: replicas
/// that agree on results and rows need not agree on more.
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
    public static void WriteRows(ArrayBufferWriter<byte> outcome, IEnumerable<RowChange> changes)
    {
        var delta = new ArrayBufferWriter<byte>();
        foreach (var (before, after) in changes)
        {
            delta.ResetWrittenCount();
            if (!after.IsRemoval)
                ValueDelta.Write(delta, before.Value.Span, after.Value.Span);
            outcome.WritePrefixed(after.KeySpan);
            outcome.WriteVarint(after.Version);
            outcome.WritePrefixed(delta.WrittenSpan);
        }
    }

    /// <exception cref="FormatException">No correct replica has written these bytes.</exception>
    public static RequestOutcome Read(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes);
        var outcome = new RequestOutcome(reader.ReadPrefixed(), reader.ReadPrefixed(), [], []);
        for (var left = reader.ReadVarint(); left > 0; left--)
            outcome.Notes.Add(reader.ReadPrefixed());
        while (reader.Remaining > 0)
            outcome.Writes.Add(new(reader.ReadPrefixed(), reader.ReadVarint(), reader.ReadPrefixed()));
        return outcome;
    }

    /// <summary>Says for an operator how another replica's outcome differs from ours. Theirs may be any bytes.</summary>
    public static string DescribeDifference(ReadOnlyMemory<byte> ours, ReadOnlyMemory<byte> theirs)
    {
        try
        {
            return string.Join(
                "; ",
                Differences(Read(ours), Read(theirs))
                    .Take(MaxNamed)
                    .DefaultIfEmpty("the number or order of the writes differs")
            );
        }
        catch (FormatException)
        {
            return "one of the two has not run the request";
        }
    }

    /// <summary>Makes the writes in the table from whose state they were computed.</summary>
    public void ApplyTo(TableBuffer table)
    {
        var value = new ArrayBufferWriter<byte>();
        foreach (var (key, version, delta) in Writes)
        {
            value.ResetWrittenCount();
            if (!delta.IsEmpty)
                ValueDelta.Apply(delta, table.Get(key.Span) is { } old ? old.Value.Span : [], value);
            table.Apply(delta.IsEmpty ? Row.Removal(key.Span) : new(key.Span, version, value.WrittenSpan));
        }

        table.Header = [.. Header.Span];
    }

    private static IEnumerable<string> Differences(RequestOutcome ours, RequestOutcome theirs)
    {
        if (
            OperationResults.FindDifference(ours.Results, theirs.Results) is { } index
            && OperationResults.TryRead(ours.Results, out var here)
            && OperationResults.TryRead(theirs.Results, out var there)
            && index < there.Length
        )
            yield return $"the result {Contrast(here[index].Data.Span, there[index].Data.Span)}";

        var (own, other) = (ours.Writes.ToLookup(NameOf), theirs.Writes.ToLookup(NameOf));
        foreach (var key in own.Concat(other).Select(static writes => writes.Key).Distinct())
        {
            if (!own.Contains(key) || !other.Contains(key))
                yield return $"{key} is written only {(own.Contains(key) ? "here" : "there")}";
            else if (!own[key].First().Delta.Span.SequenceEqual(other[key].First().Delta.Span))
                yield return $"{key} {Contrast(own[key].First().Delta.Span, other[key].First().Delta.Span)}";
        }

        static string NameOf(RowWrite write) =>
            Printable(write.Key.Span[..Math.Min(8 * ExcerptBytes, write.Key.Length)]);
    }

    private static string Contrast(ReadOnlySpan<byte> here, ReadOnlySpan<byte> there)
    {
        var from = Math.Max(0, here.CommonPrefixLength(there) - ExcerptBytes);
        return $"has '{Excerpt(here[from..])}' here and '{Excerpt(there[from..])}' there";

        static string Excerpt(ReadOnlySpan<byte> bytes) => Printable(bytes[..Math.Min(2 * ExcerptBytes, bytes.Length)]);
    }

    private static string Printable(ReadOnlySpan<byte> bytes) =>
        string.Concat(Encoding.UTF8.GetString(bytes).Select(static letter => char.IsControl(letter) ? '.' : letter));
}
