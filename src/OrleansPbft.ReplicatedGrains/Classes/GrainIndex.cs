using System.Linq.Expressions;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A property with an <see cref="IndexedAttribute"/>.</summary>
/// <remarks>An <em>index term</em> is the ordered encoding of the property's value. No term is a prefix of another.</remarks>
internal sealed class GrainIndex(GrainClass grain, PropertyInfo property)
{
    /// <summary>The longest part in a query. A term keeps one character more, which decides every comparison with it.</summary>
    public const int MaxQueryChars = 256;

    private const int MaxParts = 8; // so that a term and a grain's key fit the key of a row

    private readonly Type _type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
    private readonly IndexedAttribute? _attribute = property.GetCustomAttribute<IndexedAttribute>(inherit: false);
    private readonly AllowReadAttribute[] _readers =
    [
        .. property.GetCustomAttributes<AllowReadAttribute>(inherit: false),
    ];

    private bool? _hasNullableParts;

    public GrainClass Grain => grain;

    public string Name => property.Name;

    public KeyLayout Layout => field ??= KeyLayout.OfFlattened(_type, grain.Codecs, MaxQueryChars);

    public IndexParts Parts => field ??= IndexPartRules.Of(property, Layout);

    /// <summary>True if a part can be null while another is not. Annotations do not count, because nothing enforces them.</summary>
    public bool HasNullableParts => _hasNullableParts ??= Layout.Parts.Length > 1 && HasReference(_type);

    /// <summary>The names of the class and the index, and a digest of the type, the version and the code.</summary>
    public string Definition
    {
        get
        {
            var text = string.Create(CultureInfo.InvariantCulture, $"{_attribute!.Version}\n{Code}");
            return $"{this}/{Digest.Of(Encoding.UTF8.GetBytes(text)).ToHex()[..32]}";
        }
    }

    public IndexContract Contract
    {
        get
        {
            var parts = Layout.Parts;
            var names = parts is [_]
                ? [Name]
                : property.GetCustomAttribute<TupleElementNamesAttribute>()?.TransformNames;
            var isNamed =
                names?.Count == parts.Length && (parts is [_] || OrderedKey.FieldsOf(_type).Length == parts.Length);
            return new(
                Name,
                [
                    .. parts.Select(
                        (part, i) =>
                            new PartContract(
                                (isNamed ? names![i] : null) ?? part.Name,
                                TypeNames.Describe(part.Codec.Type)
                            )
                    ),
                ]
            );
        }
    }

    public string GetterName => field ??= $"the index {this}";

    private GetterCode Code => field ??= new(grain, property.GetMethod!);

    private Action<IGrainInstance, object?[]> GetParts => field ??= Compile();

    public static GrainIndex[] AllOf(GrainClass grain) =>
        [
            .. TypeNames
                .AncestorsOf(grain.Type)
                .Concat(grain.Type.GetInterfaces())
                .SelectMany(static owner => owner.GetProperties(TypeMember.Own | BindingFlags.Static))
                .Where(static candidate =>
                    candidate.IsDefined(typeof(IndexedAttribute), inherit: false)
                    || candidate.IsDefined(typeof(AllowReadAttribute), inherit: false)
                )
                .Select(marked => new GrainIndex(grain, marked))
                .OrderBy(static index => index.Name, StringComparer.Ordinal),
        ];

    /// <summary>Reads the names of the class and the index in a <see cref="Definition"/>.</summary>
    public static (string Grain, string Index) NamesIn(string definition)
    {
        var dot = definition.LastIndexOf('.');
        return (definition[..dot], definition[(dot + 1)..definition.LastIndexOf('/')]);
    }

