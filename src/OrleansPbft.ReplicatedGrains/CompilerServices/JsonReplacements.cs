using System.ComponentModel;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Replaces the methods of System.Text.Json in grain code with versions that charge their work to the call's budget
/// (<see cref="GrainMeter"/>), and behave the same on every machine.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class JsonReplacements
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> Portable = [];
    private static readonly IJsonTypeInfoResolver Resolver = new DefaultJsonTypeInfoResolver { Modifiers = { Check } };

    private static readonly JsonConverter[] Converters =
    [
        new UriConverter(),
        new TimeConverter<DateTime>(GetDateTime, JsonMetadataServices.DateTimeConverter),
        new TimeConverter<DateTimeOffset>(GetDateTimeOffset, JsonMetadataServices.DateTimeOffsetConverter),
    ];

    /// <summary>Replaces an overload of JsonSerializer.Serialize.</summary>
    public static string Serialize<TValue>(TValue value, JsonSerializerOptions? options) =>
        GrainMeter.IsReplicated
            ? Encoding.UTF8.GetString(SerializeToUtf8Bytes(value, options))
            : JsonSerializer.Serialize(value, options);

    /// <summary>Replaces an overload of JsonSerializer.SerializeToUtf8Bytes.</summary>
    public static byte[] SerializeToUtf8Bytes<TValue>(TValue value, JsonSerializerOptions? options)
    {
        if (!GrainMeter.IsReplicated)
            return JsonSerializer.SerializeToUtf8Bytes(value, options);
        // The output is charged as it grows. An object is written once for each reference to it, so a small value can
        // produce huge JSON.
        using var output = new ChargedStream();
        JsonSerializer.Serialize(output, value, ContractOf<TValue>(options));
        return output.ToArray();
    }

    /// <summary>Replaces an overload of JsonSerializer.Deserialize.</summary>
    public static TValue? Deserialize<TValue>(string json, JsonSerializerOptions? options)
    {
        Parse(json?.Length ?? 0);
        return GrainMeter.IsReplicated
            ? JsonSerializer.Deserialize(json!, ContractOf<TValue>(options))
            : JsonSerializer.Deserialize<TValue>(json!, options);
    }

    /// <summary>Replaces an overload of JsonSerializer.Deserialize.</summary>
    public static TValue? Deserialize<TValue>(ReadOnlySpan<byte> utf8Json, JsonSerializerOptions? options)
    {
        Parse(utf8Json.Length);
        return GrainMeter.IsReplicated
            ? JsonSerializer.Deserialize(utf8Json, ContractOf<TValue>(options))
            : JsonSerializer.Deserialize<TValue>(utf8Json, options);
    }

    /// <summary>Charges for parsing JSON.</summary>
    public static void Parse(long size)
    {
        Costs.Copy(size, GrainPrices.BytesPerJsonChar);
        Costs.Scan(size);
    }

    /// <summary>Replaces <see cref="JsonElement.GetDateTime"/>, which converts an offset to the machine's zone.</summary>
    public static DateTime GetDateTime(JsonElement json) =>
        json.GetDateTime() is var time && time.Kind == DateTimeKind.Local && GrainMeter.IsReplicated
            ? json.GetDateTimeOffset().UtcDateTime
            : time;

    /// <summary>Replaces <see cref="JsonElement.GetDateTimeOffset"/>, which takes a missing offset from the machine.</summary>
    public static DateTimeOffset GetDateTimeOffset(JsonElement json) =>
        json.GetDateTime() is { Kind: DateTimeKind.Unspecified } time && GrainMeter.IsReplicated
            ? new(time, TimeSpan.Zero)
            : json.GetDateTimeOffset();

    /// <summary>
    /// Gets the serialization metadata of a type. Building it is not charged, because only the first use in a process
    /// does that work, and all replicas must charge a call the same amount.
    /// </summary>
    private static JsonTypeInfo<T> ContractOf<T>(JsonSerializerOptions? options) =>
        GrainMeter.Paused(() => Portable.GetValue(options ?? JsonSerializerOptions.Default, Derive).GetTypeInfo<T>());

    private static JsonSerializerOptions Derive(JsonSerializerOptions options)
    {
        options.MakeReadOnly(populateMissingResolver: true); // as the first use of the options would
        var portable = new JsonSerializerOptions(options) { NewLine = "\n", TypeInfoResolver = Resolver };
        Array.ForEach(Converters, portable.Converters.Add);
        portable.MakeReadOnly();
        return portable;
    }

    private static void Check(JsonTypeInfo contract)
    {
        var type = contract.Type;
        if (
            type.Namespace?.StartsWith("System.Collections", StringComparison.Ordinal) == true
            && (
                (string[])
                    [
                        "Sorted",
                        "ImmutableDictionary",
                        "ImmutableHashSet",
                        "ImmutableSet",
                        "Frozen",
                        "Concurrent",
                        "Hashtable",
                    ]
            ).Any(type.Name.Contains)
        )
            throw new OperationRejectedException(
                $"As JSON, a {TypeNames.Describe(type)} would be ordered differently on other machines. Use a Dictionary or a List."
            );
        if (
            !type.IsAssignableTo(typeof(ITuple))
            && type.Name != typeof(KeyValuePair<,>).Name
            && contract.Properties.Any(static property => TypeNames.IsOfPlatform(property.DeclaringType))
        )
            throw new OperationRejectedException(
                $"A {TypeNames.Describe(type)} cannot be used with JSON here, because its properties may differ between replicas. Is an await missing?"
            );
        var converters = contract
            .Properties.Select(static property => property.CustomConverter)
            .Append(contract.Converter);
        if (
            converters.FirstOrDefault(static converter =>
                converter is not null && !Converters.Contains(converter) && !TypeNames.IsOfPlatform(converter.GetType())
            ) is
            { } own
        )
            throw new OperationRejectedException(
                $"The build cannot check the JSON converter {own.GetType().Name}. Convert the value in the grain's own code."
            );
    }

    private sealed class TimeConverter<T>(Func<JsonElement, T> read, JsonConverter<T> standard) : JsonConverter<T>
        where T : struct
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            // Unlike the standard converter, this does not apply the machine's offset.
            if (reader.TokenType != JsonTokenType.String || !reader.TryGetDateTime(out _))
                throw new JsonException();
            return read(JsonElement.ParseValue(ref reader));
        }

        public override T ReadAsPropertyName(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) => read(JsonSerializer.SerializeToElement(reader.GetString()));

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            standard.Write(writer, value, options);
    }

    private sealed class UriConverter : JsonConverter<Uri>
    {
        public override Uri Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            Uri.TryCreate(ArgumentFilters.Relative(reader.GetString()), UriKind.RelativeOrAbsolute, out var uri)
                ? uri
                : throw new JsonException();

        public override Uri ReadAsPropertyName(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) => Read(ref reader, typeToConvert, options);

        public override void Write(Utf8JsonWriter writer, Uri value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.OriginalString);
    }

    private sealed class ChargedStream : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count)
        {
            Costs.Text(count);
            Costs.Scan(count);
            base.Write(buffer, offset, count);
        }
    }
}
