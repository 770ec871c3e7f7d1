namespace OrleansPbft.Server;

/// <summary>Marks this silo as part of an application whose silos all sign their calls with one key.</summary>
/// <remarks>Silos publish the key's id, to detect differing keys and to choose one that forwards to observers.</remarks>
internal sealed record SiloApplication(ClusterTarget Client) : IGrainPropertiesProvider
{
    /// <summary>The grain property with which a silo publishes the id of that key in Orleans' manifest.</summary>
    public const string KeyProperty = "pbft-application-key";

    private readonly PublicKey? _nextKey = Client.KeyPath is { } path
        ? KeyFile.PublicKeyIn(ConfigFolder.NextOf(path))
        : null;

    /// <summary>False if the silo is a client of a cluster outside.</summary>
    public bool HasReplicasInOrleansCluster => Client.Options.Gateway is OrleansGateway { IsOfHost: true };

    /// <summary>Completes when the silo can make grain calls.</summary>
    public TaskCompletionSource Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string KeyId { get; } = $"{Client.Key.ClientId}";

    /// <summary>True for the application's key, and for the second key in its folder while the key is replaced.</summary>
    public bool HasKey(PublicKey key) => key == Client.Key.PublicKey || key == _nextKey;

    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        if (grainClass.GetCustomAttribute<RequiresReplicaAttribute>() is { IsReplicated: true })
            properties[KeyProperty] = KeyId;
    }
}
