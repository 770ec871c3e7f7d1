using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Transactions.Abstractions;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A state or collection that the grains of a class have.</summary>
/// <param name="Name">Its name in the grain's record.</param>
/// <param name="Codec">That of the state, or of one entry of the collection.</param>
/// <param name="Create">Makes the object that a grain uses for one call.</param>
internal sealed record GrainFacet(string Name, Codec Codec, Func<GrainActivation, GrainFacet, IGrainStorage> Create)
{
    /// <summary>The name of the state of a <see cref="ReplicatedGrain{TState}"/>, as in Orleans.</summary>
    public const string DefaultState = "state";

    /// <summary>True for a collection, of which the record has only the number of entries.</summary>
    public bool IsCollection { get; private init; }

    /// <summary>For a dictionary, spells the key of an entry.</summary>
    public Func<object, string>? KeyOfEntry { get; private init; }

    /// <summary>Why it cannot be kept; null if it can.</summary>
    public string? Problem { get; private init; }

    public static GrainFacet OfState(string name, Type state, Codecs codecs) =>
        new(name, codecs.Of(state), CreatorOf(typeof(PersistentState<>), state));

    /// <summary>Gets what a constructor's parameter asks for; null if that is a service.</summary>
    public static GrainFacet? Of(ParameterInfo parameter, Codecs codecs)
    {
        var type = parameter.ParameterType;
        var (kind, arguments) = (
            type.IsGenericType ? type.GetGenericTypeDefinition() : null,
            type.GenericTypeArguments
        );
        var name = parameter.GetCustomAttribute<PersistentStateAttribute>()?.StateName
            ?? parameter.GetCustomAttribute<TransactionalStateAttribute>()?.StateName
            ?? parameter.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key as string;
        GrainFacet Named(GrainFacet facet, string attribute) =>
            name is null || name.Contains('/', StringComparison.Ordinal) || name.StartsWith('$')
                ? facet with
                {
                    Problem =
                        $"needs a name under which it is stored, without / and $. Give it [{attribute}(\"{parameter.Name}\")].",
                }
                : facet;

        if (kind == typeof(IPersistentState<>))
            return Named(OfState(name ?? parameter.Name!, arguments[0], codecs), "PersistentState");
        if (kind == typeof(ITransactionalState<>))
            return Named(
                new(
                    name ?? parameter.Name!,
                    codecs.Of(arguments[0]),
                    CreatorOf(typeof(TransactionalState<>), arguments)
                ),
                "TransactionalState"
            );
        if (kind == typeof(IDurableList<>))
            return Named(
                new(name ?? parameter.Name!, codecs.Of(arguments[0]), CreatorOf(typeof(DurableList<>), arguments))
                {
                    IsCollection = true,
                },
                "FromKeyedServices"
            );
        if (kind != typeof(IDurableDictionary<,>))
            return null;
        var entry = typeof(KeyValuePair<,>).MakeGenericType(arguments);
        return Named(
            new(name ?? parameter.Name!, codecs.Of(entry), CreatorOf(typeof(DurableDictionary<,>), arguments))
            {
                IsCollection = true,
                KeyOfEntry = pair => OrderedKey.Encode(entry.GetProperty(nameof(KeyValuePair<,>.Key))!.GetValue(pair)!),
                Problem = OrderedKey.Supports(arguments[0])
                    ? null
                    : $"has keys of the type {TypeNames.Describe(arguments[0])}, which have no stored order. Use a string, an integer, a Guid, a date or a tuple of these.",
            },
            "FromKeyedServices"
        );
    }

    private static Func<GrainActivation, GrainFacet, IGrainStorage> CreatorOf(Type storage, params Type[] arguments)
    {
        var constructor = ConstructorInvoker.Create(storage.MakeGenericType(arguments).GetConstructors()[0]);
        return (activation, facet) => (IGrainStorage)constructor.Invoke(activation, facet);
    }
}
