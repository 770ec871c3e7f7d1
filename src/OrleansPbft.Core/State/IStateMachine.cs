using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft;

/// <summary>
/// The service to replicate. One thread at a time calls it, in the order that all correct replicas share.
/// </summary>
/// <remarks>
/// Prefer replicated grains. Nothing checks that an implementation of this interface is deterministic, and nothing
/// limits its work.
/// </remarks>
[Experimental("PBFT901")]
public interface IStateMachine
{
    /// <summary>
    /// The name of the service and of its version of the operation format. It is part of the configuration that all
    /// replicas must share.
    /// </summary>
    string Name { get; }

    /// <summary>
    /// The whole state, with everything applied so far: the service's own table, updated when this is read.
    /// </summary>
    /// <remarks>
    /// It is read after each batch. A service that keeps its data in this one table needs no memory for it. One that
    /// fills a new table each time works too, but then each batch costs the whole state.
    /// </remarks>
    StateTable State { get; }

    /// <inheritdoc cref="StateTable.Root"/>
    internal Digest Root => State.Root;

    /// <summary>
    /// True if the replica leaves <see cref="StateQuota"/> to this service, which applies it itself or is exempt.
    /// </summary>
    internal bool ChecksQuota => false;

    /// <summary>
    /// False if a client that may change nothing could have made the last successful <see cref="Apply"/>. The ledger
    /// limits the room for such operations. A service without access rules leaves this true.
    /// </summary>
    internal bool WasLastPrivileged => true;

    /// <summary>True if the operation only runs work that earlier operations have left. That decides who pays for its time.</summary>
    internal bool IsPoll(ReadOnlySpan<byte> operation) => false;

    /// <summary>Does a bounded step of deleting what is no longer needed. It is called after each batch with requests.</summary>
    internal void EndBatch() { }

    /// <summary>
    /// Applies one ordered operation and writes its result. It must be deterministic: only state, operation and context
    /// may influence it.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// The operation is malformed or not allowed. The state must be unchanged.
    /// </exception>
    /// <remarks>
    /// <para>If this throws, the state must not have changed. Every replica then returns the same error. Only running
    /// out of memory or stack stops the replica, because that may not happen to the others. So limit what an operation
    /// can make the service allocate.</para> <para>A result may take the bytes that earlier results left of
    /// <see cref="ProtocolOptions.MaxResultBytes"/>. The service may ask for a buffer of up to four times that option.
    /// Anything larger is answered as too large. Writing the result then throws, so change the state after that, or
    /// undo the change: clients send such an operation again if it shared its request with other calls.</para>
    /// </remarks>
    void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result);

    /// <summary>Answers a read-only operation. It must not change the state.</summary>
    /// <exception cref="OperationRejectedException">The operation is malformed or not read-only.</exception>
    void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result);

    /// <summary>
    /// Answers a read-only operation of a client. Implement this too if the answer depends on who asks.
    /// </summary>
    /// <param name="operation">The operation.</param>
    /// <param name="client">The client that signed the read.</param>
    /// <param name="result">Takes the answer.</param>
    /// <exception cref="OperationRejectedException">
    /// The operation is malformed, not read-only or not allowed.
    /// </exception>
    void Query(ReadOnlySpan<byte> operation, ClientId client, IBufferWriter<byte> result) => Query(operation, result);

    /// <summary>
    /// Replaces the whole state by <paramref name="state"/>. From then on the table belongs to the service.
    /// </summary>
    /// <returns>False if this is no state of this service. Nothing has changed then.</returns>
    /// <remarks>
    /// It is called at each start, and to take back an operation that the quota refuses. So it should not read all
    /// entries.
    /// </remarks>
    bool Restore(StateTable state);
}
