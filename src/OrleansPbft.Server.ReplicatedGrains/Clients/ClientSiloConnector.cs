using System.Threading.Channels;

namespace OrleansPbft.Server;

/// <summary>Connects the client grains of a silo that has no replica. All sign with the application's key.</summary>
/// <remarks>The options say where the replicas are. A wrong guess would send calls to Orleans' silo ports.</remarks>
internal sealed class ClientSiloConnector(IServiceProvider host, SiloApplication application, IGrainFactory grains)
    : IClientConnector
{
    public ConnectedClient Connect(KeyPair? key, ChannelWriter<ArrivedReply> mailbox) =>
        new(PbftClientServiceCollectionExtensions.CreateClient(host, isInClientGrain: true));

    public IPbftClient OpenSession(string name, KeyPair? key = null) =>
        new ClientGrainProxy(
            ClientGrainProxy.NewGrain(grains, name),
            host.GetRequiredService<SkippedMembers>(),
            application.Client.Key
        )
        {
            WrapsCallFailures = true,
        };
}
