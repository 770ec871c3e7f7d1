using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Metadata;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>
/// The object that Orleans activates in place of a replicated grain. It implements the grain's interface without the
/// grain's code: it intercepts each call as a call filter, and submits the call to the replicas.
/// </summary>
internal class GrainForwarder : DispatchProxy, IIncomingGrainCallFilter
{
    private IServiceProvider _services = null!;
    private Type _interface = null!;
    private GrainPath _path;

    Task IIncomingGrainCallFilter.Invoke(IIncomingGrainCallContext context) =>
        context.InterfaceMethod.DeclaringType!.IsAssignableFrom(_interface)
        && !TypeNames.IsOfPlatform(context.InterfaceMethod.DeclaringType)
            ? ForwardAsync(context)
            : context.Invoke();

    protected override object Invoke(MethodInfo? targetMethod, object?[]? args) =>
        throw new NotSupportedException(
            $"{targetMethod!.Name} of {_path} is no method of a replicated grain's interface, so Orleans cannot call it."
        );

    private async Task ForwardAsync(IIncomingGrainCallContext context)
    {
        var arguments = new object?[context.Request.GetArgumentCount()];
        for (var i = 0; i < arguments.Length; i++)
            arguments[i] = context.Request.GetArgument(i);
        if (arguments is [.., CancellationToken])
            arguments[^1] = context.Request.GetCancellationToken();
        var caller = _services.GetRequiredService<IGrainCaller>();
        var method = GrainMethod.Of(context.InterfaceMethod);
        var observers = method.TakesObservers ? _services.GetRequiredService<ObserverDispatcher>() : null;
        context.Result = await ClientGrainFactory.SendAsync(
            caller,
            new(_services.GetRequiredService<OrleansReferences>()),
            _path,
            method,
            arguments,
            CallIdProxy.Take(),
            observers
        );
    }

    /// <summary>Has Orleans make forwarders for the classes of replicated grains.</summary>
    internal sealed class Activator(GrainClassMap classes) : IConfigureGrainTypeComponents, IGrainActivator
    {
        private readonly ConcurrentDictionary<Type, (GrainInterface Named, Type Whole)> _interfaces = new();

        public void Configure(GrainType grainType, GrainProperties properties, GrainTypeSharedContext shared)
        {
            if (classes.TryGetGrainClass(grainType, out var type) && type.IsAssignableTo(typeof(ReplicatedGrain)))
                shared.SetComponent<IGrainActivator>(this);
        }

        public object CreateInstance(IGrainContext context)
        {
            classes.TryGetGrainClass(context.GrainId.Type, out var type);
            var (contract, whole) = _interfaces.GetOrAdd(type!, static type =>
                (GrainInterface.OfClass(type), GrainInterface.UnionOf(type))
            );
            var forwarder = (GrainForwarder)Create(whole, typeof(GrainForwarder));
            (forwarder._services, forwarder._interface) = (context.ActivationServices, whole);
            forwarder._path = contract.PathOf(context.GrainId.Key);
            return forwarder;
        }

        public ValueTask DisposeInstance(IGrainContext context, object instance) => default;
    }
}

/// <summary>
/// Turns the grain references in the results of replicated grains into ordinary Orleans references, which Orleans can
/// serialize.
/// </summary>
internal sealed class OrleansReferences(GrainClasses classes, IGrainFactory grains) : IGrainReferenceFactory
{
    public object CreateReference(Type contract, GrainPath grain)
    {
        var (found, path) = classes.Resolve(grain, contract);
        return grains.GetGrain(
            found.Interface.Type.IsAssignableTo(contract) ? found.Interface.Type : contract,
            found.Interface.ToIdSpan(path.Key)
        );
    }
}