    /// <summary>Returns why the property cannot be indexed; null if it can.</summary>
    public string? FindProblem()
    {
        if (_attribute is null)
            return "has [AllowRead], but is not an index. Add [Indexed], or move the rule to the class.";
        if (property.GetMethod is not { IsStatic: false } || property.GetIndexParameters() is not [])
            return "is [Indexed], so it must be an instance property with a getter.";
        if (!OrderedKey.Supports(_type))
            return $"has the type {TypeNames.Describe(_type)}, which has no stored order. Use a string, an integer, a decimal, an enum, a Guid or a date, or a tuple or record struct of these.";
        if (Layout.Parts.Length > MaxParts)
            return $"has {Layout.Parts.Length} parts, and an index may have {MaxParts}.";
        if (_readers.Any(static rule => rule.Data != GrainData.Keys))
            return "is an index, which returns keys. Write [AllowRead(GrainData.Keys)] on it.";
        if (_readers.Any(static rule => rule.OwnerOnly) && Layout.Parts[0].Codec.Type != typeof(string))
            return "has OwnerOnly, so its first part must be a string that names the owner.";
        return Code.Problem;
    }

    /// <param name="owner">The first part, if the query fixes it; otherwise null.</param>
    public bool AllowsQuery(ClientInfo? client, string? owner) =>
        (
            grain.AllowsRead(GrainData.Keys, client, isOwner: false)
            && grain.AllowsRead(GrainData.State, client, isOwner: false)
        ) || _readers.Any(rule => rule.Allows(GrainData.Keys, client, OwnerRows.Matches(owner, client)));

    /// <summary>Runs the getter, and returns each part of its value.</summary>
    public object?[] ReadParts(IGrainInstance instance)
    {
        var parts = new object?[Layout.Parts.Length];
        GetParts(instance, parts);
        return parts;
    }

    /// <summary>Returns null if the grain is not to be listed, because all parts are null.</summary>
    /// <param name="listsNulls">True if a grain is listed while only some parts are null.</param>
    public static string? TermOf(object?[] parts, bool listsNulls) =>
        parts.Count(static part => part is null) >= (listsNulls ? parts.Length : 1)
            ? null
            : string.Concat(Array.ConvertAll(parts, part => Encode(part, listsNulls)));

    public override string ToString() => $"{grain.Name}.{Name}";

    private static bool HasReference(Type type) =>
        OrderedKey.FieldsOf(type).Any(static part => !part.FieldType.IsValueType || HasReference(part.FieldType));

    /// <summary>No text fails here, because whoever chooses a text could otherwise keep its grain out of the index.</summary>
    private static string Encode(object? part, bool listsNulls)
    {
        if (part is null)
            return OrderedKey.Terminator;
        var text = OrderedKey.Encode(part);
        if (text.Length > MaxQueryChars)
            text = text[..(MaxQueryChars + (char.IsSurrogatePair(text, MaxQueryChars) ? 2 : 1))];
        if (!ServiceState.IsUnicode(text))
            text = Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text));

        GrainMeter.ChargeEncoded(text.Length);
        return OrderedKey.Escape(listsNulls ? OrderedKey.AfterNull(text) : text) + OrderedKey.Terminator;
    }

    /// <summary>Compiles a method that stores each part of the value in an array, so that a write needs no reflection.</summary>
    private Action<IGrainInstance, object?[]> Compile()
    {
        var instance = Expression.Parameter(typeof(IGrainInstance));
        var parts = Expression.Parameter(typeof(object[]));
        var count = 0;
        var body = Store(Expression.Property(Expression.Convert(instance, grain.Type), property), _type);
        return Expression.Lambda<Action<IGrainInstance, object?[]>>(body, instance, parts).Compile();

        Expression Store(Expression value, Type type)
        {
            var boxed = Expression.Convert(value, typeof(object));
            if (OrderedKey.FieldsOf(type) is not [_, ..] fields)
                return Expression.Assign(Expression.ArrayAccess(parts, Expression.Constant(count++)), boxed);

            var whole = Expression.Variable(typeof(object));
            var stores = Array.ConvertAll(fields, part =>
                Store(Expression.Field(Expression.Convert(whole, type), part), part.FieldType)
            );
            var hasValue = Expression.ReferenceNotEqual(Expression.Assign(whole, boxed), Expression.Constant(null));
            return Expression.Block([whole], Expression.IfThen(hasValue, Expression.Block(stores)));
        }
    }
}
