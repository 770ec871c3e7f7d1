namespace OrleansPbft.Server;

/// <summary>Connects the clients inside a silo with the replicas: by grain calls, or over TLS in a federation.</summary>
/// <remarks>
/// A federation may admit only listed client keys. So all clients inside a federation's silo sign with the client key
/// in the silo's configuration folder, and the <c>key</c> parameters are ignored.
/// </remarks>
internal interface IClientConnector
{
    /// <summary>Makes the client of a <see cref="ClientGrain"/>. The grain disposes of the result.</summary>
    /// <param name="key">
    /// Signs the requests, and is not disposed with the client; null for a new key. The silos of a federation always
    /// sign with their own client key, because the other silos may admit no other key.
    /// </param>
    /// <param name="mailbox">
    /// The grain's queue for arriving replies. Unused if the transport verifies the replies on a thread of its own.
    /// </param>
    ConnectedClient Connect(KeyPair? key, ChannelWriter<ArrivedReply> mailbox);

    /// <summary>Opens a session for the silo's own use. It lasts as long as the silo.</summary>
    /// <param name="name">A name that is unique among the silo's sessions.</param>
    /// <param name="key">Signs the requests; null if any key will do.</param>
    IPbftClient OpenSession(string name, KeyPair? key = null);
}

/// <summary>A reply in the mailbox of a client grain. The reply has not been verified yet.</summary>
/// <param name="Receiver">The session or connection that the reply is for.</param>
internal readonly record struct ArrivedReply(IReplyReceiver Receiver, ReplicaId From, ReadOnlyMemory<byte> Envelope);

/// <summary>A client, with a clean-up action that runs after the client has been disposed of.</summary>
internal sealed class ConnectedClient(PbftClient client, Action? release = null) : IAsyncDisposable
{
    public PbftClient Client => client;

    public async ValueTask DisposeAsync()
    {
        await client.DisposeAsync();
        release?.Invoke();
    }
}
