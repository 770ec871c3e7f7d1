using Orleans.Transactions.Abstractions;

namespace OrleansPbft.ReplicatedGrains;

internal enum FacetKind
{
    PersistentState,
    TransactionalState,
    List,
    Queue,
    Set,
    Dictionary,
    Journal,
}

/// <summary>
/// Describes one persistent state or durable collection of a grain class. Each is a member of the
/// <see cref="GrainRecord"/>.
/// </summary>
/// <param name="Codec">The codec of the state, or of one entry of the collection.</param>
/// <param name="Arguments">The type arguments of the object that a grain uses.</param>
internal sealed record GrainFacet(string Name, Codec Codec, FacetKind Kind, Type[] Arguments)
{
    /// <summary>The name of the state of a <see cref="ReplicatedGrain{TState}"/>, as in Orleans.</summary>
    public const string DefaultState = "state";

    /// <summary>
    /// True for a durable collection. The grain's record then holds only a <see cref="CollectionHeader"/>, and the
    /// entries are stored separately.
    /// </summary>
    public bool IsCollection => Kind is not (FacetKind.PersistentState or FacetKind.TransactionalState);

    /// <summary>The name of this state or collection in the grain's stored record.</summary>
    public string Member => field ??= IsCollection ? CollectionHeader.MemberOf(Name) : Name;

    /// <summary>
    /// Encodes the key of an entry of a dictionary or a set. Null for other collections, which store their entries by
    /// index.
    /// </summary>
    public Func<object, string>? KeyOfEntry { get; private init; }

    /// <summary>The parts of the keys of a dictionary or a set; otherwise null.</summary>
    public KeyLayout? Keys { get; private init; }

    /// <summary>True for a queue, the only collection whose first index need not be 0.</summary>
    public bool IsQueue => Kind == FacetKind.Queue;

    /// <summary>The constructor's parameter that injects it; null if a base class of this library has it.</summary>
    public ParameterInfo? Parameter { get; private init; }

    /// <summary>For a state, true unless its parameter allows null, or has no nullable annotations.</summary>
    public bool IsNeverNull => Parameter is null || Annotation.Of(Parameter)[0].IsNeverNull;

    /// <summary>Checks a state, or an entry of a collection. A dictionary's pairs have its own type arguments.</summary>
    public NullCheck Nulls =>
        field ??= NullCheck.Of(
            Codec,
            Parameter is null ? Annotation.Unknown with { IsNeverNull = true }
                : Kind == FacetKind.Dictionary ? Annotation.Of(Parameter)
                : Annotation.Of(Parameter)[0]
        );

    /// <summary>The reason why this state or collection cannot be stored; null if it can.</summary>
    public string? Problem { get; private init; }

    /// <summary>Describes a collection to callers that do not have its class.</summary>
    public CollectionContract Contract =>
        new(
            Name,
            IsDictionary: Kind == FacetKind.Dictionary,
            Array.ConvertAll(Keys?.Parts ?? [], static part => new PartContract(
                part.Name,
                TypeNames.Describe(part.Codec.Type)
            ))
        );

    public static GrainFacet OfState(Type state, Codecs codecs) =>
        new(DefaultState, codecs.Of(state), FacetKind.PersistentState, [state]);

    /// <summary>
    /// Describes the event journal of a journaled grain. If the event type is <see cref="object"/>, the allowed events
    /// are the parameter types of the state's <c>Apply</c> methods, and those of the upcasters.
    /// </summary>
    public static GrainFacet OfJournal(Type state, Type @event, Upcasters upcasters, Codecs codecs)
    {
        var applied = ApplyMethods.EventTypesOf(state).Where(static type => !TypeNames.IsOfPlatform(type)).ToArray();
        var codec =
            @event == typeof(object)
                ? new ObjectCodec<object>(codecs, [.. applied, .. upcasters.EventTypes])
                : codecs.Of(@event);
        return new(GrainRecord.Journal, codec, FacetKind.Journal, [@event])
        {
            Problem =
                @event == typeof(object) && applied is []
                    ? $"has no known type, because {state.Name} has no Apply method. Give the events a base class, and name it as the second type argument of ReplicatedJournaledGrain."
                : @event == typeof(object)
                && applied
                    .SelectMany(type => codecs.EventsOf(type))
                    .Select(one => codecs.FindPlainCase(one.Type))
                    .OfType<UnionCase>()
                    .FirstOrDefault()
                    is { } plain
                    ? $"cannot keep the case {TypeNames.Describe(plain.Type)} of a union that {state.Name} applies. Put that case into a record."
                : null,
        };
    }

