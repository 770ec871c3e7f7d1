namespace OrleansPbft.Server;

/// <summary>The properties that every answer of the replicated service has, which say how the replicas agreed on the answer.</summary>
internal abstract record Agreed
{
    /// <summary>The view that the cluster was in.</summary>
    public long View { get; set; }

    /// <summary>
    /// The sequence number at which the operation was executed. For a read that was not ordered: the last sequence
    /// number whose effects the answer includes.
    /// </summary>
    public long Sequence { get; set; }

    /// <summary>The f + 1 or more replicas that gave equal answers.</summary>
    public int[] Replicas { get; set; } = [];

    /// <summary>
    /// How a read was answered: "quorum" if a quorum answered it without ordering, or "ordered" if it was ordered like
    /// a write.
    /// </summary>
    public string? Read { get; set; }

    /// <summary>The operation's index in the ledger, if the operation was ordered and the cluster keeps a ledger.</summary>
    public long? LedgerIndex { get; set; }

    /// <summary>A quorum's signed proof that the ledger contains the operation, if such a receipt was requested.</summary>
    public string? Receipt { get; set; }

    /// <summary>Why the receipt that was asked for is missing.</summary>
    public string? ReceiptProblem { get; set; }
}

/// <summary>The body of <c>PUT /v1/kv/{key}</c>: either value or valueBase64.</summary>
internal sealed record PutRequest
{
    /// <summary>The value as text, kept as UTF-8; at most 65536 bytes.</summary>
    public string? Value
    {
        get;
        set => field = value ?? throw NullInput.Refuse();
    }

    /// <summary>The value as bytes in base64.</summary>
    public byte[]? ValueBase64
    {
        get;
        set => field = value ?? throw NullInput.Refuse();
    }

    /// <summary>Write only if the key-value store's entry for the key has this version. 0: only if the key has no entry.</summary>
    public long? IfVersion
    {
        get;
        set => field = value ?? throw NullInput.Refuse();
    }
}

/// <summary>The body of <c>POST /v1/kv/{key}/increment</c>.</summary>
internal sealed record IncrementRequest
{
    /// <summary>The number to add; 1 by default.</summary>
    [JsonNumberHandling(JsonNumberHandling.AllowReadingFromString)]
    public long? By
    {
        get;
        set => field = value ?? throw NullInput.Refuse();
    }
}

/// <summary>The response after an entry of the key-value store was written.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Version">The entry's new version.</param>
internal sealed record EntryWritten(string Key, long Version) : Agreed;

/// <summary>The response to a read of an entry of the key-value store.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Value">The value as text, if it is valid UTF-8.</param>
/// <param name="ValueBase64">The value in base64, if it is not valid UTF-8.</param>
/// <param name="Version">The entry's version.</param>
internal sealed record EntryRead(string Key, string? Value, ReadOnlyMemory<byte>? ValueBase64, long Version) : Agreed;

/// <summary>The response after an entry of the key-value store was deleted.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Version">The entry's version before it was deleted.</param>
internal sealed record EntryDeleted(string Key, long Version) : Agreed;

/// <summary>The response after the number in an entry of the key-value store was incremented.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Value">The entry's value after the increment: a number, or a string from 2^53 on.</param>
/// <param name="Version">The entry's version now.</param>
internal sealed record EntryIncremented(string Key, JsonElement Value, long Version) : Agreed;

/// <summary>One entry of a page.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Value">The value as text, if it is valid UTF-8.</param>
/// <param name="ValueBase64">The value in base64, if it is not valid UTF-8.</param>
/// <param name="Version">The entry's version.</param>
internal sealed record EntryListItem(string Key, string? Value, ReadOnlyMemory<byte>? ValueBase64, long Version);

/// <summary>A page of entries.</summary>
/// <param name="Items">The entries, in the order of their keys' bytes.</param>
/// <param name="Next">The value of the query parameter <c>after</c> for the next page; null if this is the last page.</param>
internal sealed record EntryList(
    EntryListItem[] Items,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Next
) : Agreed;

/// <summary>The response to a call of a grain.</summary>
internal sealed record OperationAnswer : Agreed
{
    /// <summary>The result of the call, as JSON.</summary>
    public JsonElement? Answer { get; init; }
}

/// <summary>The health of the silo.</summary>
/// <param name="Status">Healthy or Unhealthy.</param>
/// <param name="Detail">The reason for the status.</param>
internal sealed record HealthDocument(string Status, string Detail);

/// <summary>Fills in the properties of <see cref="Agreed"/>, which every answer has.</summary>
internal static class AgreedExtensions
{
    public static T With<T>(this T document, KeyValueAnswer answer)
        where T : Agreed
    {
        document.View = answer.View.Number;
        document.Sequence = answer.Sequence.Value;
        document.Replicas = answer.Replicas.ToIndexes();
        return document;
    }

    public static T WithRead<T>(this T document, KeyValueAnswer answer)
        where T : Agreed
    {
        document.Read = answer.Path == AnswerPath.Quorum ? "quorum" : "ordered";
        return document.With(answer);
    }
}

/// <summary>Reads and writes the JSON of these documents.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    AllowDuplicateProperties = false,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(PutRequest))]
[JsonSerializable(typeof(IncrementRequest))]
[JsonSerializable(typeof(EntryWritten))]
[JsonSerializable(typeof(EntryRead))]
[JsonSerializable(typeof(EntryDeleted))]
[JsonSerializable(typeof(EntryIncremented))]
[JsonSerializable(typeof(EntryList))]
[JsonSerializable(typeof(OperationAnswer))]
[JsonSerializable(typeof(HealthDocument))]
[JsonSerializable(typeof(bool?))]
[JsonSerializable(typeof(HistoryList))]
[JsonSerializable(typeof(Server.LinkStatus[]))]
internal sealed partial class ApiJson : JsonSerializerContext;
