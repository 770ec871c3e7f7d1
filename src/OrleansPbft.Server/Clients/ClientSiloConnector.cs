using System.Threading.Channels;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>Connects the client grains of a silo that has no replica.</summary>
internal sealed class ClientSiloConnector(
    ApplicationConnection connection,
    SiloApplication application,
    IGrainFactory grains
) : IClientConnector
{
    // A cluster outside may admit only listed keys, so all clients sign with the application's key. A caller of such a
    // client can act for any user of the application.
    public bool ServesOtherProcesses => application.HasReplicasInOrleansCluster;

    public ConnectedClient Connect(KeyPair? key, ChannelWriter<ArrivedReply> mailbox)
    {
        var temporary = key is null && ServesOtherProcesses ? KeyPair.Create() : null;
        return new(connection.CreateClient(temporary, isInClientGrain: true), () => temporary?.Dispose());
    }

    public IPbftClient OpenSession(string name, KeyPair? key = null) =>
        new ClientGrainProxy(ClientGrainProxy.NewGrain(grains, name), new(application.Client.Key))
        {
            WrapsCallFailures = true,
        };
}
