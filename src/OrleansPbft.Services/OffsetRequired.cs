namespace OrleansPbft.Services;

/// <summary>
/// Rejects a time without a UTC offset. The default converter would assume the machine's time zone, which can differ
/// between replicas.
/// </summary>
internal sealed class OffsetRequired : JsonConverter<DateTimeOffset>
{
    private const int DateChars = 10; // the search for an offset skips the date, which has hyphens too

    private static readonly JsonConverter<DateTimeOffset> Inner = JsonMetadataServices.DateTimeOffsetConverter;

    public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        HasOffset(reader.GetString()) ? reader.GetDateTimeOffset() : throw Refusal();

    public override DateTimeOffset ReadAsPropertyName(
        ref Utf8JsonReader reader,
        Type typeToConvert,
        JsonSerializerOptions options
    ) => HasOffset(reader.GetString()) ? Inner.ReadAsPropertyName(ref reader, typeToConvert, options) : throw Refusal();

    public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value);

    public override void WriteAsPropertyName(
        Utf8JsonWriter writer,
        DateTimeOffset value,
        JsonSerializerOptions options
    ) => Inner.WriteAsPropertyName(writer, value, options);

    private static bool HasOffset(string? time) =>
        time?.Length > DateChars && time.AsSpan(DateChars).ContainsAny("Z+-");

    private static OperationRejectedException Refusal() => new("A time needs an offset, such as 2030-12-31T00:00:00Z.");
}
