namespace OrleansPbft.ReplicatedGrains;

/// <summary>The interface of a replicated grain: its name, and the format of its keys.</summary>
internal sealed class GrainInterface
{
    public const int MaxKeyChars = 1024;

    private static readonly ConditionalWeakTable<Type, GrainInterface> Known = [];

    private static readonly ConditionalWeakTable<Type, GrainInterface[]> OfReferences = [];

    private static readonly (Type Marker, string Name)[] KeyTypes =
    [
        (typeof(IGrainWithStringKey), nameof(String)),
        (typeof(IGrainWithIntegerKey), nameof(Int64)),
        (typeof(IGrainWithGuidKey), nameof(Guid)),
        (typeof(IGrainWithIntegerCompoundKey), "Int64+String"),
        (typeof(IGrainWithGuidCompoundKey), "Guid+String"),
    ];

    private GrainInterface(Type type)
    {
        Type = type;
        Name = TypeNames.AliasOf(type) ?? (type.Name is ['I', >= 'A' and <= 'Z', ..] ? type.Name[1..] : type.Name);
        IsPrivate = PrivateAttribute.IsOn(type);
        var keys = Array.FindAll(KeyTypes, kind => type.IsAssignableTo(kind.Marker));
        KeyType = keys is [var first, ..] ? first.Name : nameof(String);
        IsInteger = KeyType.StartsWith(nameof(Int64), StringComparison.Ordinal);
        Problem =
            keys.Length > 1
                ? $"{type.Name} has {keys.Length} kinds of keys. Let it extend only one of {string.Join(" and ", keys.Select(static kind => kind.Marker.Name))}."
            : Name.Length == 0 || Name.AsSpan().ContainsAny("/~")
                ? $"The grain '{Name}' must have a name without / and ~. Give {type.Name} another [Alias]."
            : type.IsGenericType
                ? $"{TypeNames.Describe(type)} is generic, which the interface of a replicated grain cannot be. Derive an interface for each type argument."
            : null;
    }

    public Type Type { get; }

    /// <summary>The name of the grain type: the interface's <c>[Alias]</c>, or else its name without the leading I.</summary>
    public string Name { get; }

    /// <summary><c>String</c>, <c>Int64</c> or <c>Guid</c>, followed by <c>+String</c> for a compound key.</summary>
    public string KeyType { get; }

    /// <summary>True if only the hosts of circles run the grain (<see cref="PrivateAttribute"/>).</summary>
    public bool IsPrivate { get; }

    /// <summary>The reason why a grain class cannot use this interface; null if the interface is valid.</summary>
    public string? Problem { get; }

    private bool IsInteger { get; }

    /// <exception cref="OperationRejectedException">The type is not the interface of a replicated grain.</exception>
    public static GrainInterface Of(Type type) =>
        Known.GetValue(type, static type =>
            type.IsInterface && type.IsAssignableTo(typeof(IReplicatedGrain))
                ? new(type)
                : throw new OperationRejectedException(
                    $"{type.Name} is not a replicated grain. Use an interface that extends {nameof(IReplicatedGrain)}."
                )
        );

    /// <summary>Finds the replicated grain interface of an Orleans grain reference type; null unless there is exactly one.</summary>
    public static GrainInterface? OfReference(Type type) =>
        OfReferences.GetValue(type, static type => Array.ConvertAll(LeavesOf(type), Of)) is [var only] ? only : null;

    /// <summary>
    /// Finds the interface that names a grain class. Among several, <c>IFoo</c> is chosen for the class <c>Foo</c>, or
    /// else the first interface.
    /// </summary>
    public static GrainInterface OfClass(Type type)
    {
        var leaves = Array.ConvertAll(LeavesOf(type), Of);
        return Array.Find(leaves, leaf => leaf.Type.Name == $"I{type.Name}") ?? leaves[0];
    }

    /// <summary>
    /// Lists the interfaces of a class that extend <see cref="IReplicatedGrain"/>, and their base interfaces outside of
    /// .NET and Orleans.
    /// </summary>
    public static Type[] AllOf(Type type)
    {
        var replicated = Array.FindAll(type.GetInterfaces(), static contract =>
            contract.IsAssignableTo(typeof(IReplicatedGrain))
        );
        return Array.FindAll(type.GetInterfaces(), contract =>
            contract != typeof(IReplicatedGrain)
            && !TypeNames.IsOfPlatform(contract)
            && replicated.Any(contract.IsAssignableFrom)
        );
    }

