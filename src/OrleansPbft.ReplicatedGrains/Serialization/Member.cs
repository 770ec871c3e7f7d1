using System.Globalization;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An instance field. A backing field has the attributes of its property.</summary>
/// <param name="Declared">The name of its property or parameter, in camel case, without leading underscores.</param>
/// <param name="Name">Its name in arguments, results and events.</param>
/// <param name="StoredName">Its name in states: its <c>[Id]</c>, or else its name.</param>
/// <param name="IsIgnored">True if its declaration asks that it is not kept.</param>
internal sealed record Member(FieldInfo Field, string Declared, string Name, string StoredName, bool IsIgnored)
{
    public const BindingFlags AnyInstance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;
    public const BindingFlags Own = AnyInstance | BindingFlags.DeclaredOnly;

    public string Step { get; } = "." + Name;

    public JsonEncodedText EncodedName { get; } = JsonEncodedText.Encode(Name);

    public JsonEncodedText EncodedStoredName { get; } = JsonEncodedText.Encode(StoredName);

    /// <summary>Lists the fields that a type and its base types declare, those of the first base type first.</summary>
    /// <param name="isForeign">True for the base types whose fields are left out.</param>
    public static IEnumerable<Member> Of(Type type, Func<Type, bool> isForeign) =>
        LevelsOf(type, isForeign)
            .SelectMany(
                static (owner, level) =>
                    owner.GetFields(Own).OrderBy(static field => field.MetadataToken).Select(field => Of(field, level))
            );

    /// <summary>Lists the stored names that a type and its base types have retired.</summary>
    /// <inheritdoc cref="Of(Type, Func{Type, bool})"/>
    public static IEnumerable<string> RetiredBy(Type type, Func<Type, bool> isForeign) =>
        LevelsOf(type, isForeign)
            .SelectMany(
                static (owner, level) =>
                    owner
                        .GetCustomAttributes<RetiredAttribute>()
                        .SelectMany<RetiredAttribute, string>(one =>
                            one.Name is [_, ..] name ? [name, Normalize(name)] : [StoredNameOf(one.Id, level)]
                        )
            );

    /// <summary>Gives a field, its property and its constructor parameter the same name.</summary>
    public static string Normalize(string name)
    {
        if (name[0] == '<')
            name = name[1..name.LastIndexOf('>')];
        return JsonNamingPolicy.CamelCase.ConvertName(
            name.StartsWith("m_", StringComparison.Ordinal) ? name[2..] : name.TrimStart('_')
        );
    }

    private static Member Of(FieldInfo field, int level)
    {
        var declared = Normalize(field.Name);
        var owner = field.DeclaringType!;
        var property = Array.Find(owner.GetProperties(Own), one => Normalize(one.Name) == declared);
        var parameters = owner
            .GetConstructors(Own)
            .SelectMany(static one => one.GetParameters())
            .Where(one => Normalize(one.Name!) == declared);
        var id = field.GetCustomAttribute<IdAttribute>()
            ?? property?.GetCustomAttribute<IdAttribute>()
            ?? parameters
                .Select(static one => one.GetCustomAttribute<IdAttribute>())
                .FirstOrDefault(static one => one is not null);
        var name = (
            field.GetCustomAttribute<JsonPropertyNameAttribute>()
            ?? property?.GetCustomAttribute<JsonPropertyNameAttribute>()
        )?.Name
            ?? declared;
        var isIgnored = field.IsDefined(typeof(NonSerializedAttribute));
        return new(field, declared, name, id is null ? name : StoredNameOf(id.Id, level), isIgnored);
    }

    /// <summary>As in Orleans, each class of a hierarchy has ids of its own.</summary>
    private static string StoredNameOf(uint id, int level) =>
        string.Create(CultureInfo.InvariantCulture, $"{new string('+', level)}{id}");

    private static Stack<Type> LevelsOf(Type type, Func<Type, bool> isForeign)
    {
        var levels = new Stack<Type>();
        for (var owner = type; owner is not null && !isForeign(owner); owner = owner.BaseType)
            levels.Push(owner);
        return levels;
    }
}

/// <summary>Writes and reads fields as the members of a JSON object. No getter or setter runs.</summary>
internal sealed class MemberSet
{
    /// <summary>The member that names a derived type.</summary>
    public const string Discriminator = "$type";

    private readonly Dictionary<string, int> _indexes = new(StringComparer.Ordinal);
    private readonly Lazy<Codec[]> _codecs;

