using OrleansPbft.Client;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>What a client port needs from the node behind it. Thread-safe.</summary>
internal interface IClientGateway
{
    /// <summary>The gateway of the node's current epoch. A connection keeps the gateway with which it began.</summary>
    IClientGateway Current => this;

    /// <summary>The cluster and the epoch that clients reach through this node.</summary>
    Membership Membership { get; }

    /// <summary>False if the node reaches no replica in this epoch.</summary>
    bool IsServing => true;

    /// <summary>The poller of the replica's thread, where connections should be read; null for the thread pool.</summary>
    SocketPoller? Poller => null;

    /// <summary>Is cancelled when the node has left this epoch.</summary>
    CancellationToken Ended => CancellationToken.None;

    /// <summary>
    /// Verifies envelopes of this cluster. The verifier shares the process's cache of verified signatures, so the
    /// replicas need not verify a signature again.
    /// </summary>
    EnvelopeVerifier Verifier { get; }

    /// <summary>
    /// Returns the verifier for envelopes to one replica, which has that replica's session keys if they are available.
    /// </summary>
    EnvelopeVerifier VerifierOf(ReplicaId replica) => Verifier;

    /// <summary>
    /// True if this gateway can deliver to the replica. Clients must send requests for other replicas to those
    /// replicas' own silos.
    /// </summary>
    bool Serves(ReplicaId replica);

    /// <summary>Charges a client for the port's work on an envelope for a replica.</summary>
    /// <returns>How long the client's connection should not be read; zero or less if the client is within its share.</returns>
    TimeSpan Charge(ReplicaId replica, ClientId client, TimeSpan cost) => TimeSpan.Zero;

    /// <summary>Adds a connection of clients.</summary>
    /// <param name="replies">Gets the replies to the clients of this connection.</param>
    IClientLink Attach(IReplyReceiver replies);
}
