namespace OrleansPbft.Server;

/// <summary>What the client port needs from its silo to reach the replicas. A gateway belongs to one epoch. Thread-safe.</summary>
internal interface IClientGateway
{
    /// <summary>The gateway of the silo's current epoch. A connection keeps the gateway with which it began.</summary>
    IClientGateway Current => this;

    /// <summary>The cluster and the epoch that clients reach through this silo.</summary>
    Membership Membership { get; }

    /// <summary>False if the silo reaches no replica in this epoch.</summary>
    bool IsServing => true;

    /// <summary>
    /// The socket poller with which the replica's own thread reads connections; null to read them on the thread pool.
    /// </summary>
    SocketPoller? Poller => null;

    /// <summary>Is cancelled when the silo has left this epoch.</summary>
    CancellationToken Ended => CancellationToken.None;

    /// <summary>
    /// Verifies envelopes of this cluster. The verifier shares the process's cache of verified signatures, so the
    /// replicas need not verify a signature again.
    /// </summary>
    EnvelopeVerifier Verifier { get; }

    /// <summary>
    /// Returns the verifier for envelopes to one replica. The verifier can check MACs only if that replica runs in this
    /// process.
    /// </summary>
    EnvelopeVerifier VerifierOf(ReplicaId replica) => Verifier;

    /// <summary>
    /// True if this gateway can deliver to the replica. Clients must send requests for other replicas to those
    /// replicas' own silos.
    /// </summary>
    bool Serves(ReplicaId replica);

    /// <summary>Counts the time that the port spent on a request against the client's time share.</summary>
    /// <returns>How long the client's connection should not be read; zero or less if the client is within its share.</returns>
    TimeSpan Charge(ReplicaId replica, ClientId client, TimeSpan cost) => TimeSpan.Zero;

    /// <summary>Adds a connection of clients.</summary>
    /// <param name="replies">Gets the replies to the clients of this connection.</param>
    IClientLink Attach(IReplyReceiver replies);
}
