using System.Reflection;

namespace OrleansPbft.Server;

/// <summary>
/// Submits each <see cref="EncodedGrainCall"/> of one grain to the replicas, and decodes neither arguments nor result.
/// It implements the grain's interfaces only because Orleans and its call filters expect that.
/// </summary>
internal class GrainForwarder : DispatchProxy, IGrainForwarder, IIncomingGrainCallFilter
{
    private IServiceProvider _services = null!;
    private GrainClass _class = null!;
    private GrainPath _path;

    GrainMethod IGrainForwarder.GetMethod(string name)
    {
        try
        {
            return _class.Get(name).Method;
        }
        catch (OperationRejectedException refusal)
        {
            throw new PbftOperationException(ExecutionStatus.Rejected, refusal.Message);
        }
    }

    async Task<ReadOnlyMemory<byte>> IGrainForwarder.ForwardAsync(
        GrainCall call,
        GrainMethod method,
        CancellationToken cancellationToken
    )
    {
        if (method.TakesObservers)
            await _services.GetRequiredService<ObserverDispatcher>().ListenAsync();
        // The silo signs this. So it must go to the grain that the call filters have seen, and name no user.
        var own = new GrainCall(_path.Name, _path.Key, call.Call, call.Args, call.Id) { Skipped = call.Skipped };
        return (
            await _services.GetRequiredService<GrainClient>().AskAsync(own, method.IsReadOnly, cancellationToken)
        ).Json;
    }

    /// <summary>Refuses the requests of Orleans' generated proxies, before they can begin an Orleans transaction.</summary>
    Task IIncomingGrainCallFilter.Invoke(IIncomingGrainCallContext context) =>
        context.Request is not EncodedGrainCall
        && context.InterfaceMethod.DeclaringType!.IsAssignableFrom(_class.WholeInterface)
        && !TypeNames.IsOfPlatform(context.InterfaceMethod.DeclaringType)
            ? throw new PbftOperationException(
                ExecutionStatus.Rejected,
                $"{_path}.{context.MethodName} was not executed, because Orleans' serializer may have changed its arguments. {OrleansReferences.Advice}"
            )
            : context.Invoke();

    protected override object Invoke(MethodInfo? targetMethod, object?[]? args) =>
        throw new NotSupportedException(
            $"{targetMethod!.Name} of {_path} is not a method of a replicated grain's interface, so Orleans cannot call it."
        );

    /// <summary>Has Orleans make forwarders for the classes of replicated grains.</summary>
    internal sealed class Activator(GrainClassMap classes) : IConfigureGrainTypeComponents, IGrainActivator
    {
        public void Configure(GrainType grainType, GrainProperties properties, GrainTypeSharedContext shared)
        {
            if (classes.TryGetGrainClass(grainType, out var type) && type.IsAssignableTo(typeof(ReplicatedGrain)))
                shared.SetComponent<IGrainActivator>(this);
        }

        public object CreateInstance(IGrainContext context)
        {
            classes.TryGetGrainClass(context.GrainId.Type, out var type);
            var grain = context
                .ActivationServices.GetRequiredService<GrainClasses>()
                .All.First(grain => grain.Type == type);
            var forwarder = (GrainForwarder)Create(grain.WholeInterface, typeof(GrainForwarder));
            forwarder._services = context.ActivationServices;
            forwarder._class = grain;
            forwarder._path = grain.Interface.PathOf(context.GrainId.Key);
            return forwarder;
        }

        public ValueTask DisposeInstance(IGrainContext context, object instance) => default;
    }
}
