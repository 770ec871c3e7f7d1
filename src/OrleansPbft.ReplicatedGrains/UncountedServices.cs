using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Gives grains what their constructors ask for. Making a service takes no steps of the call, because another replica may have made it already.</summary>
internal sealed class UncountedServices(IServiceProvider services) : IKeyedServiceProvider
{
    public object? GetService(Type serviceType) => serviceType == typeof(IServiceProvider) ? this : GrainMeter.Paused(() => services.GetService(serviceType));

    public object? GetKeyedService(Type serviceType, object? serviceKey) => GrainMeter.Paused(() => services.GetKeyedService(serviceType, serviceKey));

    public object GetRequiredKeyedService(Type serviceType, object? serviceKey) => GrainMeter.Paused(() => services.GetRequiredKeyedService(serviceType, serviceKey));
}
