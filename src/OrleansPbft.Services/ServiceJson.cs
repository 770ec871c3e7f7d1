namespace OrleansPbft.Services;

/// <summary>
/// The JSON settings for replicated grains, and for the access list. Parsing is strict, so all replicas either read the
/// same value or reject the input.
/// </summary>
internal static class ServiceJson
{
    public const int MaxDepth = 32;

    /// <summary>The call and its <c>args</c> take two levels.</summary>
    public const int MaxArgumentDepth = MaxDepth - 2;

    public static string TooDeep { get; } =
        $"The JSON nests too deeply. An argument may have {MaxArgumentDepth} levels of objects and arrays.";

    /// <summary>The options for operations, results and the records of the built-in services.</summary>
    public static JsonSerializerOptions Options { get; } = CreateOptions();

    /// <summary>The options for clients, which skip the fields that a later release has added to an answer.</summary>
    public static JsonSerializerOptions Answers { get; } =
        new(Options) { UnmappedMemberHandling = JsonUnmappedMemberHandling.Skip };

    public static byte[] Encode<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, Options);

    public static void Encode<T>(T value, IBufferWriter<byte> result)
    {
        using var writer = new Utf8JsonWriter(result);
        JsonSerializer.Serialize(writer, value, Options);
    }

    /// <summary>Decodes strictly, as a replica must: an argument, a result or a stored record.</summary>
    public static T Decode<T>(ReadOnlySpan<byte> json) => JsonSerializer.Deserialize<T>(json, Options)!;

    /// <summary>Decodes an answer at a client. A replica must never use this, or two releases could disagree.</summary>
    public static T DecodeAnswer<T>(ReadOnlySpan<byte> json) => JsonSerializer.Deserialize<T>(json, Answers)!;

    /// <summary>Decodes an untrusted operation from a client.</summary>
    /// <exception cref="OperationRejectedException">The operation is malformed.</exception>
    public static T DecodeOperation<T>(ReadOnlySpan<byte> operation)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize<T>(operation, Options) ?? throw BuiltInError.Reject("operation-null");
        }
        catch (Exception problem) when (problem is JsonException or NotSupportedException)
        {
            throw Malformed();
        }
    }

    /// <summary>True if JSON exceeds a number of levels before it has any other fault.</summary>
    public static bool IsTooDeep(ReadOnlySpan<byte> json, int maxDepth = MaxArgumentDepth)
    {
        var reader = new Utf8JsonReader(json, new() { MaxDepth = maxDepth + 1 });
        try
        {
            while (reader.Read())
            {
                if (
                    reader.CurrentDepth == maxDepth
                    && reader.TokenType is JsonTokenType.StartObject or JsonTokenType.StartArray
                )
                    return true;
            }

            return false;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>Replaces a parser's exception, whose message may differ between the replicas' runtimes.</summary>
    public static OperationRejectedException Malformed() => BuiltInError.Reject("json-malformed");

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
