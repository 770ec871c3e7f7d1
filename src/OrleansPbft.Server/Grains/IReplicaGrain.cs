using System.Collections.Immutable;
using Orleans.Concurrency;
using OrleansPbft.Admin;

namespace OrleansPbft.Server;

/// <summary>
/// One replica of the cluster. Its grain key is the replica's id in the first epoch, and stays with its member.
/// </summary>
[Alias("OrleansPbft.IReplicaGrain")]
internal interface IReplicaGrain : IGrainWithIntegerKey
{
    /// <summary>Makes the activation run its replica, unless it does so already.</summary>
    [Alias("Start")]
    Task Start();

    /// <summary>Delivers an envelope of a peer or a client. Never waits, never fails.</summary>
    /// <param name="envelope">
    /// The replica verifies it. If it does not prove its sender, it is dropped and counted under the reason.
    /// </param>
    [OneWay]
    [Alias("Deliver")]
    Task Deliver(Envelope envelope);

    /// <summary>
    /// Delivers several envelopes that another process has for this replica, in order. It sends the next ones when this
    /// has returned, so it cannot fill the queue of this grain.
    /// </summary>
    /// <param name="silo">The replica of that process. Replies to the clients among the senders go back there.</param>
    /// <returns>False if there is no room for more just now.</returns>
    [Alias("DeliverAll")]
    Task<bool> DeliverAll(int silo, ImmutableArray<Envelope> envelopes);

    /// <summary>Takes replies of another silo's replica to clients that listen at the silo of this one.</summary>
    /// <returns>The clients that do not listen here any more.</returns>
    [Alias("Answer")]
    Task<ImmutableArray<UInt128>> Answer(ImmutableArray<ClientReply> replies);

    /// <summary>Gets the status of this replica.</summary>
    [Alias("GetStatus")]
    Task<ReplicaStatusDocument> GetStatus();

    /// <summary>Gets the number of the view that this replica is in, or changes to.</summary>
    /// <exception cref="InvalidOperationException">The silo runs no replica now. The message says why.</exception>
    [Alias("GetView")]
    Task<long> GetView();

    /// <summary>Gets a copy of this replica's message log: for each slot its view, digest, phase and votes.</summary>
    /// <exception cref="InvalidOperationException">The silo runs no replica now. The message says why.</exception>
    [Alias("GetLog")]
    Task<MessageLogDocument> GetLog();

    /// <summary>
    /// Gets the certificates that this replica's silo has from an epoch on, as <c>GET /v1/epochs</c> does.
    /// </summary>
    [Alias("GetEpochs")]
    Task<byte[]> GetEpochs(long from);

    /// <summary>Gets what this replica's silo knows of a trace. Null if it keeps no such trace.</summary>
    /// <param name="id">A <see cref="TraceDocument.Id"/>, or <see cref="TraceDocument.Last"/>.</param>
    [Alias("GetTrace")]
    Task<TraceDocument?> GetTrace(string id);

    /// <summary>Gets this replica's injected fault.</summary>
    [Alias("GetFault")]
    Task<FaultDocument> GetFault();

    /// <summary>Injects a fault, from the next iteration of the loop on.</summary>
    /// <param name="mode">A fault such as <c>lie</c> or <c>drop:0.3</c>; null ends the fault.</param>
    /// <returns>The fault that it has now.</returns>
    /// <exception cref="ArgumentException">There is no such fault. The message lists all of them.</exception>
    /// <exception cref="InvalidOperationException">Fault injection is disabled.</exception>
    [Alias("SetFault")]
    Task<FaultDocument> SetFault(string? mode);
}