    /// <summary>
    /// Finds or emits an interface that extends all grain interfaces of a class, because a proxy can implement only one
    /// interface.
    /// </summary>
    public static Type UnionOf(Type type)
    {
        var leaves = LeavesOf(type);
        if (leaves is [var only])
            return only;
        var name = OfClass(type).Type.Name;
        var union = AssemblyBuilder
            .DefineDynamicAssembly(new($"{type.FullName}.Interfaces"), AssemblyBuilderAccess.Run)
            .DefineDynamicModule(name)
            .DefineType(name, TypeAttributes.Public | TypeAttributes.Interface | TypeAttributes.Abstract);
        Array.ForEach(leaves, union.AddInterfaceImplementation);
        return union.CreateType();
    }

    /// <summary>Lists the most derived interfaces in <see cref="AllOf"/>.</summary>
    public static Type[] LeavesOf(Type type)
    {
        var all = AllOf(type);
        return Array.FindAll(all, contract => !all.Any(other => other != contract && contract.IsAssignableFrom(other)));
    }

    /// <summary>Joins the parts of a key. As in Orleans, a blank extension is ignored.</summary>
    public static string FormatKey(object key, string? extension = null)
    {
        var primary = Convert.ToString(key, CultureInfo.InvariantCulture)!;
        return string.IsNullOrWhiteSpace(extension) ? primary : $"{primary}+{extension}";
    }

    /// <summary>Returns the canonical form of a key, so that all callers reach the same grain.</summary>
    /// <exception cref="OperationRejectedException">The key is not valid for this grain type.</exception>
    public string Normalize(string key)
    {
        if (key.Length > MaxKeyChars)
            throw new OperationRejectedException(
                $"A grain key must be at most {MaxKeyChars} characters long, not {key.Length}."
            );
        ServiceState.RequireUnicode(key, "The key of a grain");
        if (KeyType == nameof(String) || (IsInteger && IsPlainNumber(key)))
            return key;
        var (primary, extension) = Split(key);
        return FormatKey(primary, extension);
    }

    public IdSpan ToIdSpan(string key) =>
        KeyType == nameof(String)
            ? IdSpan.Create(key)
            : Split(key) switch
            {
                (long number, var extension) => GrainIdKeyExtensions.CreateIntegerKey(number, extension),
                var (guid, extension) => GrainIdKeyExtensions.CreateGuidKey((Guid)guid, extension),
            };

    /// <summary>Converts a key in Orleans' format to the grain's type name and key as text, such as <c>Account/alice</c>.</summary>
    public GrainPath PathOf(IdSpan key)
    {
        if (KeyType == nameof(String))
            return new(Name, key.ToString() ?? "");
        var id = GrainId.Create(GrainType.Create(Name), key);
        string? extension;
        object primary = IsInteger ? id.GetIntegerKey(out extension) : id.GetGuidKey(out extension);
        return new(Name, FormatKey(primary, extension));
    }

    private static bool IsPlainNumber(string key) =>
        key is [not '0', ..] and { Length: <= 18 } && !key.AsSpan().ContainsAnyExceptInRange('0', '9');

    private (object Primary, string? Extension) Split(string key)
    {
        var plus = KeyType.Contains('+', StringComparison.Ordinal) ? key.IndexOf('+') : -1;
        var (primary, extension) = plus < 0 ? (key, null) : (key[..plus], key[(plus + 1)..]);
        if (IsInteger && long.TryParse(primary, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var n))
            return (n, extension);
        if (!IsInteger && Guid.TryParse(primary, out var guid))
            return (guid, extension);
        throw new OperationRejectedException(
            $"The key of a grain {Name} is of the type {KeyType}, which '{key}' is not."
        );
    }

    /// <summary>Gets the path of a grain instance, of one of our references, or of an Orleans grain reference.</summary>
    public static GrainPath PathOf(IAddressable grain) =>
        grain is IGrainPathSource own ? own.Path
        : grain is GrainReference reference && OfReference(reference.GetType()) is { } contract
            ? contract.PathOf(reference.GrainId.Key)
        : throw new CodecException("is not a reference to a replicated grain. Get one from GetGrain.");
}
