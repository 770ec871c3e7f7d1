using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Creates what a grain uses during one call: its states, its collections, and the arguments of its constructor.</summary>
internal static class GrainDependencies
{
    private static readonly ConditionalWeakTable<GrainFacet, ConstructorInvoker> Constructors = [];

    public static IGrainStorage Create(GrainActivation activation, GrainFacet facet) =>
        (IGrainStorage)
            Constructors
                .GetValue(facet, static facet =>
                    ConstructorInvoker.Create(ClassOf(facet.Kind).MakeGenericType(facet.Arguments).GetConstructors()[0])
                )
                .Invoke(activation, facet);

    public static object?[] Resolve(GrainActivation activation)
    {
        var parameters = activation.Class.Constructor.Parameters;
        var arguments = parameters is [] ? [] : new object?[parameters.Length];
        for (var i = 0; i < arguments.Length; i++)
        {
            var (parameter, facet, key) = parameters[i];
            arguments[i] = facet is null ? Resolve(activation, parameter, key) : activation.Facet(facet.Name);
        }

        return arguments;
    }

    private static Type ClassOf(FacetKind kind) =>
        kind switch
        {
            FacetKind.PersistentState => typeof(PersistentState<>),
            FacetKind.TransactionalState => typeof(TransactionalState<>),
            FacetKind.List => typeof(DurableList<>),
            FacetKind.Queue => typeof(DurableQueue<>),
            FacetKind.Set => typeof(DurableSet<>),
            FacetKind.Dictionary => typeof(DurableDictionary<,>),
            FacetKind.Journal => typeof(EventJournal<>),
            _ => throw new UnreachableException(),
        };

    private static object? Resolve(GrainActivation activation, ParameterInfo parameter, object? key)
    {
        var type = parameter.ParameterType;
        if (type == typeof(IGrainFactory))
            return activation.Transaction;
        if (type == typeof(IGrainContext))
            return activation.Context;
        if (type == typeof(TimeProvider))
            return GrainEnvironment.Time();
        var services = activation.Transaction.Services;
        if ((key is null ? services.GetService(type) : services.GetKeyedService(type, key)) is { } service)
            return service;
        if (type == typeof(ILogger))
            return NullLogger.Instance;
        return type.IsAssignableTo(typeof(ILogger))
            ? Activator.CreateInstance(typeof(NullLogger<>).MakeGenericType(type.GenericTypeArguments))
            : parameter.DefaultValue;
    }
}
