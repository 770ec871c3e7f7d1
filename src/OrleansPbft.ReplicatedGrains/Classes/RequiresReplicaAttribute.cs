using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Marks a grain class that works only beside a replica, and stops the start of a silo that has forgotten it.</summary>
/// <remarks>
/// Orleans hosts every grain class that a program refers to, also if no line of our set-up has run. It asks the classes'
/// attributes when it builds the silo's manifest, before the silo joins its cluster. So an attribute can notice the
/// missing line.
/// </remarks>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class RequiresReplicaAttribute : Attribute, IGrainPropertiesProviderAttribute
{
    /// <summary>Names the lines that give a silo its replica.</summary>
    public const string Advice =
        "In UseOrleans, add silo.AddPbftReplica(folder), silo.AddPbftFederationMember(folder) or silo.AddPbftLocalCluster(), from the package OrleansPbft.Server.";

    /// <summary>Returns whether one of those lines has run. Each of them registers the <see cref="GrainClasses"/>.</summary>
    public static bool HasReplica(IServiceProvider silo) =>
        silo.GetRequiredService<IServiceProviderIsService>().IsService(typeof(GrainClasses));

    public void Populate(
        IServiceProvider services,
        Type grainClass,
        GrainType grainType,
        Dictionary<string, string> properties
    )
    {
        if (
            HasReplica(services)
            || services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(RefusingGrainActivator))
        )
            return;
        throw new OrleansConfigurationException(
            $"This silo has no PBFT replica, but its program has the grain class {grainClass.Name}, which needs one. {Advice} "
                + "If this silo is only for ordinary grains that do not use the replicas, add silo.WithoutPbftReplica()."
        );
    }
}
