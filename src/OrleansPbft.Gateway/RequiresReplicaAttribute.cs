using Orleans.Metadata;

namespace OrleansPbft.Gateway;

/// <summary>A marker service, registered on a silo that has a replica or is a client of replicas.</summary>
/// <param name="CanHostGrains">False if the program lacks the assembly that hosts replicated grains.</param>
internal sealed record PbftSilo(bool CanHostGrains);

/// <summary>
/// Marks a grain class that works only on a silo that has a replica or is a client of replicas, and fails the start of
/// any other silo.
/// </summary>
/// <remarks>
/// Orleans hosts every grain class that a program refers to, even if no <c>AddPbft...</c> method was called. Orleans
/// invokes this attribute when it builds the silo's manifest, before the silo joins its cluster. So the attribute can
/// detect the missing call.
/// </remarks>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class RequiresReplicaAttribute : Attribute, IGrainPropertiesProviderAttribute
{
    /// <summary>The sentences in error messages that name the missing line.</summary>
    public const string Advice =
        "In UseOrleans, add silo.AddPbftOrleansClusterMember(folder), silo.AddPbftFederationMember(folder) or silo.AddPbftLocalCluster(), from the package OrleansPbft.Server. "
        + "To use replicas elsewhere, add silo.AddPbftClient(...).";

    /// <summary>The grain property that marks such a class in the cluster's manifest.</summary>
    public const string Property = "pbft-requires-replica";

    /// <summary>The grain property that only the classes of replicated grains have.</summary>
    public const string ReplicatedProperty = "pbft-replicated";

    /// <summary>True for the classes of replicated grains, and false for the silo's own grains.</summary>
    public bool IsReplicated { get; set; }

    public static bool IsSetUp(IServiceProvider silo) => silo.GetService<PbftSilo>() is not null;

    public void Populate(
        IServiceProvider services,
        Type grainClass,
        GrainType grainType,
        Dictionary<string, string> properties
    )
    {
        properties[Property] = "true";
        if (IsReplicated)
            properties[ReplicatedProperty] = "true";
        if (IsReplicated && services.GetService<PbftSilo>() is { CanHostGrains: false })
            throw new OrleansConfigurationException(
                $"This program has the replicated grain {grainClass.Name}, but lacks the assembly OrleansPbft.Server.ReplicatedGrains, which runs it. "
                    + "Refer to the package OrleansPbft.Server, or in a clone to the project src/OrleansPbft.Server.ReplicatedGrains."
            );
        if (
            IsSetUp(services)
            || services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(RefusingGrainActivator))
        )
            return;
        throw new OrleansConfigurationException(
            $"This silo has no PBFT replica, but its program has the grain class {grainClass.Name}, which needs one. {Advice} "
                + "If this silo is only for ordinary grains that do not use the replicas, add silo.WithoutPbftReplica()."
        );
    }
}
