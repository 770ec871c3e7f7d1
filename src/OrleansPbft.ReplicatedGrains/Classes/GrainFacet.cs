using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Transactions.Abstractions;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A state or collection that the grains of a class have.</summary>
/// <param name="Name">Its name in the grain's record.</param>
/// <param name="Codec">The codec of the state, or of one entry of the collection.</param>
/// <param name="Create">Makes the object that a grain uses for one call.</param>
internal sealed record GrainFacet(string Name, Codec Codec, Func<GrainActivation, GrainFacet, IGrainStorage> Create)
{
    /// <summary>The name of the state of a <see cref="ReplicatedGrain{TState}"/>, as in Orleans.</summary>
    public const string DefaultState = "state";

    /// <summary>True for a collection, of which the record has only the number of entries.</summary>
    public bool IsCollection { get; private init; }

    /// <summary>For a dictionary, encodes the key of an entry.</summary>
    public Func<object, string>? KeyOfEntry { get; private init; }

    /// <summary>Why it cannot be kept; null if it can.</summary>
    public string? Problem { get; private init; }

    public static GrainFacet OfState(string name, Type state, Codecs codecs) =>
        new(name, codecs.Of(state), CreatorOf(typeof(PersistentState<>), state));

    /// <summary>Gets what a constructor's parameter asks for; null if that is a service.</summary>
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
        if (kind == typeof(IDurableList<>))
            return Describe(typeof(DurableList<>), arguments[0], "FromKeyedServices") with { IsCollection = true };
        if (kind != typeof(IDurableDictionary<,>))
            return null;
        var entry = typeof(KeyValuePair<,>).MakeGenericType(arguments);
        var dictionary = Describe(typeof(DurableDictionary<,>), entry, "FromKeyedServices");
        var keyProblem = OrderedKey.Supports(arguments[0])
            ? null
            : $"has keys of the type {TypeNames.Describe(arguments[0])}, which have no stored order. Use a string, an integer, a Guid, a date or a tuple of these.";
        return dictionary with
        {
            IsCollection = true,
            KeyOfEntry = pair => OrderedKey.Encode(entry.GetProperty(nameof(KeyValuePair<,>.Key))!.GetValue(pair)!),
            Problem = dictionary.Problem ?? keyProblem,
        };

        GrainFacet Describe(Type storage, Type value, string attribute) =>
            new(declared ?? parameter.Name!, codecs.Of(value), CreatorOf(storage, arguments))
            {
                Problem =
                    declared is null || declared.Contains('/', StringComparison.Ordinal) || declared.StartsWith('$')
                        ? $"needs a name under which it is stored, without / and $. Give it [{attribute}(\"{parameter.Name}\")]."
                        : null,
            };
    }

    private static Func<GrainActivation, GrainFacet, IGrainStorage> CreatorOf(Type storage, params Type[] arguments)
    {
        var constructor = ConstructorInvoker.Create(storage.MakeGenericType(arguments).GetConstructors()[0]);
        return (activation, facet) => (IGrainStorage)constructor.Invoke(activation, facet);
    }
}
