namespace OrleansPbft.Server;

/// <summary>Connects the clients of a silo with the replica grains of its own Orleans cluster.</summary>
internal sealed class GrainConnector(
    CurrentEpoch epochs,
    GrainRoutes routes,
    ReplyRouter replies,
    SiloNodes nodes,
    IGrainFactory grains,
    IOptions<PbftOptions> options,
    TimeProvider time,
    SkippedMembers skipped,
    ICallIdGuard? callIds = null,
    SiloApplication? application = null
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
        var settings =
            application is not null && ReferenceEquals(key, application.Client.Key)
                ? application.Client.Options
                : new PbftClientOptions { RequestTimeout = options.Value.ClientTimeout };
        var guard = key is null ? InventedKeyGuard.Instance : callIds;
        return new(new(follower, signer, settings with { IsInClientGrain = true, CallIds = guard }, time), Release);

        void Release()
        {
            unsubscribe();
            if (key is null)
                signer.Dispose();
        }
    }

    public IPbftClient OpenSession(string name, KeyPair? key = null) =>
        new ClientGrainProxy(ClientGrainProxy.NewGrain(grains, name), skipped, key, stopped: nodes.Stopped)
        {
            WrapsCallFailures = true,
        };
}
