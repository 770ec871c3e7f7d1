using System.Threading.Channels;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>Connects the clients of a silo with the replica grains of its own Orleans cluster.</summary>
internal sealed class GrainConnector(
    CurrentEpoch epochs,
    GrainRoutes routes,
    ReplyRouter replies,
    SiloNodes nodes,
    IGrainFactory grains,
    IOptions<PbftOptions> options,
    TimeProvider time
) : IClientConnector
{
    public ConnectedClient Connect(KeyPair? key, ChannelWriter<ArrivedReply> mailbox)
    {
        var signer = key ?? KeyPair.Create();
        var follower = new EpochFollower(
            epochs.Cluster.Info,
            (_, _) => new GrainTransport(routes.Current, replies, mailbox, nodes.Stopped),
            epochs.Cluster.Signatures,
            time
        );
        var unsubscribe = epochs.Subscribe(follower);
        var settings = new PbftClientOptions { RequestTimeout = options.Value.ClientTimeout, IsInClientGrain = true };
        return new(new(follower, signer, settings, time), Release);

        void Release()
        {
            unsubscribe();
            if (key is null)
                signer.Dispose();
        }
    }

    // The random suffix keeps this grain key from colliding with a session name that the application passes to
    // GetPbftClient.
    public IPbftClient OpenSession(string name, KeyPair? key = null) =>
        new ClientGrainProxy(
            grains.GetGrain<IClientGrain>($"{name}-{Guid.NewGuid():N}"),
            key is null ? null : new(key),
            stopped: nodes.Stopped
        )
        {
            WrapsCallFailures = true,
        };
}
