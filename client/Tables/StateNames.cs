namespace OrleansPbft.ClientConsole.Tables;

/// <summary>
/// Reads the JSON of a stored value by its schema, as the grain would: with names in place of ids, with the recorded
/// defaults of new members, and without retired members. A value that has its names already stays as it is.
/// </summary>
internal sealed class StateNames(SchemaLine grain)
{
    private const string Discriminator = "$type";

    private readonly Dictionary<string, (SchemaType Type, SchemaLine? Definition)> _types = new(StringComparer.Ordinal);

    /// <exception cref="InvalidDataException">The value lacks a member whose default is not recorded.</exception>
    public JsonNode? Apply(JsonElement value, string typeText)
    {
        if (value.ValueKind is not (JsonValueKind.Object or JsonValueKind.Array))
            return JsonValue.Create(value);
        if (!_types.TryGetValue(typeText, out var known) && SchemaType.Parse(typeText) is var parsed)
            _types[typeText] = known = (parsed, grain.FindType(parsed.Name));
        return (known.Type, value.ValueKind) switch
        {
            (_, JsonValueKind.Object) when known.Definition is { } definition => ApplyToObject(value, definition),
            ({ Name: "map", Arguments: [_, var item] }, JsonValueKind.Object) => ApplyToEach(value, _ => item),
            ({ Name: "map", Arguments: [var key, var item] }, _) => ApplyToList(value, $"pair<{key},{item}>"),
            ({ Name: "pair" or "tuple", Arguments: var parts }, JsonValueKind.Object) => ApplyToEach(value, index =>
                parts[index]
            ),
            ({ Name: "list" or "set" or "stack", Arguments: [var item] }, JsonValueKind.Array) => ApplyToList(
                value,
                item
            ),
            // An array with several dimensions has its lengths, and then its elements.
            ({ Arguments: [var item] }, JsonValueKind.Array) => new JsonArray(
                ApplyToList(value[0], "int32"),
                ApplyToList(value[1], item)
            ),
            _ => JsonSerializer.SerializeToNode(value),
        };
    }

    private JsonArray ApplyToList(JsonElement list, string type) =>
        new([.. list.EnumerateArray().Select(item => Apply(item, type))]);

    private JsonObject ApplyToEach(JsonElement map, Func<int, string> typeAt) =>
        new(
            map.EnumerateObject()
                .Select((entry, index) => KeyValuePair.Create(entry.Name, Apply(entry.Value, typeAt(index))))
        );

    private JsonObject ApplyToObject(JsonElement value, SchemaLine definition)
    {
        JsonObject named = [];
        if (definition.All(SchemaKind.Derived).Any() && value.TryGetProperty(Discriminator, out var name))
        {
            named[Discriminator] = name.GetString();
            definition = definition.Find(SchemaKind.Derived, name.GetString()!) is { Type: { } derived }
                ? grain.FindType(derived)!
                : throw new InvalidDataException($"its schema has no class {name}");
        }

        foreach (var member in definition.All(SchemaKind.Member))
        {
            var stored =
                value.TryGetProperty(member.Key, out var found) || value.TryGetProperty(member.Json, out found) ? found
                : SchemaLine.IsValue(member.Default) ? JsonElement.Parse(member.Default!)
                : throw new InvalidDataException($"the default of {definition.Name}.{member.Json} is not stored");
            named[member.Json] = Apply(stored, member.Type!);
        }

        return named;
    }
}
