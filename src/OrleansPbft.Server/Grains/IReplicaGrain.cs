namespace OrleansPbft.Server;

/// <summary>
/// One replica of the cluster. The grain key numbers the members in the order in which they joined. It equals the
/// replica's id at first, and stays the same when a new epoch renumbers the replicas.
/// </summary>
[Alias("OrleansPbft.IReplicaGrain")]
internal interface IReplicaGrain : IGrainWithIntegerKey
{
    /// <summary>Makes the activation run its replica, unless it does so already.</summary>
    [Alias("Start")]
    Task Start();

    /// <summary>Delivers an envelope from a peer or a client. Never waits, never fails.</summary>
    /// <param name="envelope">
    /// The envelope, which the replica verifies. An envelope that fails verification is dropped and counted.
    /// </param>
    [OneWay]
    [Alias("Deliver")]
    Task Deliver(Envelope envelope);

    /// <summary>
    /// Delivers several envelopes from another silo, in order. The sender awaits each call before it makes the next
    /// call, so it cannot fill this grain's queue.
    /// </summary>
    /// <param name="silo">
    /// The id of the sending silo's replica. Replies to client requests among the envelopes are routed back to that
    /// silo.
    /// </param>
    /// <returns>False if the replica's inbox is filling up, so that the sender should pause.</returns>
    [Alias("DeliverAll")]
    Task<bool> DeliverAll(int silo, ImmutableArray<Envelope> envelopes);

    /// <summary>Passes replies from another silo's replica to the clients that are connected to this grain's silo.</summary>
    /// <returns>The ids of the clients that are no longer connected to this silo.</returns>
    [Alias("Answer")]
    Task<ImmutableArray<UInt128>> Answer(ImmutableArray<ClientReply> replies);

    [Alias("GetStatus")]
    Task<ReplicaStatusDocument> GetStatus();

    /// <summary>Gets the number of the view that this replica is in, or changes to.</summary>
    /// <exception cref="InvalidOperationException">The silo runs no replica now. The message says why.</exception>
    [Alias("GetView")]
    Task<long> GetView();

    /// <summary>Gets a copy of this replica's message log: for each sequence number its view, digest, phase and votes.</summary>
    /// <exception cref="InvalidOperationException">The silo runs no replica now. The message says why.</exception>
    [Alias("GetLog")]
    Task<MessageLogDocument> GetLog();

    /// <summary>
    /// Gets the certificates that prove each change of epoch, from the given epoch on, as <c>GET /v1/epochs</c> does.
    /// </summary>
    [Alias("GetEpochs")]
    Task<byte[]> GetEpochs(long from);

    /// <summary>
    /// Gets this silo's message sequence diagram of a batch, view change or checkpoint. Null if the silo keeps no such
    /// diagram.
    /// </summary>
    /// <param name="id">A <see cref="TraceDocument.Id"/>, or <see cref="TraceDocument.Last"/>.</param>
    [Alias("GetTrace")]
    Task<TraceDocument?> GetTrace(string id);

    [Alias("GetFault")]
    Task<FaultDocument> GetFault();

    /// <summary>Injects a fault into the running replica.</summary>
    /// <param name="mode">A fault such as <c>lie</c> or <c>drop:0.3</c>; null ends the fault.</param>
    /// <returns>The replica's fault after the change.</returns>
    /// <exception cref="ArgumentException">There is no such fault. The message lists all of them.</exception>
    /// <exception cref="InvalidOperationException">Fault injection is disabled.</exception>
    [Alias("SetFault")]
    Task<FaultDocument> SetFault(string? mode);
}
