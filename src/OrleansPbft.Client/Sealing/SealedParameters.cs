using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace OrleansPbft.Client;

/// <summary>Finds the places of sealed values in the arguments of one method, for callers without its types. Thread-safe.</summary>
/// <remarks>
/// The replicas would refuse a plaintext too, but only after all have stored the call. So whatever might be a misplaced
/// secret, such as a misspelled member, is refused here. No message quotes a value or an unknown name.
/// </remarks>
/// <param name="schema">The answer to <see cref="GrainCall.GetSchema"/> for the method.</param>
internal sealed partial class SealedParameters(SchemaLine schema)
{
    private readonly SchemaLine _method = schema.All(SchemaKind.Call).Single();
    private readonly ConcurrentDictionary<string, bool> _hasSealed = new(StringComparer.Ordinal);

    /// <summary>Replaces each <c>sealed&lt;T&gt;</c> in the text of a schema with T.</summary>
    public static string Unwrap(string schema) => SealedType().Replace(schema, "${content}");

    /// <summary>Seals each secret that is not sealed yet.</summary>
    /// <param name="seal">Takes a secret's JSON and its number within the call; null to refuse each plaintext.</param>
    /// <exception cref="PbftSealingException">An argument does not fit its type, or is a refused plaintext.</exception>
    public async Task<GrainCall> SealAsync(GrainCall call, Func<byte[], int, Task<SealedEnvelope>>? seal)
    {
        List<(JsonNode Node, string Type, string Path)> places = [];
        var arguments = new JsonArray([.. call.Args.Select(Parse)]);
        foreach (var (i, argument) in call.Args.Index())
        {
            var parameter = _method.Children.Find(line =>
                argument.Name is null ? line.Key == $"{i}" : line.Name == argument.Name
            ) ?? throw Refuse($"Argument {i + 1}", "has no parameter");
            Walk(arguments[i], parameter.Type!, parameter.Name, places);
        }

        foreach (var (i, (node, type, path)) in places.Index())
        {
            if (SealedEnvelope.FromJson(node.Deserialize<JsonElement>()) is not null)
                continue;
            if (seal is null)
                throw Refuse(path, "must be sealed, but is a plaintext or damaged");
            var secret = new JsonArray(node.DeepClone());
            Walk(secret[0], type, path, places: null);
            node.ReplaceWith(
                (await seal(JsonSerializer.SerializeToUtf8Bytes(secret[0], GrainClient.Json), i)).ToJson()
            );
        }

        return call with
        {
            Args =
            [
                .. call.Args.Select(
                    (argument, i) =>
                        argument with
                        {
                            Json = JsonSerializer.SerializeToUtf8Bytes(arguments[i], GrainClient.Json),
                        }
                ),
            ],
        };
    }

    [GeneratedRegex(@"(?<=[=<,])sealed<(?<content>(?>[^<>]+|(?<open><)|(?<-open>>))*)(?(open)(?!))>")]
    private static partial Regex SealedType();

    [GeneratedRegex(@"^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?\z")]
    private static partial Regex Number();

    private JsonNode? Parse(GrainArgument argument)
    {
        try
        {
            return JsonNode.Parse(argument.Json.Span, documentOptions: new() { AllowDuplicateProperties = false });
        }
        catch (Exception failure) when (failure is JsonException or InvalidOperationException)
        {
            throw Refuse("An argument", "has a member twice, or is not valid Unicode");
        }
    }

