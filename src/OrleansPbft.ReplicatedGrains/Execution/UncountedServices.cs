namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Resolves injected services without charging the grain call's work budget. All replicas must charge the same amount,
/// but one replica may have to create a singleton that another replica already has.
/// </summary>
internal sealed class UncountedServices(IServiceProvider services) : IKeyedServiceProvider
{
    public object? GetService(Type serviceType) =>
        serviceType == typeof(IServiceProvider) ? this : Resolve(() => services.GetService(serviceType));

    public object? GetKeyedService(Type serviceType, object? serviceKey) =>
        Resolve(() => services.GetKeyedService(serviceType, serviceKey));

    public object GetRequiredKeyedService(Type serviceType, object? serviceKey) =>
        Resolve(() => services.GetRequiredKeyedService(serviceType, serviceKey));

    private static T Resolve<T>(Func<T> resolve)
    {
        // Background work that a new singleton starts is not part of this call.
        using var flow = ExecutionContext.SuppressFlow();
        return ExecutionScope.RunOutside(() => GrainMeter.Paused(resolve));
    }
}
