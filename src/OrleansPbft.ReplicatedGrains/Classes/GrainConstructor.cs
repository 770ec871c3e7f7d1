namespace OrleansPbft.ReplicatedGrains;

/// <summary>Describes the constructor parameters of a grain class, and creates its instances.</summary>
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

    /// <param name="type">A class with exactly one public constructor.</param>
    public GrainConstructor(Type type, Codecs codecs)
    {
        var constructor = type.GetConstructors().Single();
        _invoker = ConstructorInvoker.Create(constructor);
        Parameters = Array.ConvertAll(constructor.GetParameters(), parameter =>
            (
                parameter,
                GrainFacet.Of(parameter, codecs),
                parameter.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key
            )
        );
    }

    public (ParameterInfo Parameter, GrainFacet? Facet, object? Key)[] Parameters { get; }

    /// <summary>The states and collections among the constructor's parameters.</summary>
    public IEnumerable<GrainFacet> Facets =>
        Parameters.Select(static dependency => dependency.Facet).OfType<GrainFacet>();

    /// <summary>
    /// True for a type such as a logger or the grain factory. A replicated grain's fields are normally saved after each
    /// call, but a field of such a type never is, whether or not it was injected.
    /// </summary>
    public static bool IsInfrastructure(Type type) => Infrastructure.Any(type.IsAssignableTo);

    /// <summary>True if a field of this type counts as injected, and so is not stored.</summary>
    public bool IsInjected(Type field) =>
        !field.IsValueType
        && field != typeof(string)
        && Parameters.Any(dependency => dependency.Parameter.ParameterType == field);

    /// <summary>Lists the required parameters for which no service is registered.</summary>
    public IEnumerable<ParameterInfo> FindMissing(IServiceProviderIsKeyedService container) =>
        Parameters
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

    public IGrainInstance Invoke(object?[] arguments) => (IGrainInstance)_invoker.Invoke(arguments.AsSpan());
}
