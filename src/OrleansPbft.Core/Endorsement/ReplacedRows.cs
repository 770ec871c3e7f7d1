using System.Buffers;

namespace OrleansPbft.Core;

/// <summary>
/// The old values of the rows that a tried request has written. An outcome has only deltas, and a few changed bytes of
/// a binary value tell an operator nothing. With the old values, the whole new values can be shown as text.
/// </summary>
/// <param name="values">The old values, in the order of the outcome's writes.</param>
internal sealed class ReplacedRows(IEndorsedService service, ReadOnlyMemory<byte>[] values)
{
    /// <summary>Limits the time for a comparison, and the size to which a faulty replica's delta can expand.</summary>
    private const int MaxBytes = 4 << 20;

    /// <summary>Returns the value that a delta gives, as text in UTF-8; null if that is not possible.</summary>
    /// <param name="hasSameSource">False if the delta's outcome has written other rows than this request.</param>
    /// <exception cref="FormatException">The bytes are no delta.</exception>
    public byte[]? ToText(ReadOnlyMemory<byte> delta, bool hasSameSource)
    {
        var (source, value) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        if (hasSameSource && values.Sum(static old => (long)old.Length) <= MaxBytes)
            Array.ForEach(values, old => source.Write(old.Span));
        if (!ValueDelta.Fits(delta, source.WrittenCount, MaxBytes))
            return null;
        ValueDelta.Apply(delta, source.WrittenSpan, value);
        return service.ToText(value.WrittenMemory);
    }
}
