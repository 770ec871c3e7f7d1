namespace OrleansPbft.Services;

/// <summary>An operation of the <see cref="LedgerService"/>, as JSON (docs/reference/ledger-format.md).</summary>
[JsonDerivedType(typeof(ReadLedgerRange), "range")]
[JsonDerivedType(typeof(ReadTiles), "tiles")]
[JsonDerivedType(typeof(ReadEntry), "entry")]
[JsonDerivedType(typeof(FindEntry), "find")]
[JsonDerivedType(typeof(ReadHistory), "history")]
[JsonDerivedType(typeof(EraseBody), "erase")]
[JsonDerivedType(typeof(SignCheckpoint), "sign")]
internal closed record LedgerCommand
{
    /// <exception cref="OperationRejectedException">The bytes are not a valid command.</exception>
    public static LedgerCommand Decode(ReadOnlySpan<byte> operation)
    {
        if (ReadEntry.Recognize(operation) is { } entry)
            return entry;
        try
        {
            return JsonSerializer.Deserialize(operation, LedgerJson.Default.LedgerCommand) ?? throw new JsonException();
        }
        catch (Exception wrong) when (wrong is JsonException or NotSupportedException)
        {
            // The exception's message may differ between .NET versions, and all replicas must return the same result.
            throw BuiltInError.Reject("ledger-command-malformed");
        }
    }

    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, LedgerJson.Default.LedgerCommand);
}

internal sealed record ReadLedgerRange : LedgerCommand;

/// <summary>
/// Queries a byte range of the concatenated Merkle tiles of one level (c2sp.org/tlog-tiles). The result is truncated if
/// the range does not fit in a reply.
/// </summary>
/// <param name="Level">The level of the hash tiles, or null for the blocks of encoded leaves.</param>
internal sealed record ReadTiles(int? Level, long Offset, int Length) : LedgerCommand;

/// <summary>Queries an <see cref="EntryPart"/> that contains the entry's body from an offset, truncated to fit in a reply.</summary>
internal sealed record ReadEntry(long Index, int Offset) : LedgerCommand
{
    /// <summary>Reads the form in which a client asks for the start of an entry; null for any other bytes.</summary>
    /// <remarks>An audit asks for each entry. The serializer would take a third of a replica's time for that.</remarks>
    public static ReadEntry? Recognize(ReadOnlySpan<byte> operation)
    {
        var start = """{"$type":"entry","index":"""u8;
        var end = ""","offset":0}"""u8;
        return
            operation.StartsWith(start)
            && operation[start.Length..].EndsWith(end)
            && operation[start.Length..^end.Length] is var digits and not [(byte)'0', _, ..]
            && !digits.ContainsAnyExceptInRange((byte)'0', (byte)'9')
            && long.TryParse(digits, CultureInfo.InvariantCulture, out var index)
            ? new(index, Offset: 0)
            : null;
    }
}

/// <summary>Asks for the index of the entry of one operation of a batch. The result is null if none is retained.</summary>
internal sealed record FindEntry(long Sequence, int Operation) : LedgerCommand;

/// <summary>Queries a <see cref="HistoryPage"/> of the entries that changed a key of the key-value store.</summary>
internal sealed record ReadHistory(string Key, long Before, int Limit) : LedgerCommand
{
    public const int MaxLimit = 100;
}

/// <summary>Erases the body of an entry. The result is empty.</summary>
internal sealed record EraseBody(long Index) : LedgerCommand;

/// <summary>
/// Asks one replica to sign the size and Merkle root of the ledger up to and including this entry. The result is the
/// signature (r ‖ s), and then the entry's inclusion proof.
/// </summary>
internal sealed record SignCheckpoint(long Index) : LedgerCommand;

/// <summary>Which entries the replicas retain.</summary>
/// <param name="First">The index of the oldest retained entry.</param>
/// <param name="Count">The number of entries ever appended, including dropped entries.</param>
internal sealed record LedgerRange(long First, long Count);

/// <param name="Indexes">The entries that were found, the newest first.</param>
/// <param name="Next">The value of <see cref="ReadHistory.Before"/> for the next page, or null after the last page.</param>
internal sealed record HistoryPage(long[] Indexes, long? Next);

/// <summary>An entry as a reader may see it: leaf ‖ length of the body (i64) ‖ a part of the body.</summary>
/// <param name="BodyBytes">
/// The length of the whole body. 0 if the body is erased, or <see cref="Withheld"/> if the reader may not see it.
/// </param>
internal readonly record struct EntryPart(LedgerLeaf Leaf, long BodyBytes, ReadOnlyMemory<byte> Part)
{
    /// <summary>The reader may not see the body.</summary>
    public const long Withheld = -1;

    public const int HeadBytes = LedgerLeaf.Bytes + sizeof(long);

    /// <exception cref="InvalidDataException">The bytes are not a well-formed entry.</exception>
    public static EntryPart Read(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes);
        var leaf = LedgerLeaf.Read(ref reader);
        return reader.TryReadNumber(Withheld, out var length)
            ? new(leaf, length, bytes[HeadBytes..])
            : throw new InvalidDataException("The entry is malformed.");
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    AllowDuplicateProperties = false
)]
[JsonSerializable(typeof(LedgerCommand))]
[JsonSerializable(typeof(LedgerRange))]
[JsonSerializable(typeof(HistoryPage))]
[JsonSerializable(typeof(long?))]
internal sealed partial class LedgerJson : JsonSerializerContext;
