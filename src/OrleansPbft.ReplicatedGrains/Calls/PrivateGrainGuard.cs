namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Refuses a private interface wherever its calls would leave the process as plaintext, which the ledger would keep.
/// </summary>
internal sealed class PrivateGrainGuard : IGrainInterfaceTypeProvider
{
    /// <summary>Gets the name of a grain type, for a call through this client.</summary>
    /// <exception cref="NotSupportedException">The interface is private, and the client is not that of a circle.</exception>
    public static string NameOf<TGrain>(IPbftClient client)
    {
        var contract = GrainInterface.Of(typeof(TGrain));
        return !contract.IsPrivate || client.Signer.ReachesPrivateGrains ? contract.Name : throw Refuse(contract.Type);
    }

    public static NotSupportedException Refuse(Type contract) =>
        new(
            $"{contract.Name} is [Private], and this client would show its calls to the whole cluster. Nothing was sent. "
                + "Use the client of a circle: see 'pbft docs private-grains'."
        );

    /// <summary>
    /// Removes private interfaces, their proxies and their classes from what Orleans knows. So a silo neither hosts nor
    /// describes them, and no Orleans client finds a target for them, whatever that client has registered.
    /// </summary>
    public static void HideFromOrleans(IServiceCollection services)
    {
        services.AddSingleton<IGrainInterfaceTypeProvider, PrivateGrainGuard>();
        services.PostConfigure<TypeManifestOptions>(static types =>
        {
            types.Interfaces.RemoveWhere(PrivateAttribute.IsOn);
            types.InterfaceProxies.RemoveWhere(PrivateAttribute.IsOn);
            types.InterfaceImplementations.RemoveWhere(PrivateAttribute.IsOn);
        });
    }

    /// <summary>Orleans asks this first when it makes a reference. Its own error would only say that a class is missing.</summary>
    public bool TryGetGrainInterfaceType(Type type, out GrainInterfaceType grainInterfaceType)
    {
        grainInterfaceType = default;
        return type.IsAssignableTo(typeof(IReplicatedGrain)) && type.IsInterface && GrainInterface.Of(type).IsPrivate
            ? throw Refuse(type)
            : false;
    }
}
