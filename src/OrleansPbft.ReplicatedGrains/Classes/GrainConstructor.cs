using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Resolves the constructor arguments of a grain class, and creates its instances.</summary>
internal sealed class GrainConstructor
{
    private static readonly Type[] Infrastructure =
    [
        typeof(IGrainFactory),
        typeof(IGrainContext),
        typeof(TimeProvider),
        typeof(ILogger),
    ];

    private readonly ConstructorInvoker _invoker;
    private readonly (ParameterInfo Parameter, GrainFacet? Facet, object? Key)[] _parameters;

    /// <param name="type">A class with exactly one public constructor.</param>
    public GrainConstructor(Type type, Codecs codecs)
    {
        var constructor = type.GetConstructors().Single();
        _invoker = ConstructorInvoker.Create(constructor);
        _parameters = Array.ConvertAll(constructor.GetParameters(), parameter =>
            (
                parameter,
                GrainFacet.Of(parameter, codecs),
                parameter.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key
            )
        );
    }

    /// <summary>The states and collections among the constructor's parameters.</summary>
    public IEnumerable<GrainFacet> Facets =>
        _parameters.Select(static dependency => dependency.Facet).OfType<GrainFacet>();

    /// <summary>
    /// True for a type such as a logger or the grain factory. A replicated grain's fields are normally saved after each
    /// call, but a field of such a type never is, whether or not it was injected.
    /// </summary>
    public static bool IsInfrastructure(Type type) => Infrastructure.Any(type.IsAssignableTo);

    /// <summary>True if a field of this type counts as injected, and so is not stored.</summary>
    public bool IsInjected(Type field) =>
        !field.IsValueType
        && field != typeof(string)
        && _parameters.Any(dependency => dependency.Parameter.ParameterType == field);

    /// <summary>Lists the required parameters for which no service is registered.</summary>
    public IEnumerable<ParameterInfo> FindMissing(IServiceProviderIsKeyedService container) =>
        _parameters
            .Where(dependency =>
                dependency is { Facet: null, Parameter.HasDefaultValue: false }
                && !IsInfrastructure(dependency.Parameter.ParameterType)
            )
            .Where(dependency =>
                !(
                    dependency.Key is null
                        ? container.IsService(dependency.Parameter.ParameterType)
                        : container.IsKeyedService(dependency.Parameter.ParameterType, dependency.Key)
                )
            )
            .Select(static dependency => dependency.Parameter);

    public object?[] Resolve(GrainActivation activation)
    {
        var arguments = _parameters is [] ? [] : new object?[_parameters.Length];
        for (var i = 0; i < arguments.Length; i++)
        {
            var (parameter, facet, key) = _parameters[i];
            arguments[i] = facet is null ? Resolve(activation, parameter, key) : activation.Facet(facet.Name);
        }

        return arguments;
    }

    public ReplicatedGrain Invoke(object?[] arguments) => (ReplicatedGrain)_invoker.Invoke(arguments.AsSpan());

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