    /// <param name="retired">The names of members that are skipped.</param>
    public MemberSet(IEnumerable<Member> members, Codecs codecs, IEnumerable<string>? retired = null)
    {
        Retired = [.. (retired ?? []).Distinct().Order(StringComparer.Ordinal)];
        Members = [.. members];
        _codecs = new(() => Array.ConvertAll(Members, member => codecs.Of(member.Field.FieldType)));
        foreach (var (index, member) in Members.Index())
        {
            // A state from before the member had an id has its name.
            var clash = Register(member.Name, index) ?? Register(member.StoredName, index);
            if (clash is not null)
                Problem =
                    $"has the members {clash.Field.Name} and {member.Field.Name} with the same name or id. Give one of them another [JsonPropertyName] or [Id].";
            if (Retired.Contains(member.Name) || Retired.Contains(member.StoredName))
                Problem =
                    $"has the member {member.Name}, and also retires its name or id. To keep its values, remove [Retired]. To begin empty, give the new member another name and id.";
        }
    }

    public Member[] Members { get; }

    public string[] Retired { get; }

    /// <inheritdoc cref="Codec.Problem"/>
    public string? Problem { get; }

    /// <inheritdoc cref="Codec.Children"/>
    public IEnumerable<(string Step, Codec Codec)> Children =>
        Members.Select(static member => member.Step).Zip(_codecs.Value);

    /// <inheritdoc cref="Codec.Shape"/>
    public string Shape =>
        $"{{ {string.Join(", ", Members.Select(static one => $"{(one.StoredName == one.Name ? "" : $"[{one.StoredName}] ")}{one.Name}: {TypeNames.Describe(one.Field.FieldType)}"))} }}";

    public void Write(ValueWriter writer, object value, string? discriminator = null)
    {
        if (Problem is not null)
            throw new CodecException(Problem);
        writer.Json.WriteStartObject();
        if (discriminator is not null)
            writer.Json.WriteString(Discriminator, discriminator);
        for (var i = 0; i < Members.Length; i++)
        {
            writer.Json.WritePropertyName(writer.IsStored ? Members[i].EncodedStoredName : Members[i].EncodedName);
            writer.Write(_codecs.Value[i], Members[i].Field.GetValue(value), Members[i].Step);
        }

        writer.Json.WriteEndObject();
    }

    /// <summary>Reads a value for each member. It is <see cref="Missing.Value"/> if the JSON has none.</summary>
    /// <param name="isDerived">True if the object has a <see cref="Discriminator"/>.</param>
    public object?[] Read(ValueReader reader, ref Utf8JsonReader json, bool isDerived = false)
    {
        var values = new object?[Members.Length];
        values.AsSpan().Fill(Missing.Value);
        for (var i = -1; json.Read() && json.TokenType == JsonTokenType.PropertyName; )
        {
            // Members are usually in their order.
            if (++i >= Members.Length || !json.ValueSpan.SequenceEqual(Members[i].EncodedStoredName.EncodedUtf8Bytes))
            {
                var name = ValueReader.Text(ref json);
                if (
                    (isDerived && name == Discriminator)
                    || Retired.Contains(name)
                    || (reader.SkipsUnknown && !_indexes.ContainsKey(name))
                )
                {
                    json.Skip();
                    i--;
                    continue;
                }

                if (!_indexes.TryGetValue(name, out i))
                    throw new CodecException(
                        $"has no member '{name[..Math.Min(name.Length, 100)]}', only: {string.Join(", ", Members.Select(static one => one.Name))}."
                    );
            }

            if (values[i] is not Missing)
                throw new CodecException($"has the member '{Members[i].Name}' twice.");
            json.Read();
            values[i] = reader.Read(_codecs.Value[i], ref json, Members[i].Step);
        }

        return values;
    }

    /// <summary>Sets the fields that have a value. The others keep theirs.</summary>
    public void Assign(object target, object?[] values)
    {
        for (var i = 0; i < Members.Length; i++)
        {
            if (values[i] is not Missing)
                Members[i].Field.SetValue(target, values[i]);
        }
    }

    /// <summary>Maps a name to a member. Returns the other member that has this name already, if any.</summary>
    private Member? Register(string name, int index) =>
        _indexes.TryAdd(name, index) || _indexes[name] == index ? null : Members[_indexes[name]];
}