    /// <summary>
    /// Describes the state or collection that a constructor parameter injects; null if the parameter is an ordinary
    /// service.
    /// </summary>
    public static GrainFacet? Of(ParameterInfo parameter, Codecs codecs)
    {
        var type = parameter.ParameterType;
        var kind = type.IsGenericType ? type.GetGenericTypeDefinition() : null;
        var arguments = type.GenericTypeArguments;
        var declared = parameter.GetCustomAttribute<PersistentStateAttribute>()?.StateName
            ?? parameter.GetCustomAttribute<TransactionalStateAttribute>()?.StateName
            ?? parameter.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key as string;
        if (kind == typeof(IPersistentState<>))
            return Describe(FacetKind.PersistentState, arguments[0], "PersistentState");
        if (kind == typeof(ITransactionalState<>))
            return Describe(FacetKind.TransactionalState, arguments[0], "TransactionalState");
        if (kind == typeof(IReplicatedList<>))
            return Collection(FacetKind.List, arguments[0]);
        if (kind == typeof(IReplicatedQueue<>))
            return Collection(FacetKind.Queue, arguments[0]);
        if (kind == typeof(IReplicatedSet<>))
            return Keyed(Collection(FacetKind.Set, arguments[0]), static element => element);
        if (kind != typeof(IReplicatedDictionary<,>))
            return null;
        var entry = typeof(KeyValuePair<,>).MakeGenericType(arguments);
        return Keyed(Collection(FacetKind.Dictionary, entry), entry.GetProperty(nameof(KeyValuePair<,>.Key))!.GetValue);

        GrainFacet Collection(FacetKind storage, Type value) => Describe(storage, value, "FromKeyedServices");

        GrainFacet Keyed(GrainFacet collection, Func<object, object?> keyOf) =>
            collection with
            {
                Keys = OrderedKey.Supports(arguments[0]) ? KeyLayout.OfCollection(arguments[0], codecs) : null,
                KeyOfEntry = item => OrderedKey.Encode(keyOf(item)),
                Problem = collection.Problem
                    ?? (
                        OrderedKey.Supports(arguments[0])
                            ? null
                            : $"has keys of the type {TypeNames.Describe(arguments[0])}, which have no stored order. Use a string, an integer, a decimal, an enum, a Guid or a date, or a tuple or record struct of these without an Equals of its own."
                    ),
            };

        GrainFacet Describe(FacetKind storage, Type value, string attribute) =>
            new(declared ?? parameter.Name!, codecs.Of(value), storage, arguments)
            {
                Parameter = parameter,
                Problem =
                    declared is null || declared.Contains('/', StringComparison.Ordinal) || declared.StartsWith('$')
                        ? $"needs a storage name that contains neither / nor $. Give it [{attribute}(\"{parameter.Name}\")]."
                        : null,
            };
    }

    /// <summary>Creates a new state. As in Orleans, a class without a parameterless constructor begins with zeroed fields.</summary>
    public static object? CreateDefault(Codec codec) =>
        codec.Type.IsAbstract ? null
        : codec.Type.GetConstructor(TypeMember.AnyInstance, []) is { } constructor
            ? constructor.Invoke(BindingFlags.DoNotWrapExceptions, binder: null, [], culture: null)
        : Nullable.GetUnderlyingType(codec.Type) is null && (codec is IObjectCodec || codec.Type.IsValueType)
            ? RuntimeHelpers.GetUninitializedObject(codec.Type)
        : null;

    /// <summary>Creates a new value of this state, and encodes it as it is stored.</summary>
    public byte[] EncodeDefault(ValueName what) =>
        ValueWriter.Encode(Codec, CreateDefault(Codec), ValueUse.State, what);

    /// <summary>Finds the encoded keys of a range of this collection.</summary>
    /// <exception cref="OperationRejectedException">The range does not fit the keys.</exception>
    public KeyBounds Resolve(RangeQuery range, ValueReader reader)
    {
        if (Keys is not null)
            return Keys.Resolve(range, reader);
        return range is { Values: [], Prefix: null, From: null, Before: null }
            ? new(From: "", To: null, range.Descending)
            : throw new OperationRejectedException(
                $"The collection '{Name}' has no keys. Read all of it, from either end."
            );
    }
}
