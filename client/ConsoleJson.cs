using System.Text.Encodings.Web;

namespace OrleansPbft.ClientConsole;

/// <summary>Serializes the console's answers, with properties in camel case, and ids as numbers or strings.</summary>
internal static class ConsoleJson
{
    public static readonly JsonSerializerOptions OneLine = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        MaxDepth = 128, // the value of a grain may have 64 levels, and an answer adds its own
        Converters =
        {
            new JsonStringEnumConverter(),
            new WriteAs<View>(static view => view.Number),
            new WriteAs<ReplicaId>(static replica => replica.Index),
            new WriteAs<ReplicaSet>(static replicas => replicas.ToIndexes()),
            new WriteAs<Digest>(static digest => digest.ToHex()),
        },
    };

    public static readonly JsonSerializerOptions Indented = new(OneLine) { WriteIndented = true };

    /// <summary>Serializes records, and puts the members of all of them into one object.</summary>
    public static JsonObject Merge(params object[] records)
    {
        var merged = new JsonObject();
        foreach (var record in records)
        {
            foreach (var (name, value) in JsonSerializer.SerializeToNode(record, OneLine)!.AsObject())
                merged.Add(name, value?.DeepClone());
        }

        return merged;
    }

    private sealed class WriteAs<T>(Func<T, object> convert) : JsonConverter<T>
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            throw new NotSupportedException($"The console only writes {typeToConvert}.");

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            JsonSerializer.Serialize(writer, convert(value), options);
    }
}
