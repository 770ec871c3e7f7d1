using System.Text.Json.Nodes;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Takes members out of a stored copy of a value, at any depth. No code of the application runs.</summary>
/// <param name="isHidden">Gets the members of an object's class, and one of the object's keys.</param>
internal sealed class MemberFilter(Func<MemberSet, string, bool> isHidden)
{
    private static readonly ConditionalWeakTable<Codec, StrongBox<bool>> Retiring = [];

    /// <summary>Hides what the classes of a message retire. Its keys have both id and name.</summary>
    public static MemberFilter OfRetired { get; } =
        new(
            static (members, key) =>
                Split(key) is var (id, name)
                && (members.Retired.Contains(id) || (IndexOf(members, key) < 0 && members.Retired.Contains(name)))
        );

    /// <summary>True if a type, or a type in it, retires a member.</summary>
    public static bool HasRetired(Codec codec) =>
        Retiring
            .GetValue(codec, static root =>
                new(Codecs.Walk("", root).Any(static part => MemberSet.Of(part.Codec)?.Retired is [_, ..]))
            )
            .Value;

    /// <summary>Finds the member that a key of a stored map stands for; -1 if there is none.</summary>
    public static int IndexOf(MemberSet members, string key) =>
        Split(key) is var (id, name)
        && Array.FindIndex(members.Members, member => member.StoredName == id) is >= 0 and var index
            ? index
            : Array.FindIndex(members.Members, member => member.Name == name);

    /// <summary>Returns the value itself if it has no hidden member.</summary>
    public Payload Apply(Codec codec, Payload value) =>
        JsonNode.Parse(StoredForm.ToJson(value.Bytes)) is { } json && Remove(codec, json)
            ? new(StoredForm.FromJson(Encoding.UTF8.GetBytes(json.ToJsonString())))
            : value;

    private static (string Id, string Name) Split(string key) =>
        key.Split(':', 2) is [[StoredForm.LabelMark, .. var id], var name] ? (id, name) : (key, key);

    /// <returns>True if a member was removed.</returns>
    private bool Remove(Codec codec, JsonNode? json) =>
        (json, codec.Children.Select(static child => child.Codec).ToArray()) switch
        {
            (JsonObject map, _) when codec is IObjectCodec declared => RemoveMembers(declared, map),
            (JsonArray and [_, var elements], [var rows]) when codec.Type.IsArray && codec.Type.GetArrayRank() > 1 =>
                Remove(rows, elements),
            (_, [var inner]) when Nullable.GetUnderlyingType(codec.Type) is not null => Remove(inner, json),
            _ when codec is IObjectCodec => false,
            (JsonArray list, [var element]) => list.Aggregate(false, (any, one) => any | Remove(element, one)),
            (JsonObject map, [_, var element]) => map.Aggregate(false, (any, entry) =>
                any | Remove(element, entry.Value)
            ),
            (JsonArray pairs, [var key, var element]) => pairs
                .OfType<JsonObject>()
                .Aggregate(false, (any, pair) => any | Remove(key, pair["key"]) | Remove(element, pair["value"])),
            _ => false,
        };

    private bool RemoveMembers(IObjectCodec declared, JsonObject map)
    {
        var type = map[MemberSet.Discriminator]?.ToString();
        var members = (declared.Derived.FirstOrDefault(derived => derived.Name == type).Codec ?? declared).Members;
        var hasRemoved = false;
        foreach (var (key, value) in map.Where(static entry => entry.Key != MemberSet.Discriminator).ToArray())
        {
            hasRemoved |= isHidden(members, key)
                ? map.Remove(key)
                : IndexOf(members, key) is >= 0 and var index && Remove(members.FieldCodecs[index], value);
        }

        return hasRemoved;
    }
}
