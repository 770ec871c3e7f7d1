using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft;

/// <summary>
/// A service to replicate, below the level of grains. One thread at a time calls an instance.
/// </summary>
/// <remarks>
/// Prefer replicated grains: no build checks an implementation of this interface, and nothing counts its work. As with
/// grains, the replicas try each operation first, and order the outcome on which they agree. A trial may be discarded,
/// so keep all data in <see cref="State"/>.
/// </remarks>
/// <example>
/// A service that stores each operation, and returns the last operation to a query:
/// <code>
/// sealed class Register : IStateMachine
/// {
///     public string Name => "Register/1";
///
///     public StateTable State { get; private set; } = new();
///
///     public void Apply(
///         ReadOnlySpan&lt;byte&gt; operation,
///         in OperationContext context,
///         IBufferWriter&lt;byte&gt; result
///     ) => State.Set("value"u8, operation);
///
///     public void Query(ReadOnlySpan&lt;byte&gt; operation, IBufferWriter&lt;byte&gt; result)
///     {
///         if (State.Find("value"u8) is { } entry)
///             result.Write(entry.Value.AsSpan());
///     }
///
///     public bool Restore(StateTable state)
///     {
///         State = state;
///         return true;
///     }
/// }
/// </code>
/// </example>
[Experimental("PBFT901")]
public interface IStateMachine
{
    /// <summary>
    /// The name of the service and of its version of the operation format. It is part of the configuration that all
    /// replicas must share.
    /// </summary>
    string Name { get; }

    /// <summary>
    /// The table with the service's whole state. When this property is read, the table must reflect every operation
    /// applied so far.
    /// </summary>
    /// <remarks>
    /// Return the table that <see cref="Restore"/> has passed, or a fork of it. A new instance must have no entries.
    /// Its header takes the place of an empty header.
    /// </remarks>
    StateTable State { get; }

    /// <inheritdoc cref="StateTable.Root"/>
    internal Digest Root => State.Root;

    /// <summary>
    /// True if the replica need not enforce the state's size limit (<see cref="StateQuota"/>) for this service, because
    /// the service enforces the limit itself or is exempt.
    /// </summary>
    internal bool ChecksQuota => false;

    /// <summary>
    /// False if the last successful <see cref="Apply"/> needed no permission to change anything. Any client can send
    /// such operations, so the ledger (the cluster's log of operations) limits the space that they take. A service
    /// without access rules leaves this true.
    /// </summary>
    internal bool WasLastPrivileged => true;

    /// <summary>
    /// Returns true if the operation only runs work that earlier operations have scheduled, such as reminders. Its time
    /// is then accounted as scheduled work, not as an ordinary request.
    /// </summary>
    internal bool IsPoll(ReadOnlySpan<byte> operation) => false;

    /// <summary>
    /// Lets the service delete a limited amount of data that it no longer needs. The replica calls this method after
    /// each batch with requests.
    /// </summary>
    internal void EndBatch() { }

    /// <summary>
    /// Applies one operation and writes its result. Only state, operation and context should influence it. If the
    /// replicas compute different outcomes, the operation fails as <see cref="OperationStatus.NotAgreed"/>.
    /// </summary>
    /// <param name="operation">The bytes that the client sent. The client may be faulty, so validate them.</param>
    /// <param name="context">The client, the agreed time and a random seed, which are equal at all replicas.</param>
    /// <param name="result">Receives the result for the client.</param>
    /// <exception cref="OperationRejectedException">
    /// The operation is malformed or not allowed.
    /// </exception>
    /// <remarks>
    /// <para>If this method throws, the client gets an error, and the changes of an application's service are
    /// discarded. The built-in services run after ordering, and must undo their changes themselves.</para>
    /// <para>The results of one request share <see cref="ProtocolOptions.MaxResultBytes"/>. <paramref name="result"/>
    /// throws if the service writes more than the remaining bytes, and may throw if it asks for a buffer of more than
    /// four times that option. The operation is then answered with <see cref="OperationStatus.ResultTooLarge"/>. A
    /// client sends such an operation again if it shared its request with other calls.</para>
    /// </remarks>
    void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result);

    /// <summary>Answers a read-only operation. It must not change the state.</summary>
    /// <param name="operation">The bytes that the client sent.</param>
    /// <param name="result">Receives the answer, with the same size limit as in <see cref="Apply"/>.</param>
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
    /// <returns>
    /// True if the service has adopted the table. False if the table is not a valid state of this service, which must
    /// then be unchanged.
    /// </returns>
    /// <remarks>
    /// An application's service gets this call before every operation, so the method should not read all entries.
    /// </remarks>
    bool Restore(StateTable state);
}
