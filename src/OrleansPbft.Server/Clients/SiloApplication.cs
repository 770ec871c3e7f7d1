using Orleans.Metadata;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>Says that this silo belongs to an application whose silos all sign their calls with one key.</summary>
/// <param name="HasReplicasInOrleansCluster">False if the silo has its own sockets to a cluster outside.</param>
internal sealed record SiloApplication(ClientRegistration Client, bool HasReplicasInOrleansCluster)
    : IGrainPropertiesProvider
{
    /// <summary>The grain property with which a silo publishes the id of that key in Orleans' manifest.</summary>
    public const string KeyProperty = "pbft-application-key";

    private readonly PublicKey? _nextKey = KeyFile.PublicKeyIn(
        ConfigFolder.NextOf(Client.Target.KeyPath ?? Path.Combine(Client.Target.Folder!, ConfigFolder.ClientKey))
    );

    public string KeyId { get; } = $"{Client.Key.ClientId}";

    /// <summary>True for the application's key, and for the second key in its folder while the key is replaced.</summary>
    public bool HasKey(PublicKey key) => key == Client.Key.PublicKey || key == _nextKey;

    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        if (grainClass.IsAssignableTo(typeof(ReplicatedGrain)))
            properties[KeyProperty] = KeyId;
    }
}
