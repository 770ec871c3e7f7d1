using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Services;

/// <summary>
/// The JSON settings for replicated grains, and for the service that lists the allowed clients. Parsing is strict, so
/// all replicas either read the same value or reject the input.
/// </summary>
internal static class ServiceJson
{
    public const int MaxDepth = 32;

    /// <summary>The options for operations, results and the records that services store.</summary>
    public static JsonSerializerOptions Options { get; } = CreateOptions();

    /// <summary>
    /// The options for single numbers and dates inside the values of grains. These options also allow NaN and infinity.
    /// </summary>
    public static JsonSerializerOptions Scalars { get; } =
        new(Options) { NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals };

    public static byte[] Encode<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, Options);

    public static void Encode<T>(T value, IBufferWriter<byte> result)
    {
        using var writer = new Utf8JsonWriter(result);
        JsonSerializer.Serialize(writer, value, Options);
    }

    /// <summary>
    /// Encodes a record for the replicated state, and checks that the record can be decoded. An unreadable record would
    /// otherwise stay in the state for good.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// Raw JSON in the record has duplicate property names, or is nested too deeply.
    /// </exception>
    public static byte[] EncodeRecord<T>(T value)
    {
        try
        {
            var json = Encode(value);
            Decode<T>(json);
            return json;
        }
        catch (JsonException)
        {
            throw new OperationRejectedException(
                $"A value cannot be stored, because it has two equal names or more than {MaxDepth} levels."
            );
        }
    }

    /// <summary>Decodes trusted JSON that a correct replica has written: a result, or a stored record.</summary>
    public static T Decode<T>(ReadOnlySpan<byte> json) => JsonSerializer.Deserialize<T>(json, Options)!;

    /// <summary>Decodes an untrusted operation from a client.</summary>
    /// <exception cref="OperationRejectedException">The operation is malformed.</exception>
    public static T DecodeOperation<T>(ReadOnlySpan<byte> operation)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize<T>(operation, Options)
                ?? throw new OperationRejectedException("The operation is null.");
        }
        catch (Exception problem) when (problem is JsonException or NotSupportedException)
        {
            // The exception's own message may differ between runtimes, but all replicas must return the same.
            throw new OperationRejectedException(
                "The operation is not valid JSON for this service. Names are in camel case, none may be missing or unknown, and $type comes first."
            );
        }
    }

    private static JsonSerializerOptions CreateOptions()
    {
        var options = new JsonSerializerOptions(JsonSerializerDefaults.Web)
        {
            AllowDuplicateProperties = false,
            Converters = { new JsonStringEnumConverter(), new OffsetRequired() },
            MaxDepth = MaxDepth,
            NumberHandling = JsonNumberHandling.Strict,
            PropertyNameCaseInsensitive = false,
            RespectNullableAnnotations = true,
            RespectRequiredConstructorParameters = true,
            TypeInfoResolver = new DefaultJsonTypeInfoResolver(),
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
        };
        options.MakeReadOnly();
        return options;
    }
}
