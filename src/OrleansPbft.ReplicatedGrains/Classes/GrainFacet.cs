using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Transactions.Abstractions;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Describes one persistent state or durable collection of a grain class. Each is a member of the
/// <see cref="GrainRecord"/>.
/// </summary>
/// <param name="Codec">The codec of the state, or of one entry of the collection.</param>
/// <param name="Create">Creates the object that a grain uses for one call.</param>
internal sealed record GrainFacet(string Name, Codec Codec, Func<GrainActivation, GrainFacet, IGrainStorage> Create)
{
    /// <summary>The name of the state of a <see cref="ReplicatedGrain{TState}"/>, as in Orleans.</summary>
    public const string DefaultState = "state";

    /// <summary>The name of the events of a <see cref="ReplicatedJournaledGrain{TState, TEvent}"/>.</summary>
    public const string Journal = "$events";

    /// <summary>
    /// True for a durable collection. The grain's record then holds only a <see cref="CollectionHeader"/>, and the
    /// entries are stored separately.
    /// </summary>
    public bool IsCollection { get; private init; }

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
    public bool IsQueue { get; private init; }

    /// <summary>The constructor's parameter that injects it; null if a base class of this library has it.</summary>
    public ParameterInfo? Parameter { get; private init; }

    /// <summary>For a state, true unless its parameter allows null, or has no nullable annotations.</summary>
    public bool IsNeverNull => Parameter is null || Annotation.Of(Parameter)[0].IsNeverNull;

    /// <summary>The reason why this state or collection cannot be stored; null if it can.</summary>
    public string? Problem { get; private init; }

    /// <summary>Describes a collection to callers that do not have its class.</summary>
    public CollectionContract Contract =>
        new(
            Name,
            IsDictionary: Parameter?.ParameterType.GetGenericTypeDefinition() == typeof(IReplicatedDictionary<,>),
            Array.ConvertAll(Keys?.Parts ?? [], static part => new PartContract(
                part.Name,
                TypeNames.Describe(part.Codec.Type)
            ))
        );

    public static GrainFacet OfState(string name, Type state, Codecs codecs) =>
        new(name, codecs.Of(state), CreatorOf(typeof(PersistentState<>), state));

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
        return new(Journal, codec, CreatorOf(typeof(EventJournal<>), @event))
        {
            IsCollection = true,
            Problem =
                @event == typeof(object) && applied is []
                    ? $"has no known type, because {state.Name} has no Apply method. Give the events a base class, and name it as the second type argument of ReplicatedJournaledGrain."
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
            return Describe(typeof(PersistentState<>), arguments[0], "PersistentState");
        if (kind == typeof(ITransactionalState<>))
            return Describe(typeof(TransactionalState<>), arguments[0], "TransactionalState");
        if (kind == typeof(IReplicatedList<>))
            return Collection(typeof(DurableList<>), arguments[0]);
        if (kind == typeof(IReplicatedQueue<>))
            return Collection(typeof(DurableQueue<>), arguments[0]) with { IsQueue = true };
        if (kind == typeof(IReplicatedSet<>))
            return Keyed(Collection(typeof(DurableSet<>), arguments[0]), static element => element);
        if (kind != typeof(IReplicatedDictionary<,>))
            return null;
        var entry = typeof(KeyValuePair<,>).MakeGenericType(arguments);
        return Keyed(
            Collection(typeof(DurableDictionary<,>), entry),
            entry.GetProperty(nameof(KeyValuePair<,>.Key))!.GetValue
        );

        GrainFacet Collection(Type storage, Type value) =>
            Describe(storage, value, "FromKeyedServices") with
            {
                IsCollection = true,
            };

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

        GrainFacet Describe(Type storage, Type value, string attribute) =>
            new(declared ?? parameter.Name!, codecs.Of(value), CreatorOf(storage, arguments))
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

    /// <summary>Gets the value of a state that a grain has never written: the default that it has stored, or a new one.</summary>
    public object? ReadDefault(GrainActivation grain) =>
        grain.Record.FindState(Name) is { } stored ? grain.ReadState(Name, Codec, stored) : CreateDefault(Codec);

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

    private static Func<GrainActivation, GrainFacet, IGrainStorage> CreatorOf(Type storage, params Type[] arguments)
    {
        var constructor = ConstructorInvoker.Create(storage.MakeGenericType(arguments).GetConstructors()[0]);
        return (activation, facet) => (IGrainStorage)constructor.Invoke(activation, facet);
    }
}
