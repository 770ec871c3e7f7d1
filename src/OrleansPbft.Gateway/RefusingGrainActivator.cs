using Orleans.Metadata;

namespace OrleansPbft.Gateway;

/// <summary>On a silo without a replica, fails each activation of a class with <see cref="RequiresReplicaAttribute"/>.</summary>
internal sealed class RefusingGrainActivator(GrainClassMap classes, IServiceProvider services)
    : IConfigureGrainTypeComponents,
        IGrainActivator
{
    public void Configure(GrainType grainType, GrainProperties properties, GrainTypeSharedContext shared)
    {
        if (
            !RequiresReplicaAttribute.IsSetUp(services)
            && classes.TryGetGrainClass(grainType, out var type)
            && type.IsDefined(typeof(RequiresReplicaAttribute), inherit: true)
        )
            shared.SetComponent<IGrainActivator>(this);
    }

    // The exception type matters. A PBFT client that connects through Orleans (UseOrleans) reacts to an
    // OrleansException by trying another gateway grain, which may be on a silo that has a replica.
    public object CreateInstance(IGrainContext context) =>
        throw new OrleansException(
            $"The call of {context.GrainId} was not executed, because the silo {context.Address.SiloAddress} has no PBFT replica. "
                + RequiresReplicaAttribute.Advice
        );

    public ValueTask DisposeInstance(IGrainContext context, object instance) => default;
}
