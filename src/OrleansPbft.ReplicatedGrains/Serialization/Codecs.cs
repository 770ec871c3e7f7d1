namespace OrleansPbft.ReplicatedGrains;

/// <summary>Chooses the codec of each type that the grains of one assembly use. Thread-safe.</summary>
internal sealed class Codecs
{
    private static readonly ConditionalWeakTable<Assembly, Codecs> ByAssembly = [];

    private static readonly Dictionary<Type, Codec> Scalars = new Codec[]
    {
        new IntegerCodec<byte>(),
        new IntegerCodec<sbyte>(),
        new IntegerCodec<short>(),
        new IntegerCodec<ushort>(),
        new IntegerCodec<int>(),
        new IntegerCodec<uint>(),
        new IntegerCodec<long>(),
        new IntegerCodec<ulong>(),
        new IntegerCodec<Int128>(),
        new IntegerCodec<UInt128>(),
        new FloatCodec<float>(),
        new FloatCodec<double>(),
        new DecimalCodec(),
        new BooleanCodec(),
        new BytesCodec(),
        new GuidCodec(),
        new TimeSpanCodec(),
        new DateTimeOffsetCodec(),
        new DateOnlyCodec(),
        new TimeOnlyCodec(),
        new UriCodec(),
        new StringCodec(),
        new CharCodec(),
        new DateTimeCodec(),
        new BigIntegerCodec(),
        new ClientIdCodec(),
        new CommitmentCodec(),
        new FileReferenceCodec(),
    }.ToDictionary(static codec => codec.Type);