    /// <param name="places">Null within a secret, whose whole form is checked, because no replica can do that.</param>
    private void Walk(JsonNode? node, string text, string path, List<(JsonNode, string, string)>? places)
    {
        if (node is null || (places is not null && !HasSealed(text)))
            return;
        var type = SchemaType.Parse(text);
        switch (type, node)
        {
            case ({ Name: SchemaType.Sealed, Arguments: [var content] }, _) when places is not null:
                places.Add((node, content, path));
                break;
            case ({ Name: "list" or "set" or "stack", Arguments: [var element] }, JsonArray items):
                items.ToList().ForEach(item => Walk(item, element, $"{path}[]", places));
                break;
            case ({ Name: ['a', 'r', 'r', ..], Arguments: [var element] }, JsonArray and [JsonArray, var items]):
                Walk(items, $"list<{element}>", path, places);
                break;
            case ({ Name: "map", Arguments: [var key, var value] }, JsonArray):
                Walk(node, $"list<pair<{key},{value}>>", path, places);
                break;
            case ({ Name: "map", Arguments: [var key, var value] }, JsonObject entries) when !HasSealed(key):
                entries.ToList().ForEach(entry => Walk(entry.Value, value, $"{path}[]", places));
                break;
            case (_, JsonObject members) when MembersOf(type, members) is { } declared:
                if (members.Any(member => !declared.Exists(line => line.Json == member.Key)))
                    throw Refuse(
                        path,
                        $"may have only the members {string.Join(", ", declared.Select(static line => line.Json))}"
                    );
                foreach (var line in declared)
                {
                    if (
                        places is null
                        && members[line.Json] is null
                        && !line.Type!.EndsWith('?')
                        && (line.Default is null || members.ContainsKey(line.Json))
                    )
                        throw Refuse($"{path}.{line.Json}", "needs a value");
                    Walk(members[line.Json], line.Type!, $"{path}.{line.Json}", places);
                }

                break;
            case ({ IsNumber: true }, JsonValue)
                when Number().IsMatch($"{node}") && SchemaType.Fits($"{node}".ToUpperInvariant(), type.Name):
                node.ReplaceWith(JsonElement.Parse($"{node}")); // a table has its numbers as text
                break;
            case ({ Name: "single" or "double" }, JsonValue) when $"{node}" is "NaN" or "Infinity" or "-Infinity":
            case ({ Name: "boolean" }, _) when node.GetValueKind() is JsonValueKind.True or JsonValueKind.False:
            case ({ Name: not "boolean", IsNumber: false, Arguments: [] }, _)
                when node.GetValueKind() == JsonValueKind.String && IsText(node, type):
                break;
            default:
                throw Refuse(path, $"is not a valid {text}");
        }
    }

    private bool IsText(JsonNode text, SchemaType type) =>
        type.Name switch
        {
            "char" => Reads<char>(text),
            "guid" => Reads<Guid>(text),
            "byte[]" => Reads<byte[]>(text),
            "dateonly" => Reads<DateOnly>(text),
            "timeonly" => Reads<TimeOnly>(text),
            "datetime" or "datetimeoffset" => Reads<DateTimeOffset>(text),
            "timespan" => Duration.TryParse($"{text}", out _),
            _ => schema.FindType(type.Name) is not { Kind: not SchemaKind.Flags } definition
                || definition.Find(SchemaKind.Value, $"{text}") is not null,
        };

    private static bool Reads<T>(JsonNode text)
    {
        try
        {
            return text.Deserialize<T>() is not null;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>Lists the members that an object may have; null if the type has no objects, or not this one.</summary>
    private List<SchemaLine>? MembersOf(SchemaType type, JsonObject value)
    {
        const string Discriminator = "$type";
        if (type.Name is "pair" or "tuple")
            return
            [
                .. type.Arguments.Select(
                    (element, i) =>
                        Member(
                            type.Name is "pair" ? (i == 0 ? "key" : "value")
                                : i == 7 ? "rest"
                                : $"item{i + 1}",
                            $"{element.TrimEnd('?')}?"
                        )
                ),
            ];
        if (schema.FindType(type.Name) is not { Kind: SchemaKind.Class } definition)
            return null;
        if (!value.ContainsKey(Discriminator) || !definition.All(SchemaKind.Derived).Any())
            return [.. definition.All(SchemaKind.Member)];
        return
            schema.FindType(definition.Find(SchemaKind.Derived, $"{value[Discriminator]}")?.Type ?? "") is { } derived
            ? [Member(Discriminator, "string"), .. derived.All(SchemaKind.Member)]
            : null;

        static SchemaLine Member(string name, string type) => new(SchemaKind.Member, name) { Type = type };
    }

    private bool HasSealed(string type) =>
        _hasSealed.GetOrAdd(type, _ =>
            schema
                .WithTypes(new(SchemaKind.Parameter, "") { Type = type })
                .SelectMany(static line => line.Children.Append(line))
                .Any(static line => SchemaType.NamesIn(line.Type).Contains(SchemaType.Sealed))
        );

    private PbftSealingException Refuse(string path, string problem) =>
        new(
            $"{path} of {schema.Key}.{_method.Key} {problem}. Nothing was sent to the replicas. See 'pbft docs secrets'."
        );
}
