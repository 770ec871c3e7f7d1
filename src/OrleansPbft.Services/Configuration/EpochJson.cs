namespace OrleansPbft.Services;

/// <summary>
/// The strict JSON serialization for everything about a cluster's configuration: <see cref="ClusterFile"/>,
/// <see cref="MemberFile"/> and <see cref="ConfigurationCommand"/>. Unknown or duplicate properties are errors.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    AllowDuplicateProperties = false,
    UseStringEnumConverter = true
)]
[JsonSerializable(typeof(Dictionary<string, string?>))]
[JsonSerializable(typeof(ClusterFileContent))]
[JsonSerializable(typeof(EpochCertificate[]))]
[JsonSerializable(typeof(MemberFile))]
[JsonSerializable(typeof(ConfigurationCommand))]
[JsonSerializable(typeof(MemberRecord))]
[JsonSerializable(typeof(ProvenKey))]
internal sealed partial class EpochJson : JsonSerializerContext
{
    /// <inheritdoc cref="ServiceJson.Answers"/>
    public static EpochJson Answers =>
        field ??= new(new(Default.Options) { UnmappedMemberHandling = JsonUnmappedMemberHandling.Skip });

    /// <summary>Serializes a value as indented JSON, for a file that people read.</summary>
    public static string Indent<T>(T value, JsonTypeInfo<T> type)
    {
        var text = new ArrayBufferWriter<byte>();
        using (
            var writer = new Utf8JsonWriter(
                text,
                new()
                {
                    Indented = true,
                    NewLine = "\n",
                    Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
                }
            )
        )
            JsonSerializer.Serialize(writer, value, type);
        return Encoding.UTF8.GetString(text.WrittenSpan) + "\n";
    }
}