    // Each declared collection, and what it is read back as.
    private static readonly Dictionary<Type, Type> Collections = new (Type Created, Type[] Interfaces)[]
    {
        (
            typeof(List<>),
            [
                typeof(IList<>),
                typeof(ICollection<>),
                typeof(IReadOnlyList<>),
                typeof(IReadOnlyCollection<>),
                typeof(IEnumerable<>),
            ]
        ),
        (typeof(HashSet<>), [typeof(ISet<>), typeof(IReadOnlySet<>)]),
        (typeof(Dictionary<,>), [typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>)]),
        (typeof(SortedSet<>), []),
        (typeof(SortedDictionary<,>), []),
        (typeof(SortedList<,>), []),
        (typeof(Queue<>), []),
        (typeof(Stack<>), []),
        (typeof(LinkedList<>), []),
        (typeof(ImmutableArray<>), []),
        (typeof(ImmutableList<>), []),
        (typeof(ImmutableStack<>), []),
        (typeof(ImmutableHashSet<>), []),
        (typeof(ImmutableDictionary<,>), []),
        (typeof(ImmutableSortedSet<>), []),
        (typeof(ImmutableSortedDictionary<,>), []),
    }
        .SelectMany(static one => one.Interfaces.Append(one.Created).Select(declared => (declared, one.Created)))
        .ToDictionary();

    private readonly ConcurrentDictionary<Type, Codec> _codecs = new();
    private readonly Assembly _assembly;

    private Codecs(Assembly assembly) => _assembly = assembly;

    /// <summary>Gets the codecs that also know the derived types which this assembly declares.</summary>
    public static Codecs For(Assembly assembly) => ByAssembly.GetValue(assembly, static assembly => new(assembly));

    /// <summary>The classes of a journal's events that can stand for a type.</summary>
    public IEnumerable<Type> ClassesFor(Type type) =>
        this.EventsOf(type).Select(static one => one.Type).Where(one => Of(one) is IObjectCodec { IsAbstract: false });

    /// <summary>Gets the codec of a type. If its values cannot be kept, <see cref="Codec.Problem"/> says why.</summary>
    public Codec Of(Type type) => _codecs.GetOrAdd(type, static (type, codecs) => codecs.Create(type), this);

    /// <inheritdoc cref="Of(Type)"/>
    public Codec<T> Of<T>() => (Codec<T>)Of(typeof(T));

    /// <summary>Lists a codec and all codecs below it, each once, with the path that first leads to it.</summary>
    public static IEnumerable<(string Path, Codec Codec)> Walk(string path, Codec root)
    {
        const int MaxTypes = 10_000; // a generic type can expand without end
        var seen = new HashSet<Codec> { root };
        var pending = new Queue<(string Path, Codec Codec)>([(path, root)]);
        while (seen.Count < MaxTypes && pending.TryDequeue(out var parent))
        {
            yield return parent;
            foreach (var (step, child) in parent.Codec.Children.Where(child => seen.Add(child.Codec)))
                pending.Enqueue((parent.Path + step, child));
        }
    }

    /// <summary>The classes whose objects can stand where <paramref name="type"/> is declared.</summary>
    public IEnumerable<Type> DerivedFrom(Type type) =>
        type.IsSealed || TypeNames.IsOfPlatform(type)
            ? []
            : type
                .Assembly.GetTypes()
                .Union(_assembly.GetTypes())
                .Union(type.GetCustomAttributes<JsonDerivedTypeAttribute>().Select(static one => one.DerivedType))
                .Select(one => ClosedHierarchy.Instantiate(one, type))
                .Distinct()
                .Where(one =>
                    one != type
                    && one is { IsAbstract: false, ContainsGenericParameters: false }
                    && one.IsAssignableTo(type)
                    && Of(one) is IObjectCodec and not IUnionCodec
                )
                .OrderBy(static one => one.FullName, StringComparer.Ordinal);

    public static bool CanBeTypeArgument(Type type) =>
        !(
            type.IsPointer
            || type.IsFunctionPointer
            || type.IsByRef
            || type.IsByRefLike
            || type.ContainsGenericParameters
        );

    public static Codec Unsupported(Type type, string remedy) =>
        Make(typeof(UnsupportedCodec<>), [CanBeTypeArgument(type) ? type : typeof(object)], type, remedy);

    /// <summary>Creates an instance of a generic codec.</summary>
    public static Codec Make(Type codec, Type[] arguments, params object?[] parameters) =>
        (Codec)Activator.CreateInstance(codec.MakeGenericType(arguments), parameters)!;

    private Codec Create(Type type)
    {
        if (Scalars.TryGetValue(type, out var scalar))
            return scalar;
        if (!CanBeTypeArgument(type))
            return Unsupported(type, FindRemedy(type)!);
        if (NodaTimeCodec.IsFor(type))
            return NodaTimeCodec.Create(type);
        if (type.IsEnum)
        {
            var codec = Make(typeof(EnumCodec<>), [type]);
            return
                ((IEnumCodec)codec)
                    .Names.CountBy(static name => name)
                    .FirstOrDefault(static count => count.Value > 1)
                    .Key
                    is { } repeated
                ? Unsupported(type, $"Two of its members have the name '{repeated}' in JSON. Rename one.")
                : codec;
        }

        if (Nullable.GetUnderlyingType(type) is { } value)
            return Make(typeof(NullableCodec<>), [value], Of(value));
        if (type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(Sealed<>))
            return Make(typeof(SealedCodec<>), type.GenericTypeArguments);
        if (type.IsInterface && type.IsAssignableTo(typeof(IReplicatedGrain)))
            return Make(typeof(ReferenceCodec<>), [type]);
        if (
            BuiltInTypesAttribute.All.Select(types => types.TryCreateCodec(type)).OfType<Codec>().SingleOrDefault() is
            { } builtIn
        )
            return builtIn;
        if (type.IsArray && type.GetElementType() is { } element && CanBeTypeArgument(element))
            return type.IsSZArray
                ? Make(typeof(SequenceCodec<,>), [type, element], type, this)
                : Make(typeof(MultidimensionalArrayCodec<,>), [type, element], this);
        if (type.IsConstructedGenericType && Collections.TryGetValue(type.GetGenericTypeDefinition(), out var created))
        {
            var arguments = type.GenericTypeArguments;
            return Make(
                arguments.Length == 1 ? typeof(SequenceCodec<,>) : typeof(DictionaryCodec<,,>),
                [type, .. arguments],
                created.MakeGenericType(arguments),
                this
            );
        }

        if (UnionCase.IsUnion(type))
            return Make(typeof(UnionCodec<>), [type], this);

        return FindRemedy(type) is { } remedy
            ? Unsupported(type, remedy)
            : Make(typeof(ObjectCodec<>), [type], this, null, null);
    }

    /// <summary>Names the supported type that is closest to a generic type of .NET or Orleans; null for none.</summary>
    private static string? FindSubstitute(Type type) =>
        type.Name.Split('`')[0] switch
        {
            "ObserverManager" => "ReplicatedObserverManager",
            "FrozenSet" or "IImmutableSet" => nameof(ImmutableHashSet),
            "FrozenDictionary" or "IImmutableDictionary" => nameof(ImmutableDictionary),
            "IImmutableList" or "IImmutableQueue" or "ImmutableQueue" => nameof(ImmutableList),
            "IImmutableStack" => nameof(ImmutableStack),
            "ConcurrentDictionary" => nameof(Dictionary<,>),
            "ConcurrentQueue" or "BlockingCollection" => nameof(Queue<>),
            "ConcurrentStack" => nameof(Stack<>),
            "ConcurrentBag" => nameof(List<>),
            _ => null,
        };

    /// <summary>Advises what to use instead of an unsupported type; null if its fields can be stored.</summary>
    private static string? FindRemedy(Type type)
    {
        const string NotKept = "If it is a field that need not be kept, mark it [NonSerialized].";
        if (type.IsAssignableTo(typeof(IGrainObserver)))
            return "Declare it as its interface, and pass what CreateObjectReference returns.";
        if (type.IsAssignableTo(typeof(IAddressable)))
            return $"Only a reference to a replicated grain can. Declare it as an interface that extends {nameof(IReplicatedGrain)}.";
        if (type.IsDefined(typeof(InlineArrayAttribute)) || type.IsDefined(typeof(UnsafeValueTypeAttribute)))
            return "Use an array.";
        if (type.IsGenericType && TypeNames.IsOfPlatform(type) && FindSubstitute(type) is { } substitute)
            return $"Write {substitute}<{string.Join(", ", type.GetGenericArguments().Select(TypeNames.Describe))}> instead.";
        if (
            type.IsDefined(typeof(UnionAttribute), inherit: false)
            && type.GetFields(TypeMember.Own)
                .Any(static field =>
                    field.FieldType == typeof(object) && !field.IsDefined(typeof(NonSerializedAttribute))
                )
        )
            return "Declare it with the keyword 'union', or give each case a field of its own type.";
        if (type.Name == "IGrainTimer")
            return "Use this.RegisterOrUpdateReminder.";
        if (type.Name == "Stopwatch")
            return "Keep a DateTimeOffset from Now.";
        if (!CanBeTypeArgument(type) || type.IsAssignableTo(typeof(Delegate)))
            return $"Use a plain value. {NotKept}";
        if (
            type.IsGenericType
            && (type.IsAssignableTo(typeof(ITuple)) || type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>))
        )
            return null;
        var root = type;
        while (root.BaseType is { } parent && parent != typeof(object) && parent != typeof(ValueType))
            root = parent;
        if (!TypeNames.IsOfPlatform(root))
            return null;
        return type.IsAssignableTo(typeof(System.Collections.IEnumerable))
            ? "Use a List, a HashSet or a Dictionary, or a class that has one as a member."
            : $"Use a number, a string, a date or a class of your own. {NotKept}";
    }
}
