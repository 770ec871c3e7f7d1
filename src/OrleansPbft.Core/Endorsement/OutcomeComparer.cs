namespace OrleansPbft.Core;

/// <summary>Describes, for an operator, how another replica's outcome of a call differs from ours.</summary>
/// <remarks>
/// An outcome contains only deltas, and a few changed bytes of a binary value tell an operator nothing. With the rows
/// that our own trial has replaced, the whole new values can be shown as text.
/// </remarks>
/// <param name="toText">See <see cref="IEndorsedService.ToText"/>.</param>
internal sealed class OutcomeComparer(TriedCall own, Func<ReadOnlyMemory<byte>, byte[]?> toText)
{
    private const int MaxNamed = 3;
    private const int ExcerptBytes = 32;

    /// <summary>Limits the time for a comparison, because a faulty peer's outcome can have 250,000 tiny rows.</summary>
    private const int MaxComparedRows = 4096;

    /// <summary>Limits the size to which a faulty peer's delta can expand.</summary>
    private const int MaxValueBytes = 4 << 20;

    /// <param name="theirs">An encoded <see cref="CallOutcome"/>, which may be malformed.</param>
    public string Describe(ReadOnlyMemory<byte> theirs)
    {
        try
        {
            var differences = Differences(
                CallOutcome.Read(own.Outcome, MaxComparedRows),
                CallOutcome.Read(theirs, MaxComparedRows)
            );
            return string.Join(
                "; ",
                differences.Take(MaxNamed).DefaultIfEmpty("the number or order of the writes differs")
            );
        }
        catch (FormatException)
        {
            return "one of the two has not run the call";
        }
    }

    private IEnumerable<string> Differences(CallOutcome ours, CallOutcome theirs)
    {
        if (ours.Result.Status != theirs.Result.Status || !ours.Result.Data.Span.SequenceEqual(theirs.Result.Data.Span))
            yield return $"the result {Contrast(ours.Result.Data.Span, theirs.Result.Data.Span)}";

        var (here, there) = (ours.Writes.ToLookup(NameOf), theirs.Writes.ToLookup(NameOf));
        var hasSameRows =
            ours.Writes.Count == theirs.Writes.Count
            && ours.Writes.Zip(theirs.Writes)
                .All(static pair => pair.First.Key.Span.SequenceEqual(pair.Second.Key.Span));
        foreach (var key in here.Concat(there).Select(static writes => writes.Key).Distinct())
        {
            if (!here.Contains(key) || !there.Contains(key))
                yield return $"{key} is written only {(here.Contains(key) ? "here" : "there")}";
            else if (!here[key].First().Delta.Span.SequenceEqual(there[key].First().Delta.Span))
                yield return $"{key} {Contrast(here[key].First(), there[key].First(), hasSameRows)}";
        }

        static string NameOf(RowWrite write) =>
            Printable(write.Key.Span[..Math.Min(8 * ExcerptBytes, write.Key.Length)]);
    }

    private string Contrast(RowWrite here, RowWrite there, bool hasSameRows)
    {
        if (here.Delta.IsEmpty || there.Delta.IsEmpty)
            return $"is removed only {(here.Delta.IsEmpty ? "here" : "there")}";
        if (
            ToText(here.Delta, hasSameSource: true) is { } ourText
            && ToText(there.Delta, hasSameRows) is { } theirText
            && !ourText.AsSpan().SequenceEqual(theirText)
        )
            return Contrast(ourText, theirText);
        var (ours, theirs) = (ValueDelta.Outline(here.Delta), ValueDelta.Outline(there.Delta));
        return ours.AsSpan().SequenceEqual(theirs) ? "is changed in different places" : Contrast(ours, theirs);
    }

    /// <summary>Returns the value that a delta gives, as text in UTF-8; null if that is not possible.</summary>
    /// <param name="hasSameSource">False if the delta's outcome has written other rows than ours.</param>
    private byte[]? ToText(ReadOnlyMemory<byte> delta, bool hasSameSource)
    {
        var (source, value) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        if (hasSameSource && own.Changes.Sum(static change => (long)change.Before.Value.Length) <= MaxValueBytes)
            Array.ForEach(own.Changes, change => source.Write(change.Before.Value.Span));
        if (!ValueDelta.Fits(delta, source.WrittenCount, MaxValueBytes))
            return null;
        ValueDelta.Apply(delta, source.WrittenSpan, value);
        return toText(value.WrittenMemory);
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
                Rune.DecodeFromUtf8(bytes, out var letter, out var length) == OperationStatus.Done
                && !Rune.IsControl(letter);
            text.Append(isText ? letter.ToString() : @"\x" + Convert.ToHexString(bytes[..1]));
            bytes = bytes[(isText ? length : 1)..];
        }

        return text.ToString();
    }
}
