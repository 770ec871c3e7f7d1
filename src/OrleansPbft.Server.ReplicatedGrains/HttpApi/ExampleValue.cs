namespace OrleansPbft.Server;

/// <summary>Makes up a value that shows the JSON form of a type. No code of the application runs.</summary>
internal sealed class ExampleValue
{
    /// <summary>Further objects are null. Classes that refer to each other could otherwise give a huge example.</summary>
    private const int MaxObjects = 20;

    private readonly HashSet<Codec> _enclosing = [];
    private int _objects;

    public static JsonElement Of(Codec codec) => JsonSerializer.SerializeToElement(new ExampleValue().Create(codec));

    private static JsonArray ArrayOf(JsonNode? element) => element is null ? [] : [element];

    private static JsonNode? CreateScalar(Codec codec)
    {
        if (codec is ISealedCodec)
            return new JsonObject
            {
                [SealedEnvelope.ReadersMember] = new JsonArray(),
                [SealedEnvelope.BytesMember] = "",
            };
        if (codec.Type.IsValueType)
            return JsonNode.Parse(ValueWriter.ToJson(codec, Activator.CreateInstance(codec.Type), "An example").Span);
        if (codec.Type.IsAssignableTo(typeof(IReplicatedGrain)))
            return $"{GrainInterface.Of(codec.Type).Name}/KEY";
        return codec.Type == typeof(string) ? "text" : "";
    }

    private JsonNode? Create(Codec codec)
    {
        if (codec is IEnumCodec constants)
            return constants.Names.FirstOrDefault("0");
        if (codec is IObjectCodec declared)
        {
            if (++_objects > MaxObjects || !_enclosing.Add(codec))
                return null;
            var example = CreateObject(declared);
            _enclosing.Remove(codec);
            return example;
        }

        return codec.Children.Select(static child => child.Codec).ToArray() switch
        {
            [var value] when Nullable.GetUnderlyingType(codec.Type) is not null => Create(value),
            [_] when codec.Type is { IsArray: true, IsSZArray: false } => new JsonArray(
                JsonSerializer.SerializeToNode(new int[codec.Type.GetArrayRank()]),
                new JsonArray()
            ),
            [var element] => ArrayOf(Create(element)),
            [{ Token: JsonValueKind.Undefined } key, var value] => ArrayOf(
                new JsonObject { ["key"] = Create(key), ["value"] = Create(value) }
            ),
            [var key, var value] => new JsonObject { [$"{Create(key)}"] = Create(value) },
            _ => CreateScalar(codec),
        };
    }

    private JsonObject CreateObject(IObjectCodec codec)
    {
        JsonObject example = [];
        if (codec is { IsAbstract: true, Derived: [var (discriminator, derived), ..] })
        {
            example[MemberSet.Discriminator] = discriminator;
            codec = derived;
        }

        foreach (var (member, child) in codec.Members.Members.Zip(codec.Members.Children))
            example[member.Name] = Create(child.Codec);
        return example;
    }
}
