namespace OrleansPbft.Core;

/// <summary>The row of a small grain that has the grain's metadata too, so that a call reads, hashes and stores one row.</summary>
/// <remarks>
/// Encoded: C1, which MessagePack never uses ‖ the metadata's length (u8) ‖ metadata ‖ record. All other grains have their
/// metadata in a row of its own. <c>ServiceState</c> and exports show two values in both cases.
/// </remarks>
internal static class JoinedRow
{
    /// <summary>Precedes a grain's path in the key of metadata that has its own row.</summary>
    public const string MetadataPrefix = "~meta/";

    private const byte Mark = 0xC1;

    /// <summary>A larger record would be hashed and stored again whenever only its metadata changes.</summary>
    private const int MaxRecordBytes = 1024;

    /// <summary>Returns the row's value; null if the two need separate rows.</summary>
    public static byte[]? TryJoin(ReadOnlySpan<byte> record, ReadOnlySpan<byte> metadata) =>
        record.Length is > 0 and <= MaxRecordBytes && metadata.Length is > 0 and <= byte.MaxValue
            ? [Mark, (byte)metadata.Length, .. metadata, .. record]
            : null;

    /// <summary>The metadata is empty unless the row is joined.</summary>
    public static (ReadOnlyMemory<byte> Record, ReadOnlyMemory<byte> Metadata) Split(Row row) =>
        row.KeySpan is [< 0xFE, ..] ? Split(row.Value) : (row.Value, default); // higher keys are no texts

    public static (ReadOnlyMemory<byte> Record, ReadOnlyMemory<byte> Metadata) Split(ReadOnlyMemory<byte> value) =>
        value.Span is [Mark, var length, .. var rest] && length < rest.Length
            ? (value[(2 + length)..], value.Slice(2, length))
            : (value, default);

    /// <summary>Returns a row without its metadata, followed by the row that this metadata would otherwise have.</summary>
    public static Row[] Separate(Row row) =>
        Split(row) is (var record, { IsEmpty: false } metadata)
            ?
            [
                new(row.KeySpan, row.Version, record.Span),
                new([.. Encoding.UTF8.GetBytes(MetadataPrefix), .. row.KeySpan], row.Version, metadata.Span),
            ]
            : [row];

    /// <summary>True if a joined row has changed, but its record has not.</summary>
    public static bool KeepsRecord(RowChange change) =>
        (Split(change.Before), Split(change.After)) is var (before, after)
        && !(before.Metadata.IsEmpty && after.Metadata.IsEmpty)
        && before.Record.Span.SequenceEqual(after.Record.Span);
}
