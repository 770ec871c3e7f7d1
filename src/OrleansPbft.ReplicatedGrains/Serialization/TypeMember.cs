namespace OrleansPbft.ReplicatedGrains;

/// <summary>An instance field. A backing field has the attributes of its property.</summary>
/// <param name="Declared">The name of its property or parameter, in camel case, without leading underscores.</param>
/// <param name="Name">Its name in JSON.</param>
/// <param name="StoredName">Its name in states: its <c>[Id]</c>, or else its name.</param>
/// <param name="IsIgnored">True if its declaration excludes it from serialization.</param>
internal sealed record TypeMember(FieldInfo Field, string Declared, string Name, string StoredName, bool IsIgnored)
{
    public const BindingFlags AnyInstance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;
    public const BindingFlags Own = AnyInstance | BindingFlags.DeclaredOnly;

    public string Step { get; } = "." + Name;

    /// <summary>The attribute that hides the member from another serializer, such as JsonIgnore; null for none.</summary>
    public string? IgnoreMark { get; private init; }

    /// <summary>For the value of a union's case, the parameter that declares its nullability and its tuples; otherwise null.</summary>
    public ParameterInfo? Parameter { get; init; }

    /// <summary>Gives a name the empty label, if the name would otherwise be taken for a label in a message.</summary>
    public static string Escape(string name) =>
        name.StartsWith(StoredForm.LabelMark) ? $"{StoredForm.LabelMark}:{name}" : name;

    /// <summary>The member's key in the map of its object.</summary>
    public string KeyFor(ValueUse use) =>
        use switch
        {
            ValueUse.State => StoredName,
            ValueUse.Feed => Escape(Name),
            ValueUse.Json or ValueUse.Record => Name,
            _ => StoredName == Name ? Escape(Name) : $"{StoredForm.LabelMark}{StoredName}:{Name}",
        };

    /// <summary>Lists the fields that a type and its base types declare, those of the first base type first.</summary>
    /// <param name="isForeign">True for the base types whose fields are left out.</param>
    public static IEnumerable<TypeMember> Of(Type type, Func<Type, bool> isForeign) =>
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
                    owner.GetCustomAttributes<RetiredAttribute>().SelectMany(one => KeysOf(one.Name, one.Id, level))
            );

    /// <summary>Lists the keys under which a member with this name, or else with this id, may be stored.</summary>
    /// <param name="level">The number of base classes of the class that has declared the member.</param>
    public static string[] KeysOf(string? name, uint id, int level) =>
        name is [_, ..] ? [name, Normalize(name)] : [StoredNameOf(id, level)];

    /// <summary>Gives a field, its property and its constructor parameter the same name.</summary>
    public static string Normalize(string name)
    {
        if (name[0] == '<')
            name = name[1..name.LastIndexOf('>')];
        return JsonNamingPolicy.CamelCase.ConvertName(
            name.StartsWith("m_", StringComparison.Ordinal) ? name[2..] : name.TrimStart('_')
        );
    }

    private static TypeMember Of(FieldInfo field, int level)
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
        return new(field, declared, name, id is null ? name : StoredNameOf(id.Id, level), isIgnored)
        {
            IgnoreMark = ForeignSerialization.FindIgnoreMark(field) ?? ForeignSerialization.FindIgnoreMark(property),
        };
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
